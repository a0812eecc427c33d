"""The same work on Redis Streams and on Queen, in turn. It needs Debian's redis-tools.

steps  one round trip per request, with and without batching
calls  pushes, and pops with their acks, of 1 and of 100 messages

Both take runs=5 seconds=3 sync_ms=0. `sync_ms` is added to each sync of both systems.
"""

from functools import partial
from pathlib import Path

from queen_testing import Json, Processes, eventually, free_port

from bench.support.load import in_turn, measure, slow_syncs


def on_redis(scenario: str, sync_ms: int) -> Json:
    with Processes() as processes:
        port, folder = str(free_port(processes)), processes.folder
        script = Path(__file__).with_name("serve-redis")
        server = processes.start(script, port, folder, **slow_syncs(folder, sync_ms))
        eventually(lambda: server.poll() or "Ready to accept" in server.output.read_text())
        assert server.poll() is None, f"Redis did not start\n{server.output.read_text()}"
        return measure(f"redis-{scenario} url=127.0.0.1:{port} pid={server.pid}")


def on_queen(scenario: str, sync_ms: int) -> Json:
    figures = measure(scenario, sync_ms=sync_ms)
    used_percent = figures.get("backlog_used_percent", 0)
    assert used_percent <= 95, "the backlog ran out; raise steps_per_s_max in load/scenario.hpp"
    return figures


def compare(scenarios: list[str], runs: int, seconds: float, sync_ms: int) -> None:
    for name in scenarios:
        work = f"{name} seconds={seconds}", sync_ms
        in_turn(name, runs, {"redis": partial(on_redis, *work), "queen": partial(on_queen, *work)})


def steps(runs: int = 5, seconds: float = 3.0, sync_ms: int = 0) -> None:
    # With eight steps per request, the 64 workers lease 512 partitions at a time.
    batches = ["steps steps=1 ack_last=1", "steps steps=8 ack_last=1 partitions=1000"]
    compare([*batches, "guide steps=1", "guide steps=16"], runs, seconds, sync_ms)


def calls(runs: int = 5, seconds: float = 3.0, sync_ms: int = 0) -> None:
    names = ("push", "pop-ack")
    scenarios = [f"{name} batch={batch} workers=32" for batch in (1, 100) for name in names]
    compare(scenarios, runs, seconds, sync_ms)


SCENARIOS = [steps, calls]
