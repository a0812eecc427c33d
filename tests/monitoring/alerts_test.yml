# What the faster rules of monitoring_test.py do not show: the real times and limits.
rule_files: [../../docs/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
- name: a group that gets through half of what comes is behind; one that takes nothing stands still
  interval: 1m
  input_series:
  - series: 'queen_consumer_group_lag_seconds{job="queen", instance="a", queue="busy", group="g"}'
    values: 0+30x60
  - series: 'queen_consumer_group_overdue_seconds{job="queen", instance="a", queue="busy", group="g"}'
    values: 0+30x60
  - series: 'queen_consumer_group_lag_seconds{job="queen", instance="a", queue="stuck", group="g"}'
    values: 0+60x60
  - series: 'queen_consumer_group_overdue_seconds{job="queen", instance="a", queue="stuck", group="g"}'
    values: 0+60x60
  promql_expr_test:
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples: []
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="QueenGroupStandsStill", queue="stuck"}', value: 1}
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="QueenGroupStandsStill", queue="stuck"}', value: 1}
    - {labels: '{alertname="QueenGroupFarBehind", queue="stuck"}', value: 1}
    - {labels: '{alertname="QueenGroupFarBehind", queue="busy"}', value: 1}

- name: a stalled disk alerts although no sync returns, and a short stall does not
  interval: 1m
  input_series:
  - {series: 'queen_raft_disk_slow{job="queen", instance="stalled"}', values: '1x10 0x10'}
  - {series: 'queen_raft_disk_slow{job="queen", instance="short"}', values: '0x2 1x3 0x14'}
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples:
    - {labels: '{alertname="QueenDiskSlow", instance="stalled"}', value: 1}
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    eval_time: 12m
    exp_samples: []

- name: inodes and bytes have separate alerts, and the alert of a failed compaction ends
  interval: 1m
  input_series:
  - {series: 'queen_disk_used_ratio{job="queen", instance="inodes"}', values: '0.8x40'}
  - {series: 'queen_disk_limit_bytes{job="queen", instance="inodes"}', values: '85x40'}
  - {series: 'queen_disk_bytes{job="queen", instance="inodes", kind="total"}', values: '100x40'}
  - {series: 'queen_disk_bytes{job="queen", instance="inodes", kind="used"}', values: '30x40'}
  - {series: 'queen_disk_used_ratio{job="queen", instance="bytes"}', values: '0.8x40'}
  - {series: 'queen_disk_limit_bytes{job="queen", instance="bytes"}', values: '85x40'}
  - {series: 'queen_disk_bytes{job="queen", instance="bytes", kind="total"}', values: '100x40'}
  - {series: 'queen_disk_bytes{job="queen", instance="bytes", kind="used"}', values: '80x40'}
  - {series: 'queen_disk_used_ratio{job="queen", instance="healthy"}', values: '0.7x40'}
  - {series: 'queen_disk_limit_bytes{job="queen", instance="healthy"}', values: '85x40'}
  - {series: 'queen_disk_bytes{job="queen", instance="healthy", kind="total"}', values: '100x40'}
  - {series: 'queen_disk_bytes{job="queen", instance="healthy", kind="used"}', values: '30x40'}
  - {series: 'queen_store_compaction_failures_total{job="queen", instance="bytes"}', values: '0x5 1x35'}
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    eval_time: 12m
    exp_samples:
    - {labels: '{alertname="QueenInodesSoonFull", instance="inodes"}', value: 1}
    - {labels: '{alertname="QueenDiskSoonFull", instance="bytes"}', value: 1}
    - {labels: '{alertname="QueenCompactionsFail", instance="bytes"}', value: 1}
  - expr: ALERTS{alertname="QueenCompactionsFail"}
    eval_time: 30m
    exp_samples: []

- name: a change of leaders is no growth of dead letters, and no group stands still by it
  interval: 1m
  input_series:
  - series: 'queen_dlq_depth_by_queue{job="queen", instance="a", queue="bills"}'
    values: 3x30 stale
  - series: 'queen_dlq_depth_by_queue{job="queen", instance="b", queue="bills"}'
    values: _x31 3x60
  - series: 'queen_consumer_group_lag_seconds{job="queen", instance="a", queue="bills", group="g"}'
    values: 2x30 stale
  - series: 'queen_consumer_group_overdue_seconds{job="queen", instance="a", queue="bills", group="g"}'
    values: 2x30 stale
  - series: 'queen_consumer_group_lag_seconds{job="queen", instance="b", queue="bills", group="g"}'
    values: _x32 30x60
  - series: 'queen_consumer_group_overdue_seconds{job="queen", instance="b", queue="bills", group="g"}'
    values: _x32 30x60
  promql_expr_test:
  - {expr: 'max_over_time(ALERTS[40m])', eval_time: 60m, exp_samples: []}

