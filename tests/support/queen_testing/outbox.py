"""The outbox relay as a process, and the measurements that its tests and benchmark share."""

import os
import re
import secrets
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from .broker import Broker
from .postgres import Database, Postgres
from .processes import Processes, Program
from .waiting import eventually

PAYLOAD_BYTES = 200
# Pushes to 100 partitions of the queue `measured`.
PUSH_ROWS = f"""
    SELECT count(queen.push('measured', to_json(rpad('', {PAYLOAD_BYTES}, md5(n::text))),
        mod(n, 100)::text))
    FROM generate_series(1, %s::integer) n"""


class Relay(Program):
    """`queenctl outbox run`. `arguments` include the outbox's name and the broker."""

    def __init__(self, processes: Processes, database_url: str, *arguments: str | Path) -> None:
        self.database_file = processes.folder / f"relay-{secrets.token_hex(4)}.url"
        self.database_file.write_text(database_url + "\n")
        command = [os.environ["QUEENCTL"], "outbox", "run"]
        super().__init__(
            [*command, "--database-file", self.database_file, *arguments],
            self.database_file.with_suffix(".log"),
            env=processes.environment({}),
            stderr=subprocess.STDOUT,
        )
        processes.callback(self.close)

    def log(self) -> str:
        return self.output.read_text()

    def wait_for_log(self, text: str) -> None:
        eventually(lambda: self.poll() is not None or text in self.log(), f"the log has {text!r}")
        assert text in self.log(), self.log()

    def drain(self, database: Database) -> None:
        """Waits until the outbox has no committed rows."""
        with database.borrow_connection() as connection:

            def is_empty() -> bool:
                assert self.poll() is None, self.log()
                return connection.execute("SELECT max(id) FROM queen.outbox").fetchone() == (None,)

            eventually(is_empty, "the outbox is empty", deadline_s=300)

    def stop(self) -> None:
        self.terminate()
        assert self.exit_code() == 0, self.log()

    def peak_mib(self) -> float:
        status = Path(f"/proc/{self.pid}/status").read_text()
        return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) / 1024


@dataclass
class BacklogResult:
    """CPU times are per message."""

    rows_per_second: float
    relay_cpu_us: float
    database_cpu_us: float
    broker_cpu_us: float
    relay_peak_mib: float


def drain_backlog(broker: Broker, server: Postgres, database: Database, rows: int) -> BacklogResult:
    """Fills the outbox, and measures a relay from its start until the outbox is empty."""
    database.execute(PUSH_ROWS, rows)
    database_cpu, broker_cpu = server.cpu_seconds(), broker.process.cpu_seconds()
    start = time.monotonic()
    relay = Relay(broker.processes, database.url, database.name, "--server", broker.url)
    relay.drain(database)
    result = BacklogResult(
        rows_per_second=rows / (time.monotonic() - start),
        relay_cpu_us=relay.cpu_seconds() * 1e6 / rows,
        database_cpu_us=(server.cpu_seconds() - database_cpu) * 1e6 / rows,
        broker_cpu_us=(broker.process.cpu_seconds() - broker_cpu) * 1e6 / rows,
        relay_peak_mib=relay.peak_mib(),
    )
    relay.stop()
    assert broker.api("resources/queues/measured")["totals"]["total"] == rows
    return result


def single_push_cpu_us(broker: Broker, count: int) -> tuple[float, float]:
    """The CPU time of the broker and of this Python client for a request with one message."""
    broker_cpu, client_cpu = broker.process.cpu_seconds(), time.thread_time()
    for number in range(count):
        broker.push("single", ["x" * PAYLOAD_BYTES], str(number % 100))
    return (
        (broker.process.cpu_seconds() - broker_cpu) * 1e6 / count,
        (time.thread_time() - client_cpu) * 1e6 / count,
    )


def peak_backlog_under_snapshot(
    broker: Broker, database: Database, dead_rows: int, rate: int, seconds: int
) -> int:
    """The most rows that wait while `rate` arrive per second, and vacuum can remove none."""
    with database.connect() as dump, database.connect(autocommit=True) as writer:
        dump.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; TABLE queen.meta")
        writer.execute(PUSH_ROWS, [dead_rows])
        writer.execute("DELETE FROM queen.outbox")
        relay = Relay(broker.processes, database.url, database.name, "--server", broker.url)
        relay.wait_for_log("publishing")
        start, peak = time.monotonic(), 0
        for tick in range(seconds * 10):
            time.sleep(max(0, start + tick / 10 - time.monotonic()))
            writer.execute(PUSH_ROWS, [rate // 10])
            waiting = writer.execute("SELECT count(*) FROM queen.outbox WHERE id > %s", [dead_rows])
            peak = max(peak, waiting.fetchall()[0][0])
        relay.drain(database)
    relay.stop()
    return peak
