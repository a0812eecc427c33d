"""The nodes and disks of one scenario, and the alerts that they raise."""

import ctypes
import errno
import functools
import os
import re
import struct
import subprocess
import time

import pytest
from queen_testing import Broker, Cluster, Processes, eventually

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


@functools.cache
def is_isolated():
    """Enters namespaces in which no mount outlives the process, and the only network is
    loopback. The first call must come before any thread starts."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        return False
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    return subprocess.run(["mount", "--make-rprivate", "/"]).returncode == 0


def require_isolation():
    if not is_isolated():
        pytest.skip("this needs root with permission to create mount and network namespaces")


class FaultyNode(Broker):
    """Runs on the machine of tests/support/machine.hpp, whose clock and disk a test controls."""

    def start(self, **overrides):
        overrides.setdefault("LOG_LEVEL", "warn")
        super().start(
            LD_PRELOAD=os.environ["WORSE_MACHINE_LIBRARY"],
            WORSE_MACHINE=str(self.directory / "machine"),
            **overrides,
        )

    def set_clock_ahead(self, seconds):
        self.set_machine(0, seconds)

    def slow_syncs(self, milliseconds):
        self.set_machine(1, milliseconds)

    def report_disk_used(self, percent):
        self.set_machine(4, percent)

    def set_machine(self, field, value):
        with open(self.directory / "machine", "r+b") as machine:
            os.pwrite(machine.fileno(), struct.pack("=q", value), 8 * field)


class Disk:
    """A file system of its own, which really fills."""

    def __init__(self, path, mebibytes):
        self.path = path
        path.mkdir(parents=True)
        subprocess.run(
            ["mount", "-t", "tmpfs", "-o", f"size={mebibytes}m,mode=700", "tmpfs", path], check=True
        )

    def fill_to(self, percent):
        """With a file that is not the node's."""
        eventually(lambda: self._try_to_fill(percent), f"the disk is {percent}% full")

    def _try_to_fill(self, percent):
        """Returns False if the node has taken some of the space since it was measured."""
        space = os.statvfs(self.path)
        blocks = space.f_bavail - space.f_blocks * (100 - percent) // 100
        try:
            with open(self.path / "other-data", "ab") as other:
                os.posix_fallocate(other.fileno(), other.tell(), blocks * space.f_frsize)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
            return False
        return True

    def used_percent(self):
        space = os.statvfs(self.path)
        return 100 - 100 * space.f_bavail / space.f_blocks

    def remove_other_data(self):
        (self.path / "other-data").unlink()

    def enlarge(self, mebibytes):
        subprocess.run(["mount", "-o", f"remount,size={mebibytes}m", self.path], check=True)

    def spare_bytes(self):
        return sum(spare.stat().st_size for spare in self.path.glob("log/spare-*"))

    def unmount(self):
        subprocess.run(["umount", self.path], check=True)


class Metrics:
    """One scrape of all nodes."""

    def __init__(self, nodes):
        scrapes = [node.connect().attempt("/metrics/prometheus") for node in nodes]
        self.all_up = all(status == 200 for status, _ in scrapes)
        self.text = "".join(text.decode() for status, text in scrapes if status == 200)

    def values(self, name, label=""):
        samples = re.findall(rf"^{name}(\{{.*\}})? (\S+)$", self.text, re.MULTILINE)
        return [float(value) for labels, value in samples if label in labels]

    def any_above(self, name, limit):
        return any(value > limit for value in self.values(name))

    def is_disk_soon_full(self):
        disks = zip(
            self.values("queen_disk_limit_bytes"),
            self.values("queen_disk_bytes", "used"),
            self.values("queen_disk_bytes", "total"),
        )
        return any(0 < limit - used < total / 10 for limit, used, total in disks)

    def is_queue_nearly_full(self):
        sizes = zip(
            self.values("queen_queue_stored_bytes"), self.values("queen_queue_max_stored_bytes")
        )
        return any(stored >= 0.8 * limit for stored, limit in sizes)