- name: a restart of one node wakes nobody, the loss of all does
  interval: 30s
  input_series:
  - {series: 'up{job="queen", instance="a"}', values: '1 0 0 1x20 0x20'}
  - {series: 'up{job="queen", instance="b"}', values: '1x22 0x20'}
  - {series: 'queen_raft_role{job="queen", instance="b", group="0", role="leader"}', values: '1x22 stale'}
  - {series: 'queen_consumer_group_lag_complete{job="queen", instance="b"}', values: '1x22 stale'}
  promql_expr_test:
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
  - expr: count by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="QueenNoLeader"}', value: 1}
    - {labels: '{alertname="QueenNodeDown"}', value: 2}

- name: a clock offset that is slewed away in time alerts nobody, a lasting one does
  interval: 1m
  input_series:
  - {series: 'queen_cluster_clock_offset_seconds{job="queen", instance="a", group="0"}', values: '-3 -1.8 -0.6 0x10'}
  - {series: 'queen_cluster_clock_offset_seconds{job="queen", instance="a", group="1"}', values: '-600+1.2x12'}
  promql_expr_test:
  - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
    eval_time: 7m
    exp_samples:
    - {labels: '{alertname="QueenClusterClockOffset", group="1"}', value: 1}

- name: one failed backup alerts nobody, a late or repeatedly failing one does
  interval: 1m
  input_series:
  - {series: 'queen_backup_overdue_seconds{job="queen", instance="once"}', values: '0 60 0x70'}
  - {series: 'queen_backup_failures_total{job="queen", instance="once"}', values: '0x20 1x50'}
  - {series: 'queen_backup_overdue_seconds{job="queen", instance="late"}', values: '0+60x70'}
  - {series: 'queen_backup_failures_total{job="queen", instance="failing"}', values: '0x50 1 2 2 3x20'}
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    eval_time: 65m
    exp_samples:
    - {labels: '{alertname="QueenBackupOverdue", instance="late"}', value: 1}
    - {labels: '{alertname="QueenBackupOverdue", instance="failing"}', value: 1}

- name: an archive alerts when it is late, failing or has a gap
  interval: 1m
  input_series:
  - {series: 'queen_archive_delay_seconds{job="queen", instance="current"}', values: '9x10'}
  - {series: 'queen_archive_delay_seconds{job="queen", instance="late"}', values: '0+60x10'}
  - {series: 'queen_archive_failing{job="queen", instance="failing"}', values: '0 1x10'}
  - {series: 'queen_archive_gaps_total{job="queen", instance="gap"}', values: '0 1x10'}
  - {series: 'queen_archive_recent_gap{job="queen", instance="gap-at-boot"}', values: '_ _ 1x8'}
  - {series: 'queen_archive_unprotected_seconds{job="queen", instance="current"}', values: '9x10'}
  - {series: 'queen_archive_unprotected_seconds{job="queen", instance="no-base"}', values: '1800000000x10'}
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="QueenArchiveBehind", instance="late"}', value: 1}
    - {labels: '{alertname="QueenArchiveBehind", instance="failing"}', value: 1}
    - {labels: '{alertname="QueenArchiveBehind", instance="gap"}', value: 1}
    - {labels: '{alertname="QueenArchiveBehind", instance="gap-at-boot"}', value: 1}
    - {labels: '{alertname="QueenArchiveBehind", instance="no-base"}', value: 1}

- name: a certificate with less than 14 days left alerts
  interval: 1m
  input_series:
  - {series: 'queen_certificate_expiry_timestamp_seconds{job="queen", instance="a", setting="QUEEN_TLS_CERT"}', values: '1123200x20'}
  - {series: 'queen_certificate_expiry_timestamp_seconds{job="queen", instance="a", setting="QUEEN_RAFT_TLS_CA"}', values: '1296000x20'}
  promql_expr_test:
  - expr: count by (alertname, setting) (ALERTS{alertstate="firing"})
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="QueenCertificateExpiring", setting="QUEEN_TLS_CERT"}', value: 1}

