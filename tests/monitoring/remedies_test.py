"""Every alert's remedy works in the state that raises the alert.

A scenario is a generator. It brings real nodes into a bad state and yields the node to ask.
Once its alerts are raised, it receives that node's findings and applies the remedy. The
alerts must then end.
"""

import re
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import disk_scenarios as disks
import node_scenarios as nodes
import outbox_scenarios as outboxes
import pytest
import queue_scenarios as queues
import workflow_scenarios as runs
from lab import Lab, is_isolated
from prometheus import RULES
from queen_testing import SOURCE


class Elsewhere(NamedTuple):
    """A test of another suite that applies the remedy."""

    path: str
    name: str


OVERLOAD = Elsewhere(
    "tests/monitoring/monitoring_test.py", "test_alerts_tell_of_groups_and_slow_disks"
)
FILLING_DISK = Elsewhere(
    "tests/console/machines.test.mjs",
    "a filling disk raises an info, a warning and a critical alert",
)
FULL_DISK = [
    disks.enable_retention_on_a_full_disk,
    disks.free_the_disk_of_the_leader,
    disks.delete_a_queue_while_the_full_member_is_down,
    disks.delete_a_queue_on_a_completely_full_disk,
    disks.boot_on_a_completely_full_disk,
    disks.delete_a_queue_beside_a_quiet_raft_group,
]
FULL_QUEUE = [
    queues.enable_retention_of_the_full_queue,
    queues.shorten_the_retention,
    queues.shorten_the_dedup_window,
    queues.drain_the_full_queue,
]

REMEDIES = {
    # docs/monitoring/alerts.yml; the longest scenarios come first
    "QueenLogSyncsSlow": [disks.replace_the_slow_disk_of_the_leader],
    "QueenDiskSlow": [disks.replace_the_slow_disk_of_the_leader],
    "QueenDiskFull": FULL_DISK,
    "QueenDiskSoonFull": [disks.enlarge_the_disk],
    "QueenInodesSoonFull": Elsewhere(
        "tests/acceptance/disk_faults_test.py", "test_the_disk_limit_counts_inodes"
    ),
    "QueenCompactionsFail": Elsewhere(
        "tests/unit/persistence/store/flush_space_test.cpp",
        "each compaction without space is reported",
    ),
    "QueenNoLeader": [nodes.start_the_majority],
    "QueenNodeDown": [nodes.start_the_third_node],
    "QueenGroupStandsStill": [
        queues.restart_the_consumers,
        queues.delete_the_unused_group,
        queues.pause_the_group,
    ],
    "QueenGroupFarBehind": [queues.let_the_consumers_catch_up],
    "QueenLagUnknown": Elsewhere(
        "tests/monitoring/alerts_test.yml", "lag that is incomplete, stale or not measured alerts"
    ),
    "QueenJobsFailing": [queues.end_the_backoff],
    "QueenMessagesExpiring": [queues.extend_the_retention],
    "QueenJobsUnread": [queues.start_the_first_job_worker],
    "QueenQueueUnread": [queues.add_a_consumer_group],
    "QueenQueueNearlyFull": [queues.raise_the_size_limit, *FULL_QUEUE],
    "QueenDeadLettersGrow": [queues.replay_the_dead_letters],
    "QueenTimersOverdue": OVERLOAD,
    "QueenCallsRefused": OVERLOAD,
    "QueenClusterClockOffset": [nodes.correct_the_wall_clocks],
    "QueenBackupOverdue": [nodes.repair_the_backup_directory],
    "QueenArchiveBehind": [nodes.ship_the_archive],
    "QueenCertificateExpiring": [nodes.replace_the_certificate_of_ten_days],
    "QueenWorkflowRunsStuck": [
        runs.correct_the_code,
        runs.replay_the_start,
        runs.restore_the_deleted_timer,
        runs.delete_the_unknown_signal,
        runs.start_the_first_worker,
        runs.deploy_the_newer_version,
    ],
    "QueenWorkflowRunsFailed": [runs.let_the_failure_age],
    "QueenOutboxStopped": [outboxes.restart_the_relay, outboxes.retire_the_outbox],
    "QueenOutboxBehind": [outboxes.make_room_for_the_rows],
    "QueenOutboxRowsRejected": [outboxes.retry_the_rejected_rows],
    # GET /api/v1/needs
    "no-leader": [nodes.start_the_majority],
    "one-fault": [nodes.start_the_third_node],
    "voters-differ": Elsewhere(
        "tests/acceptance/membership_test.py", "test_a_half_finished_promotion_is_reported"
    ),
    "link-down": Elsewhere(
        "tests/acceptance/membership_test.py",
        "test_the_leader_reports_a_failed_link_between_followers",
    ),
    "disk-stalled": Elsewhere(
        "tests/acceptance/membership_test.py", "test_stalled_disks_count_towards_no_majority"
    ),
    "voter-lagging": [disks.enlarge_the_disk_of_a_lagging_voter],
    "earlier-cluster": Elsewhere(
        "tests/acceptance/membership_test.py",
        "test_a_node_of_an_earlier_cluster_does_not_stop_an_established_one",
    ),
    "disk-full": FULL_DISK,
    "certificate-expiring": [nodes.replace_the_certificate_of_two_days],
    "stalled": [queues.restart_the_consumers, queues.consume_one_message],
    "queue-full": FULL_QUEUE,
    "behind": [queues.let_the_consumers_catch_up],
    "partitions": [queues.skip_the_stuck_partition],
    "jobs-failing": [queues.end_the_backoff],
    "expiring": [queues.extend_the_retention],
    "expired": [queues.let_the_loss_age],
    "dead-letters": [queues.replay_the_dead_letters],
    "dead-letters-old": [queues.replay_the_forgotten_dead_letters],
    "unread": [queues.add_a_consumer_group],
    "unread-jobs": [queues.start_the_first_job_worker],
    "timers": [queues.remove_what_rejects_the_timer],
    "queue-filling": [queues.raise_the_size_limit],
    "workflow-blocked": [runs.correct_the_code],
    "workflow-stalled": [runs.replay_the_start],
    "workflow-failed": [runs.let_the_failure_age, runs.dismiss_the_failures],
    "workflow-failed-old": [runs.retry_the_forgotten_run],
    "workflow-timer": [runs.restore_the_deleted_timer],
    "workflow-signal": [runs.delete_the_unknown_signal],
    "workflow-retrying": [runs.repair_the_dependency],
    "workflow-parked": [runs.replace_the_full_worker],
    "workflow-schedule": [runs.finish_the_scheduled_run, runs.declare_the_schedule_again],
    "workflow-overdue": [runs.start_the_first_worker],
    "workflow-version": [runs.deploy_the_newer_version],
    "outbox-stopped": [outboxes.restart_the_relay, outboxes.retire_the_outbox],
    "outbox-behind": [outboxes.make_room_for_the_rows],
    "outbox-rejected": [outboxes.retry_the_rejected_rows],
    "node-missing": [nodes.start_the_fifth_node],
    "disk-today": FILLING_DISK,
    "backup": [nodes.repair_the_backup_directory],
    "archive": [nodes.ship_the_archive],
    "certificate-soon": [nodes.replace_the_certificate_of_ten_days],
    "paused": [queues.resume_the_group],
    "idle-group": [queues.delete_the_unused_group],
    "disk-soon": FILLING_DISK,
    "node-behind": Elsewhere(
        "tests/sim/races_test.cpp", "a node is healthy when it has applied what it missed"
    ),
    "restarts": Elsewhere(
        "tests/unit/actors/diagnostics/inspection_test.cpp",
        "a failed actor is reported with its name and the reason",
    ),
    "restored": Elsewhere(
        "tests/archive/incidents_test.py",
        "test_an_alert_says_that_a_restore_may_have_removed_schedules",
    ),
    "queue-deleted": Elsewhere(
        "tests/archive/incidents_test.py", "test_an_alert_names_what_was_deleted_with_a_queue"
    ),
    "format-level": Elsewhere(
        "tests/acceptance/format_level_test.py",
        "test_an_upgraded_node_has_an_alert_until_its_level_is_raised",
    ),
    "upgrade-sdk": Elsewhere(
        "tests/acceptance/format_level_test.py",
        "test_the_raise_stops_the_workers_of_an_older_sdk_but_not_its_producers",
    ),
    "retention-off": Elsewhere(
        "tests/acceptance/nothing_ignored_test.py",
        "test_a_stored_retention_time_stays_off_with_an_alert_until_it_is_changed",
    ),
    "no-tokens": [nodes.require_tokens],
    "manual-clock": [nodes.use_the_system_clock],
}

