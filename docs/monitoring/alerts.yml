# Prometheus alerts for a Queen cluster that is scraped as a job whose name starts
# with `queen`. Each description gives the problem, the reason for the threshold
# and the first step to take.
#
# Only the leader exports the state of queues, so no node may have it just after a
# leader change. `x or on (...) last_over_time(x[3m])` keeps an alert from resolving then.
# A rule with a shorter `for` does so only while it fires, since one sample would be enough.
groups:
- name: queen
  rules:
  - alert: QueenNoLeader
    expr: >-
      count by (job, group) (queen_raft_role)
      unless on (job, group) queen_raft_role{role=~"leader|follower"}
      or on (job) sum by (job) (up{job=~"queen.*"}) == 0
    for: 30s
    labels:
      severity: critical
    annotations:
      summary: "{{ $labels.job }}: no leader; writes and deliveries are unavailable"
      description: >-
        A majority of the nodes is down or partitioned. A lost leader is normally replaced within two
        seconds, so this will not recover by itself. Start the nodes that are down; the logs name the
        unreachable peers. A follower knows a leader, so a leader that cannot be scraped raises only QueenNodeDown.

  - alert: QueenNodeDown
    expr: up{job=~"queen.*"} == 0
    for: 2m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.instance }} is not responding"
      description: >-
        The other nodes keep serving, but a three-node cluster cannot lose another one. A restart normally
        takes seconds. Check the node's log.

  - alert: QueenDiskFull
    expr: queen_raft_storage_full == 1
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: "{{ $labels.instance }}: disk limit reached; pushes are rejected"
      description: >-
        Disk usage is above QUEEN_RAFT_DISK_HIGH_PCT. On this node, writes that add data get status 507;
        acks and deletions still work. It hands its leaderships to a node with space, but keeps storing what
        that node accepts. Enlarge the disk, delete unused queues, or enable retention.

  - alert: QueenDiskSoonFull
    expr: >-
      queen_disk_limit_bytes - ignoring (kind) queen_disk_bytes{kind="used"}
      < ignoring (kind) 0.1 * queen_disk_bytes{kind="total"}
      unless on (job, instance) queen_raft_storage_full == 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.instance }}: the disk is close to its limit"
      description: >-
        Less than 10% of the disk remains below QUEEN_RAFT_DISK_HIGH_PCT, above which pushes are rejected.
        Retention frees space only after a queue's deduplication window has passed.

  - alert: QueenInodesSoonFull
    expr: >-
      queen_disk_used_ratio > queen_disk_limit_bytes / ignoring (kind) queen_disk_bytes{kind="total"} - 0.1
      and queen_disk_used_ratio
      > queen_disk_bytes{kind="used"} / ignoring (kind) queen_disk_bytes{kind="total"} + 0.02
      unless on (job, instance) queen_raft_storage_full == 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.instance }}: the data disk is running out of inodes"
      description: >-
        QUEEN_RAFT_DISK_HIGH_PCT also applies to inodes, and less than 10% of them remain below it. Check
        `df -i`, and remove other programs' files from the volume or enlarge it.

  - alert: QueenCompactionsFail
    expr: increase(queen_store_compaction_failures_total[15m]) > 0
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.instance }}: compactions fail for lack of disk space"
      description: >-
        The store needs free space to rewrite its files, and until then deleted data frees none.
        Enlarge the disk, or remove other programs' files from it. The node's log has the errors.

  - alert: QueenGroupStandsStill
    expr: >-
      (deriv(max by (job, tenant, queue, group) (queen_consumer_group_overdue_seconds)[10m:1m]) > 0.8
      and max by (job, tenant, queue, group) (queen_consumer_group_overdue_seconds
      or on (job, tenant, queue, group) last_over_time(queen_consumer_group_overdue_seconds[3m])) >= 10 * 60
      or max by (job, tenant, queue, group) (queen_consumer_group_overdue_seconds
      or on (job, tenant, queue, group) last_over_time(queen_consumer_group_overdue_seconds[3m]))
      >= on (job, tenant, queue) group_left
      0.5 * max by (job, tenant, queue) (last_over_time(queen_queue_retention_seconds[3m]))
      unless on (job, tenant, queue, group) (max_over_time(queen_consumer_group_acked_messages[10m]) > 0
      unless on (job, tenant, queue, group) ALERTS{alertname="QueenGroupStandsStill", alertstate="firing"}))
      unless on (job, tenant, queue, group) (
      max by (job, tenant, queue, group) (max_over_time(queen_consumer_group_lag_messages[3m]))
      < min by (job, tenant, queue, group) (min_over_time(queen_consumer_group_lag_messages[3m] offset 7m))
      and on (job, tenant, queue, group) max_over_time(queen_consumer_group_acked_messages[10m]) > 0)
      unless on (job, tenant, queue, group)
      sum by (job, tenant, queue, group) (rate(queen_consumer_group_throttled_seconds_total{limit="rate"}[10m])) > 0.5
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: "Consumer group {{ $labels.group }} is stalled on {{ $labels.queue }}"
      description: >-
        A message has been deliverable for 15 minutes, and the backlog is not shrinking: the consumers are down
        or hung, or a poison message blocks one partition. A pop with explain=true shows what holds the
        messages back. Delete the group if it is unused. A group that is draining its backlog, or that a rate
        limit holds back for most of the time, raises only QueenGroupFarBehind. A paused group raises neither.
        Retention limits the age of messages, so half of the retention time is enough if the group acks nothing.

  - alert: QueenGroupFarBehind
    expr: >-
      max by (job, tenant, queue, group) (queen_consumer_group_overdue_seconds
      or on (job, tenant, queue, group) last_over_time(queen_consumer_group_overdue_seconds[3m])) > 15 * 60
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "Consumer group {{ $labels.group }} is {{ $value | humanizeDuration }} behind on {{ $labels.queue }}"
      description: >-
        A lag of 15 minutes is more than a consumer restart or a burst explains. Add consumers if several
        partitions have lag. Raise the threshold for queues that are processed in nightly batches.

  - alert: QueenLagUnknown
    expr: >-
      count by (job) (queen_consumer_group_lag_complete == 0
      or on (job) last_over_time(queen_consumer_group_lag_complete[3m]) == 0
      unless on (job) queen_consumer_group_lag_complete
      or max_over_time(queen_backlog_scan_age_seconds[5m]) > 3 * 60
      or queen_raft_role{role="leader"} unless on (job, instance) queen_consumer_group_lag_complete)
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.job }}: lag metrics are missing or stale, so a stalled group may raise no alert"
      description: >-
        If queen_consumer_group_lag_complete is 0, the leader has skipped groups beyond 5,000,000 cursors: delete
        unused groups of queues with many partitions. If queen_backlog_scan_age_seconds exceeds 3 minutes, its scans are
        slow or METRICS_FLUSH_MS is too high. If both are absent, its log has the error. Meanwhile, use `queenctl needs`.

  - alert: QueenJobsFailing
    expr: >-
      max by (job, tenant, queue, group) (queen_consumer_group_failing_seconds
      or on (job, tenant, queue, group) last_over_time(queen_consumer_group_failing_seconds[3m])) > 10 * 60
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "Consumer group {{ $labels.group }} has completed no job of {{ $labels.queue }} for {{ $value | humanizeDuration }}"
      description: >-
        Its jobs are being retried, and none succeeds, usually because a dependency is down. `queenctl needs`
        names the error. Raise the threshold for queues whose jobs postpone themselves on purpose.

  - alert: QueenMessagesExpiring
    expr: >-
      max by (job, tenant, queue) (max_over_time(queen_consumer_group_lag_seconds[15m])
      or max_over_time(queen_queue_unread_seconds[15m]))
      / max by (job, tenant, queue) (queen_queue_retention_seconds
      or on (job, tenant, queue) last_over_time(queen_queue_retention_seconds[3m])) >= 0.5
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.queue }}: unconsumed messages have reached {{ $value | humanizePercentage }} of their retention time"
      description: >-
        Retention deletes them at 100%, consumed or not. Start or add workers, or raise retentionSeconds or
        maxWaitTimeSeconds. A deletion also ends the lag, so the alert lasts another 15 minutes. Reads by offset
        consume nothing: silence this alert for a log that is read only in that way.

  - alert: QueenJobsUnread
    expr: >-
      max by (job, tenant, queue) (queen_queue_unread_jobs_seconds
      or on (job, tenant, queue) last_over_time(queen_queue_unread_jobs_seconds[3m])) > 10 * 60
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.queue }}: jobs have waited {{ $value | humanizeDuration }} for a first worker"
      description: >-
        No consumer group reads this job queue, and 15 minutes are more than a deployment takes. Start a
        worker, check the queue's name, or cancel the jobs.

  - alert: QueenQueueUnread
    expr: >-
      max by (job, tenant, queue) (queen_queue_messages
      or on (job, tenant, queue) last_over_time(queen_queue_messages[3m]))
      > max by (job, tenant, queue) (last_over_time(queen_queue_messages[3m] offset 1h))
      and max by (job, tenant, queue) (queen_queue_consumer_groups
      or on (job, tenant, queue) last_over_time(queen_queue_consumer_groups[3m])) == 0
      unless on (job, tenant, queue) max_over_time(queen_queue_fetched_messages[1h]) > 0
      unless on (job, tenant, queue) last_over_time(queen_queue_unread_jobs_seconds[3m])
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.queue }} is growing and has no consumers"
      description: >-
        The queue has no consumer group, and nothing has read it by offset for an hour. Start its consumers,
        or enable retention before it fills the disk.

  - alert: QueenQueueNearlyFull
    expr: >-
      max by (job, tenant, queue) (queen_queue_stored_bytes / queen_queue_max_stored_bytes
      or on (job, tenant, queue)
      last_over_time(queen_queue_stored_bytes[3m]) / last_over_time(queen_queue_max_stored_bytes[3m])) >= 0.8
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.queue }} is at {{ $value | humanizePercentage }} of its size limit"
      description: >-
        At maxStoredBytes, pushes get status 429. Space is freed only after retention and the deduplication
        window, so act before the queue is full. `queenctl needs` says what fills it.

  - alert: QueenDeadLettersGrow
    expr: >-
      max by (job, tenant, queue) (queen_dlq_depth_by_queue
      or on (job, tenant, queue) last_over_time(queen_dlq_depth_by_queue[3m]))
      > min by (job, tenant, queue) (min_over_time(queen_dlq_depth_by_queue[15m]))
      or max by (job, tenant, queue) (queen_dlq_depth_by_queue
      or on (job, tenant, queue) last_over_time(queen_dlq_depth_by_queue[3m])) > 0
      and max by (job, tenant, queue) (queen_dlq_last_failure_timestamp_seconds
      or on (job, tenant, queue) last_over_time(queen_dlq_last_failure_timestamp_seconds[3m]))
      > min by (job, tenant, queue) (min_over_time(queen_dlq_last_failure_timestamp_seconds[15m]))
      or max by (job, tenant, queue) (queen_dlq_depth_by_queue
      or on (job, tenant, queue) last_over_time(queen_dlq_depth_by_queue[3m])) > 0
      unless on (job, tenant, queue) max_over_time(queen_dlq_depth_by_queue[1h] offset 15m)
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.queue }} has new dead letters, {{ $value }} in total"
      description: >-
        Dead letters are not retried, so even one needs attention. GET /api/v1/analytics/dlq-signatures
        groups them by error; replay them once the cause is fixed. The alert resolves 15 minutes after the
        last one. A replayed message that fails again is a new dead letter. When Prometheus first sees a queue,
        all of its dead letters count as new.

  - alert: QueenTimersOverdue
    expr: >-
      max by (job) (queen_timers_fire_lag_seconds
      or on (job) (last_over_time(queen_timers_fire_lag_seconds[3m])
      and on (job) ALERTS{alertname="QueenTimersOverdue", alertstate="firing"})) > 1 * 60
    for: 2m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.job }}: a timer is {{ $value | humanizeDuration }} overdue"
      description: >-
        Timers normally fire within milliseconds, and a rejected one is retried within a minute. Check GET
        /api/v1/timers?failed=true, and the leader's time zone data (tzdata) and disk.

  - alert: QueenCallsRefused
    expr: >-
      sum by (job, code) (rate(queen_http_requests_total{route=~"/api/.*", code=~"429|50[0-6]"}[5m]))
      / on (job) group_left
      sum by (job) (rate(queen_http_requests_total{route=~"/api/.*"}[5m])) > 0.01
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.job }}: {{ $value | humanizePercentage }} of requests fail with status {{ $labels.code }}"
      description: >-
        Clients retry the few requests that a leader change fails, but more than 1% is noticeable. 429:
        the node is overloaded, or a queue is full. 503: there is no leader, or requests time out. 500: an
        internal error; see the log.

  - alert: QueenLogSyncsSlow
    expr: >-
      histogram_quantile(0.99,
      sum by (job, instance, le) (rate(queen_log_fsync_duration_seconds_bucket[5m]))) > 0.1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.instance }}: p99 log fsync latency is {{ $value | humanizeDuration }}"
      description: >-
        Every write waits for an fsync on a majority of the nodes. An SSD takes 1 to 10 ms; clients notice
        100 ms. The disk may be failing, shared, or throttled by the provider. While queen_raft_disk_slow
        is 1, the node hands its leaderships to a faster one.

  - alert: QueenDiskSlow
    expr: queen_raft_disk_slow == 1
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.instance }}: the disk is slow or has stalled"
      description: >-
        A sync that never returns is missing from the latency histogram. If the majority needs this node,
        writes wait for it. Repair or replace the disk, and stop no other node meanwhile.

  - alert: QueenClusterClockOffset
    expr: max by (job, group) (abs(queen_cluster_clock_offset_seconds)) > 1
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.job }}: the cluster clock is {{ $value | humanizeDuration }} from the median wall clock"
      description: >-
        Timestamps and cron runs are off by this much. The leader slews the offset away at 2% when the
        clock is behind and 5% when it is ahead. After a wait of a minute, five minutes remove at least
        six seconds. Check NTP on every node; if their clocks are right, wait.

  - alert: QueenBackupOverdue
    expr: queen_backup_overdue_seconds > 3600 or increase(queen_backup_failures_total[1h]) > 2.5
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.instance }}: the scheduled backup is failing or over an hour late"
      description: >-
        A failed run is retried within minutes, so one failure raises no alert. The node's log and
        `queenctl needs` have the error; a full or read-only QUEEN_BACKUP_DIR is the usual cause. Raise
        the limit if a backup takes longer than an hour.

  - alert: QueenArchiveBehind
    expr: >-
      queen_archive_delay_seconds > 60 or min_over_time(queen_archive_failing[1m]) > 0
      or increase(queen_archive_gaps_total[1h]) > 0 or queen_archive_recent_gap > 0
      or min_over_time(queen_archive_unprotected_seconds[1m]) > 60
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.instance }}: the archive is failing, over a minute behind, or has a gap or no shipped base"
      description: >-
        `queenctl needs` has the cause. Check queen-archive.service and the disk of QUEEN_ARCHIVE_DIR.
        After a gap the node takes a new base, and the alert ends within an hour.

  - alert: QueenCertificateExpiring
    expr: queen_certificate_expiry_timestamp_seconds - time() < 14 * 86400
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.instance }}: the certificate in {{ $labels.setting }} expires in {{ $value | humanizeDuration }}"
      description: >-
        New connections fail once it has expired. Automatic renewal of a 90-day certificate usually
        happens 30 days ahead. Replace the file, and the node reloads it. Remove retired authorities from
        QUEEN_RAFT_TLS_CA.

  - alert: QueenWorkflowRunsStuck
    expr: >-
      max by (job, tenant, workflow, state) (queen_workflow_runs{state!="failed"}
      or on (job, tenant, workflow, state) last_over_time(queen_workflow_runs{state!="failed"}[3m])) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "Workflow {{ $labels.workflow }} has {{ $value }} {{ $labels.state }} runs"
      description: >-
        These runs have not recovered within the time of a deployment. Blocked runs need corrected code,
        stalled ones have a dead letter, overdue ones wait for a worker, and unsupported ones for a worker
        of a newer version. Retrying ones have a function that keeps failing, and parked ones wait for a full
        worker. Others have lost a timer or rejected a signal, or their schedule starts no runs. `queenctl needs`
        names a run, its error and the next step.

  - alert: QueenWorkflowRunsFailed
    expr: >-
      max by (job, tenant, workflow) (queen_workflow_runs{state="failed"}
      or on (job, tenant, workflow) last_over_time(queen_workflow_runs{state="failed"}[3m])) > 0
    labels:
      severity: warning
    annotations:
      summary: "Workflow {{ $labels.workflow }}: {{ $value }} runs failed in the last 24 hours"
      description: >-
        A failed run does not continue by itself. `queenctl workflow runs` with `--status failed` lists the
        errors, and `queenctl workflow retry` continues a run at its failed function.
        `queenctl workflow dismiss` accepts a failure as final.
        Raise the threshold for workflows in which a failure is a normal outcome.

  - alert: QueenOutboxStopped
    expr: >-
      max by (job, tenant, outbox) (queen_outbox_status_age_seconds
      or on (job, tenant, outbox) (last_over_time(queen_outbox_status_age_seconds[3m])
      and on (job, tenant, outbox) ALERTS{alertname="QueenOutboxStopped", alertstate="firing"})) >= 30
      or max by (job, tenant, outbox) (queen_outbox_database_up
      or on (job, tenant, outbox) (last_over_time(queen_outbox_database_up[3m])
      and on (job, tenant, outbox) ALERTS{alertname="QueenOutboxStopped", alertstate="firing"})) == 0
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: "Outbox {{ $labels.outbox }} is not being published"
      description: >-
        No relay is running, or it cannot use the database. A relay reports every five seconds, and a
        waiting copy takes over within seconds. The rows are safe in the database. `queenctl outbox status`
        has the last error.

  - alert: QueenOutboxBehind
    expr: >-
      max by (job, tenant, outbox) (queen_outbox_oldest_row_age_seconds
      or on (job, tenant, outbox) (last_over_time(queen_outbox_oldest_row_age_seconds[3m])
      and on (job, tenant, outbox) ALERTS{alertname="QueenOutboxBehind", alertstate="firing"})) >= 60
    for: 2m
    labels:
      severity: warning
    annotations:
      summary: "Outbox {{ $labels.outbox }}: a row has waited {{ $value | humanizeDuration }}"
      description: >-
        Rows are normally published within a second. A full queue, a token's scope or a failover of the
        database can hold them back; `queenctl outbox status` says which.

  - alert: QueenOutboxRowsRejected
    expr: >-
      max by (job, tenant, outbox) (queen_outbox_rejected_rows
      or on (job, tenant, outbox) last_over_time(queen_outbox_rejected_rows[3m])) > 0
    labels:
      severity: warning
    annotations:
      summary: "Outbox {{ $labels.outbox }} has {{ $value }} rejected rows"
      description: >-
        Rejected rows are not published, so even one needs attention. `queenctl outbox rejected list` shows
        their errors; then retry or delete them.
