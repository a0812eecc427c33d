"""The PostgreSQL outbox relay: rate, CPU per message and memory.

    bench/run outbox [rows=1000000]

It drains a backlog of 200-byte messages for 100 partitions.
Needs the programs from `config/scripts/install-packages tests`.
"""

import contextlib
from collections.abc import Iterator

from queen_testing import Broker, Processes
from queen_testing.outbox import drain_backlog
from queen_testing.postgres import Installation, Postgres


@contextlib.contextmanager
def servers() -> Iterator[tuple[Broker, Postgres]]:
    with Installation(in_memory=False) as installation, Processes() as processes:
        yield Broker(processes), Postgres(installation, fsync="on", shared_buffers="128MB")


def main(rows: int = 1_000_000) -> None:
    with servers() as (broker, postgres):
        result = drain_backlog(broker, postgres, postgres.create_database(), rows)
        for name, value in vars(result).items():
            print(f"{name} {value:.1f}")


SCENARIOS = [main]
SMOKE = ["rows=1000"]