ALERTS_OF = {}
for name, remedies in REMEDIES.items():
    for remedy in [] if isinstance(remedies, Elsewhere) else remedies:
        ALERTS_OF.setdefault(remedy, []).append(name)


def test_every_alert_has_a_remedy():
    alerts = re.findall(r"- alert: (\w+)", RULES.read_text())
    rules = re.findall(
        r'\{"([a-z-]+)",\s+finding_level::',
        (SOURCE / "actors/diagnostics/rules/rules.cpp").read_text(),
    )
    assert sorted(REMEDIES) == sorted(alerts + rules)
    for alert, entry in REMEDIES.items():
        assert entry, alert
        if isinstance(entry, Elsewhere):
            assert entry.name in (SOURCE / entry.path).read_text(), alert


def play(scenario, directory):
    alerts = ALERTS_OF[scenario]
    with Lab(directory) as lab:
        steps = scenario(lab)
        node = next(steps)
        findings = lab.wait_for(alerts, node, active=True)
        for alert in set(alerts) & set(findings):
            for action in findings[alert]["actions"]:
                if action["method"] == "GET":
                    node.connect().call(action["path"])
        with pytest.raises(StopIteration):
            steps.send(findings)
        lab.wait_for(alerts, node, active=False)


@pytest.fixture(scope="module")
def outcomes(request, tmp_path_factory):
    """Scenarios mostly wait for the broker's timers, so the selected ones run side by side."""
    is_isolated()
    selected = [
        item.callspec.params["scenario"]
        for item in request.session.items
        if item.originalname == "test_the_remedy_ends_its_alerts"
    ]
    with ThreadPoolExecutor(5) as pool:
        yield {
            scenario: pool.submit(play, scenario, tmp_path_factory.mktemp("lab"))
            for scenario in selected
        }


@pytest.mark.parametrize("scenario", ALERTS_OF, ids=lambda scenario: scenario.__name__)
def test_the_remedy_ends_its_alerts(scenario, outcomes):
    outcomes[scenario].result()