- name: a queue that stays at 80% of its size limit alerts, a short peak does not
  interval: 1m
  input_series:
  - {series: 'queen_queue_stored_bytes{job="queen", instance="a", queue="filling"}', values: '700+20x20'}
  - {series: 'queen_queue_stored_bytes{job="queen", instance="a", queue="peak"}', values: '790x8 990 990 990 790x10'}
  - {series: 'queen_queue_max_stored_bytes{job="queen", instance="a", queue="filling"}', values: '1000x20'}
  - {series: 'queen_queue_max_stored_bytes{job="queen", instance="a", queue="peak"}', values: '1000x20'}
  promql_expr_test:
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: []}
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 11m
    exp_samples:
    - {labels: '{alertname="QueenQueueNearlyFull", queue="filling"}', value: 1}

- name: a group that its flow policy holds back is behind, not stalled
  interval: 1m
  input_series:
  - {series: 'queen_consumer_group_lag_seconds{job="queen", instance="a", queue="mail", group="g"}', values: '0+60x30'}
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", instance="a", queue="mail", group="g"}', values: '0+60x30'}
  - series: 'queen_consumer_group_throttled_seconds_total{job="queen", instance="a", queue="mail", group="g", limit="rate"}'
    values: 0+55x30
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 25m
    exp_samples:
    - {labels: '{alertname="QueenGroupFarBehind"}', value: 1}

- name: a job in backoff does not put its group behind
  interval: 1m
  input_series:
  - {series: 'queen_consumer_group_lag_seconds{job="queen", instance="a", queue="hooks", group="g"}', values: '0+60x60'}
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", instance="a", queue="hooks", group="g"}', values: '0x60'}
  promql_expr_test:
  - {expr: 'ALERTS', eval_time: 50m, exp_samples: []}

- name: jobs that fail for long alert, a short outage does not
  interval: 1m
  input_series:
  - {series: 'queen_consumer_group_failing_seconds{job="queen", queue="down", group="g"}', values: '0+60x20'}
  - {series: 'queen_consumer_group_failing_seconds{job="queen", queue="brief", group="g"}', values: '0+60x12 0x8'}
  promql_expr_test:
  - expr: count by (alertname, queue) (max_over_time(ALERTS{alertstate="firing"}[20m]))
    eval_time: 20m
    exp_samples:
    - {labels: '{alertname="QueenJobsFailing", queue="down"}', value: 1}

- name: lasting problems of workflows and outboxes alert, a deployment does not
  interval: 1m
  input_series:
  - {series: 'queen_workflow_runs{job="queen", workflow="bug", state="blocked"}', values: '3x10'}
  - {series: 'queen_workflow_runs{job="queen", workflow="deployed", state="blocked"}', values: '0 3 3 3 0x6'}
  - {series: 'queen_workflow_runs{job="queen", workflow="declined", state="failed"}', values: '1x10'}
  - {series: 'queen_outbox_status_age_seconds{job="queen", outbox="dead"}', values: '0+60x10'}
  - {series: 'queen_outbox_status_age_seconds{job="queen", outbox="deployed"}', values: '4 45 4x8'}
  - {series: 'queen_outbox_status_age_seconds{job="queen", outbox="cut"}', values: '4x10'}
  - {series: 'queen_outbox_database_up{job="queen", outbox="cut"}', values: '0x10'}
  - {series: 'queen_outbox_oldest_row_age_seconds{job="queen", outbox="held"}', values: '0+60x10'}
  - {series: 'queen_outbox_rejected_rows{job="queen", outbox="bad"}', values: '1x10'}
  promql_expr_test:
  - expr: count by (alertname, workflow, outbox) (max_over_time(ALERTS{alertstate="firing"}[10m]))
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="QueenWorkflowRunsStuck", workflow="bug"}', value: 1}
    - {labels: '{alertname="QueenWorkflowRunsFailed", workflow="declined"}', value: 1}
    - {labels: '{alertname="QueenOutboxStopped", outbox="dead"}', value: 1}
    - {labels: '{alertname="QueenOutboxStopped", outbox="cut"}', value: 1}
    - {labels: '{alertname="QueenOutboxBehind", outbox="held"}', value: 1}
    - {labels: '{alertname="QueenOutboxRowsRejected", outbox="bad"}', value: 1}

