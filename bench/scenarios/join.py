"""A member with an empty disk joins a large store under constant writes.

    bench/run join [store_mb=5000] [write_mb_s=20]

It fails unless the member catches up with one snapshot. Payloads are random, and the three nodes
need about four times the store's size in $TMPDIR.
"""

import base64
import os
import shutil
import time

from queen_testing import Broker, Cluster, Processes, eventually

MB = 10**6
TIMEOUT_S = 1800


def push_megabyte(node: Broker, number: int) -> None:
    payloads = [base64.b64encode(os.urandom(7500)).decode() for _ in range(100)]
    node.push("bulk", payloads, f"p{number % 1000}")


def applied(node: Broker) -> int:
    return int(node.health().get("raft", {}).get("applied", 0))


def main(store_mb: int = 5000, write_mb_s: int = 20) -> None:
    with Processes() as processes:
        cluster = Cluster(processes, quiet=True, LOG_LEVEL="info")
        leader, follower, member = cluster.nodes
        eventually(lambda: cluster.current_leader() is leader, "the preferred node leads")
        member.kill()
        shutil.rmtree(member.settings["QUEEN_RAFT_DIR"])
        loaded_mb = 0
        while loaded_mb < store_mb or leader.store_bytes() < store_mb * MB:
            push_megabyte(leader, loaded_mb)
            loaded_mb += 1
        print(f"the leader's store has {leader.store_bytes() // MB} MB")

        member.start()
        started, written_mb, slowest_s = time.monotonic(), 0, 0.0
        target = applied(leader)
        assert target > 0
        while applied(member) < target:
            assert time.monotonic() - started < TIMEOUT_S, "the member has not caught up"
            target, sent_at = max(target, applied(leader)), time.monotonic()
            push_megabyte(leader, written_mb)
            written_mb, slowest_s = written_mb + 1, max(slowest_s, time.monotonic() - sent_at)
            time.sleep(max(0, started + written_mb / write_mb_s - time.monotonic()))
        seconds = time.monotonic() - started

        def count_snapshots() -> int:
            logs = (node.process.output.read_text() for node in (leader, follower))
            return sum(log.count(f"node {member.number} has a copy") for log in logs)

        snapshots = eventually(count_snapshots, "the sender logs its snapshot")
        print(f"caught up in {seconds:.1f} s; snapshots: {snapshots}")
        print(f"{written_mb} MB written meanwhile; the slowest push took {slowest_s * 1000:.0f} ms")
        assert snapshots == 1


SCENARIOS = [main]
