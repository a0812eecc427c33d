"""The PostgreSQL outbox relay: rate, CPU per message and memory.

main      rows=1000000 pushes=2000
          drains a backlog of 200-byte messages for 100 partitions, then sends single HTTP pushes
snapshot  dead_rows=100000 rate=500 seconds=30
          an old snapshot keeps deleted rows in the table: the most rows that wait at once

Needs the programs from `config/scripts/install-packages tests`.
"""

import contextlib
from collections.abc import Iterator

from queen_testing import Broker, Processes
from queen_testing.outbox import drain_backlog, peak_backlog_under_snapshot, single_push_cpu_us
from queen_testing.postgres import Installation, Postgres


@contextlib.contextmanager
def servers() -> Iterator[tuple[Broker, Postgres]]:
    with Installation(in_memory=False) as installation, Processes() as processes:
        yield Broker(processes), Postgres(installation, fsync="on", shared_buffers="128MB")


def main(rows: int = 1_000_000, pushes: int = 2000) -> None:
    with servers() as (broker, postgres):
        result = drain_backlog(broker, postgres, postgres.create_database(), rows)
        for name, value in vars(result).items():
            print(f"{name} {value:.1f}")
    with Processes() as processes:
        broker_us, client_us = single_push_cpu_us(Broker(processes), pushes)
        print(f"single_push_broker_cpu_us {broker_us:.1f}")
        print(f"single_push_client_cpu_us {client_us:.1f}")


def snapshot(dead_rows: int = 100_000, rate: int = 500, seconds: int = 30) -> None:
    with servers() as (broker, postgres):
        database = postgres.create_database()
        peak = peak_backlog_under_snapshot(broker, database, dead_rows, rate, seconds)
        print(f"snapshot_peak_waiting_rows {peak}")


SCENARIOS = [main, snapshot]
SMOKE = ["rows=1000 pushes=10"]