- name: a group stands still if it completes nothing, even at a concurrency limit
  interval: 1m
  input_series:
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", queue="burst", group="g"}', values: '0+60x20'}
  - {series: 'queen_consumer_group_acked_messages{job="queen", queue="burst", group="g", instance="b"}', values: '30x20'}
  - {series: 'queen_consumer_group_lag_messages{job="queen", queue="burst", group="g"}', values: '700-30x20'}
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", queue="hung", group="g"}', values: '0+60x20'}
  - {series: 'queen_consumer_group_throttled_seconds_total{job="queen", queue="hung", group="g", limit="concurrency"}', values: '0+60x20'}
  promql_expr_test:
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 14m
    exp_samples: []
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 16m
    exp_samples:
    - {labels: '{alertname="QueenGroupStandsStill", queue="hung"}', value: 1}

- name: one stuck partition pages although the group completes the messages of the others
  interval: 1m
  input_series:
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", queue="growing", group="g"}', values: '0+60x20'}
  - {series: 'queen_consumer_group_acked_messages{job="queen", queue="growing", group="g"}', values: '500x20'}
  - {series: 'queen_consumer_group_lag_messages{job="queen", queue="growing", group="g"}', values: '1+5x20'}
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", queue="varying", group="g"}', values: '0+60x20'}
  - {series: 'queen_consumer_group_acked_messages{job="queen", queue="varying", group="g"}', values: '500x20'}
  - {series: 'queen_consumer_group_lag_messages{job="queen", queue="varying", group="g"}', values: '9 3 7 1 8 4 9 2 6 5 9 1 7 3 8 1 6'}
  promql_expr_test:
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 16m
    exp_samples:
    - {labels: '{alertname="QueenGroupStandsStill", queue="growing"}', value: 1}
    - {labels: '{alertname="QueenGroupStandsStill", queue="varying"}', value: 1}

- name: a lag near the retention time alerts, also after retention has ended it
  interval: 1m
  input_series:
  - {series: 'queen_consumer_group_lag_seconds{job="queen", queue="short", group="g"}', values: '0+60x3 0x30'}
  - {series: 'queen_queue_retention_seconds{job="queen", queue="short"}', values: '240x30'}
  - {series: 'queen_consumer_group_lag_seconds{job="queen", queue="long", group="g"}', values: '0+60x3 0x30'}
  - {series: 'queen_queue_retention_seconds{job="queen", queue="long"}', values: '3600x30'}
  promql_expr_test:
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="QueenMessagesExpiring", queue="short"}', value: 1}
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 20m
    exp_samples: []

- name: a queue without consumer groups alerts unless it is read by offset
  interval: 1m
  input_series:
  - {series: 'queen_queue_unread_jobs_seconds{job="queen", queue="jobs"}', values: '0+60x80'}
  - {series: 'queen_queue_messages{job="queen", queue="jobs"}', values: '1+1x80'}
  - {series: 'queen_queue_consumer_groups{job="queen", queue="jobs"}', values: '0x80'}
  - {series: 'queen_queue_messages{job="queen", queue="events"}', values: '1+1x80'}
  - {series: 'queen_queue_consumer_groups{job="queen", queue="events"}', values: '0x80'}
  - {series: 'queen_queue_messages{job="queen", queue="log"}', values: '1+1x80'}
  - {series: 'queen_queue_consumer_groups{job="queen", queue="log"}', values: '0x80'}
  - {series: 'queen_queue_fetched_messages{job="queen", queue="log"}', values: '1x80'}
  promql_expr_test:
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 16m
    exp_samples:
    - {labels: '{alertname="QueenJobsUnread", queue="jobs"}', value: 1}
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 80m
    exp_samples:
    - {labels: '{alertname="QueenJobsUnread", queue="jobs"}', value: 1}
    - {labels: '{alertname="QueenQueueUnread", queue="events"}', value: 1}

- name: dead letters in a queue's first sample are new
  interval: 1m
  input_series:
  - {series: 'queen_dlq_depth_by_queue{job="queen", queue="failed"}', values: '_x3 20x30'}
  - {series: 'queen_dlq_depth_by_queue{job="queen", queue="clean"}', values: '_x3 0x30'}
  promql_expr_test:
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="QueenDeadLettersGrow", queue="failed"}', value: 1}
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 20m
    exp_samples: []