# The state behind each Prometheus alert, as one scrape shows it. monitoring_test.py and
# alerts_test.yml check the rules themselves, with their rates and durations.
SIGNALS = {
    "QueenNoLeader": lambda m: not m.values("queen_raft_role", '"leader"'),
    "QueenNodeDown": lambda m: not m.all_up,
    "QueenDiskFull": lambda m: m.any_above("queen_raft_storage_full", 0),
    "QueenDiskSoonFull": Metrics.is_disk_soon_full,
    "QueenGroupStandsStill": lambda m: m.any_above("queen_consumer_group_overdue_seconds", 900),
    "QueenGroupFarBehind": lambda m: m.any_above("queen_consumer_group_overdue_seconds", 900),
    "QueenJobsFailing": lambda m: m.any_above("queen_consumer_group_failing_seconds", 600),
    "QueenMessagesExpiring": lambda m: any(
        m.any_above("queen_consumer_group_lag_seconds", limit / 2)
        for limit in m.values("queen_queue_retention_seconds")
    ),
    "QueenJobsUnread": lambda m: m.any_above("queen_queue_unread_jobs_seconds", 600),
    "QueenQueueUnread": lambda m: 0 in m.values("queen_queue_consumer_groups"),
    "QueenQueueNearlyFull": Metrics.is_queue_nearly_full,
    "QueenDeadLettersGrow": lambda m: m.any_above("queen_dlq_depth_by_queue", 0),
    "QueenWorkflowRunsStuck": lambda m: (
        sum(m.values("queen_workflow_runs")) > sum(m.values("queen_workflow_runs", "failed"))
    ),
    "QueenWorkflowRunsFailed": lambda m: any(m.values("queen_workflow_runs", "failed")),
    "QueenOutboxStopped": lambda m: (
        m.any_above("queen_outbox_status_age_seconds", 30)
        or 0 in m.values("queen_outbox_database_up")
    ),
    "QueenOutboxBehind": lambda m: m.any_above("queen_outbox_oldest_row_age_seconds", 60),
    "QueenOutboxRowsRejected": lambda m: m.any_above("queen_outbox_rejected_rows", 0),
    "QueenLogSyncsSlow": lambda m: m.any_above("queen_raft_disk_slow", 0),
    "QueenDiskSlow": lambda m: m.any_above("queen_raft_disk_slow", 0),
    "QueenClusterClockOffset": lambda m: any(
        abs(offset) > 1 for offset in m.values("queen_cluster_clock_offset_seconds")
    ),
    "QueenBackupOverdue": lambda m: m.any_above("queen_backup_overdue_seconds", 3600),
    "QueenArchiveBehind": lambda m: m.any_above("queen_archive_delay_seconds", 60),
    "QueenCertificateExpiring": lambda m: any(
        expiry - time.time() < 14 * 86400
        for expiry in m.values("queen_certificate_expiry_timestamp_seconds")
    ),
}


class Lab(Processes):
    def __init__(self, directory):
        super().__init__(directory)
        self.cluster = None
        self.disks = {}

    def disk(self, mebibytes, node=1):
        """Gives a node that has not started yet a disk of this size."""
        require_isolation()
        self.disks[node] = Disk(self.folder / f"node{node}/data", mebibytes)
        self.callback(self.disks[node].unmount)
        return self.disks[node]

    def nodes(self, count, **settings):
        # On a small disk the log takes small segments, so the node starts sooner.
        for node in range(1, count + 1):
            if is_isolated() and node not in self.disks:
                self.disk(48, node)
        defaults = {
            "METRICS_FLUSH_MS": "1000",
            "QUEEN_RETENTION_INTERVAL_MS": "100",
            "QUEEN_RAFT_DISK_HIGH_PCT": "85" if is_isolated() else "100",
        }
        self.cluster = Cluster(self, count, FaultyNode, **{**defaults, **settings})
        return self.cluster.nodes

    def node(self, **settings):
        return self.nodes(1, **settings)[0]

    def wait_for(self, alerts, node, active):
        """Until all of the alerts are active, or none. Returns the node's findings by rule."""
        findings = {}

        def holds():
            status, report = node.connect().attempt("/api/v1/needs")
            if status != 200:
                return False
            findings.clear()
            findings.update({finding["rule"]: finding for finding in report["needs"]})
            metrics = Metrics(self.cluster.nodes)
            states = [
                SIGNALS[name](metrics) if name in SIGNALS else name in findings for name in alerts
            ]
            return all(state == active for state in states)

        eventually(holds, f"{alerts} {'are raised' if active else 'end'}", pause_max_s=0.25)
        return findings