- name: replayed dead letters that fail again are new, but deleting the newest one is not
  interval: 1m
  input_series:
  - {series: 'queen_dlq_depth_by_queue{job="queen", queue="replayed"}', values: '20x60'}
  - {series: 'queen_dlq_last_failure_timestamp_seconds{job="queen", queue="replayed"}', values: '5x29 1790x30'}
  - {series: 'queen_dlq_depth_by_queue{job="queen", queue="deleted"}', values: '20x29 19x30'}
  - {series: 'queen_dlq_last_failure_timestamp_seconds{job="queen", queue="deleted"}', values: '5x29 4x30'}
  promql_expr_test:
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 32m
    exp_samples:
    - {labels: '{alertname="QueenDeadLettersGrow", queue="replayed"}', value: 1}
  - {expr: 'ALERTS', eval_time: 50m, exp_samples: []}

- name: messages expire also in a queue without groups, even if it is read by offset
  interval: 1m
  input_series:
  - {series: 'queen_queue_unread_seconds{job="queen", queue="codes"}', values: '0+60x20'}
  - {series: 'queen_queue_retention_seconds{job="queen", queue="codes"}', values: '1800x20'}
  - {series: 'queen_queue_unread_seconds{job="queen", queue="log"}', values: '0+60x20'}
  - {series: 'queen_queue_retention_seconds{job="queen", queue="log"}', values: '1800x20'}
  - {series: 'queen_queue_fetched_messages{job="queen", queue="log"}', values: '1x20'}
  promql_expr_test:
  - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
    eval_time: 16m
    exp_samples:
    - {labels: '{alertname="QueenMessagesExpiring", queue="codes"}', value: 1}
    - {labels: '{alertname="QueenMessagesExpiring", queue="log"}', value: 1}

- name: a group stands still also while retention limits the age of its messages
  interval: 1m
  input_series:
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", queue="down", group="g"}', values: '0+60x24 1500x20'}
  - {series: 'queen_queue_retention_seconds{job="queen", queue="down"}', values: '1500x45'}
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", queue="short", group="g"}', values: '0+60x3 240x41'}
  - {series: 'queen_queue_retention_seconds{job="queen", queue="short"}', values: '240x45'}
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", queue="stuck", group="g"}', values: '0+60x24 1500x20'}
  - {series: 'queen_consumer_group_acked_messages{job="queen", queue="stuck", group="g"}', values: '9x45'}
  - {series: 'queen_queue_retention_seconds{job="queen", queue="stuck"}', values: '1500x45'}
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", queue="slow", group="g"}', values: '0+30x45'}
  - {series: 'queen_consumer_group_acked_messages{job="queen", queue="slow", group="g"}', values: '9x45'}
  - {series: 'queen_queue_retention_seconds{job="queen", queue="slow"}', values: '1500x45'}
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", queue="recovered", group="g"}', values: '0+60x24 1500x10 0x9'}
  - {series: 'queen_queue_retention_seconds{job="queen", queue="recovered"}', values: '1500x45'}
  promql_expr_test:
  - expr: count by (queue) (ALERTS{alertname="QueenGroupStandsStill", alertstate="firing"})
    eval_time: 40m
    exp_samples:
    - {labels: '{queue="down"}', value: 1}
    - {labels: '{queue="short"}', value: 1}
    - {labels: '{queue="stuck"}', value: 1}

- name: a leader that cannot be scraped is not missing while a node follows it
  interval: 1m
  input_series:
  - {series: 'queen_raft_role{job="followed", instance="b", group="0", role="follower"}', values: '1x5'}
  - {series: 'queen_raft_role{job="lost", instance="b", group="0", role="candidate"}', values: '1x5'}
  - {series: 'queen_raft_role{job="lost", instance="d", group="0", role="learner"}', values: '1x5'}
  promql_expr_test:
  - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
    eval_time: 3m
    exp_samples:
    - {labels: '{alertname="QueenNoLeader", job="lost"}', value: 1}

- name: lag that is incomplete, stale or not measured alerts
  interval: 1m
  input_series:
  - {series: 'queen_consumer_group_lag_complete{job="incomplete", instance="a"}', values: '0x20'}
  - {series: 'queen_backlog_scan_age_seconds{job="stale", instance="a"}', values: '0+60x5 0+60x5 0+60x5 0+60x5'}
  - {series: 'queen_raft_role{job="failing", instance="a", group="0", role="leader"}', values: '1x20'}
  - {series: 'queen_raft_role{job="healthy", instance="a", group="0", role="leader"}', values: '1x20'}
  - {series: 'queen_consumer_group_lag_complete{job="healthy", instance="a"}', values: '_ _ 1x18'}
  - {series: 'queen_backlog_scan_age_seconds{job="healthy", instance="a"}', values: '_ _ 59x18'}
  promql_expr_test:
  - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
    eval_time: 20m
    exp_samples:
    - {labels: '{alertname="QueenLagUnknown", job="incomplete"}', value: 1}
    - {labels: '{alertname="QueenLagUnknown", job="stale"}', value: 1}
    - {labels: '{alertname="QueenLagUnknown", job="failing"}', value: 1}

- name: one sample before a gap fires no alert
  interval: 1m
  input_series:
  - {series: 'queen_outbox_status_age_seconds{job="queen", instance="a"}', values: '1 1 35 stale'}
  promql_expr_test:
  - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}

- name: no alert resolves while the new leader has yet to measure, and its first measurement counts at once
  interval: 1m
  input_series:
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", instance="a", queue="q", group="g"}', values: '0+60x29 stale'}
  - {series: 'queen_consumer_group_overdue_seconds{job="queen", instance="b", queue="q", group="g"}', values: '_x32 1920+60x2 0'}
  - {series: 'queen_consumer_group_failing_seconds{job="queen", instance="a", queue="q", group="g"}', values: '900x29 stale'}
  - {series: 'queen_consumer_group_failing_seconds{job="queen", instance="b", queue="q", group="g"}', values: '_x32 900x2 0'}
  - {series: 'queen_consumer_group_lag_complete{job="queen", instance="a"}', values: '0x29 stale'}
  - {series: 'queen_consumer_group_lag_complete{job="queen", instance="b"}', values: '_x32 0x2 1'}
  - {series: 'queen_queue_unread_jobs_seconds{job="queen", instance="a", queue="q"}', values: '900x29 stale'}
  - {series: 'queen_queue_unread_jobs_seconds{job="queen", instance="b", queue="q"}', values: '_x32 900x2 0'}
  - {series: 'queen_queue_stored_bytes{job="queen", instance="a", queue="q"}', values: '9x29 stale'}
  - {series: 'queen_queue_stored_bytes{job="queen", instance="b", queue="q"}', values: '_x32 9x2 0'}
  - {series: 'queen_queue_max_stored_bytes{job="queen", instance="a", queue="q"}', values: '10x29 stale'}
  - {series: 'queen_queue_max_stored_bytes{job="queen", instance="b", queue="q"}', values: '_x32 10x3'}
  - {series: 'queen_dlq_depth_by_queue{job="queen", instance="a", queue="q"}', values: '0+1x29 stale'}
  - {series: 'queen_dlq_depth_by_queue{job="queen", instance="b", queue="q"}', values: '_x32 32x2 0'}
  - {series: 'queen_timers_fire_lag_seconds{job="queen", instance="a"}', values: '90x29 stale'}
  - {series: 'queen_timers_fire_lag_seconds{job="queen", instance="b"}', values: '_x32 90x2 0'}
  - {series: 'queen_workflow_runs{job="queen", instance="a", state="blocked"}', values: '1x29 stale'}
  - {series: 'queen_workflow_runs{job="queen", instance="b", state="blocked"}', values: '_x32 1x2 0'}
  - {series: 'queen_workflow_runs{job="queen", instance="a", state="failed"}', values: '1x29 stale'}
  - {series: 'queen_workflow_runs{job="queen", instance="b", state="failed"}', values: '_x32 1x2 0'}
  - {series: 'queen_outbox_database_up{job="queen", instance="a"}', values: '0x29 stale'}
  - {series: 'queen_outbox_database_up{job="queen", instance="b"}', values: '_x32 0x2 1'}
  - {series: 'queen_outbox_oldest_row_age_seconds{job="queen", instance="a"}', values: '90x29 stale'}
  - {series: 'queen_outbox_oldest_row_age_seconds{job="queen", instance="b"}', values: '_x32 90x2 0'}
  - {series: 'queen_outbox_rejected_rows{job="queen", instance="a"}', values: '1x29 stale'}
  - {series: 'queen_outbox_rejected_rows{job="queen", instance="b"}', values: '_x32 1x2 0'}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 29m, exp_samples: [{labels: '{}', value: 13}]}
  - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 31m, exp_samples: [{labels: '{}', value: 13}]}
  - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 33m, exp_samples: [{labels: '{}', value: 13}]}
  - {expr: 'ALERTS', eval_time: 35m, exp_samples: []}
