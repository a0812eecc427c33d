"""A restore while handlers with unordered output, timestamps and loops run beside billing."""

import signal
from collections import Counter

from clock import Clock
from incidents import Incident, restore_broker
from queen_testing import eventually
from queen_testing.postgres import list_lost_work
from system import System

LINES, ROUNDS_LOST, ROUND_S = 6, 3, 10.5
# Each loop takes a reading in the queue of its name.
LOOPS = "polls", "waits-first", "waits-last"
QUEUES = "carts", "lines", *LOOPS, "detour"


def pass_rounds(system: System, count: int, conflicts: tuple[str, ...] = ()) -> None:
    """The operator replays the first round of the loops in `conflicts`."""
    broker, replays = system.broker, Counter[str]()

    def is_idle(queue: str) -> bool:
        system.check_running()
        status, depth = broker.request("GET", f"resources/queues/{queue}/depth?group=g")
        return bool(status == 200 and depth["pending"] == 0)

    for number in range(count + 1):
        if number:
            Clock(system).jump(ROUND_S)
        for loop in LOOPS:
            if number == 1 and loop in conflicts:
                eventually(lambda: "inbox conflict" in str(broker.dead_letters(loop)))
                broker.api("dlq/replay", {"queue": loop})
                replays[loop] += 1
            eventually(lambda: len(broker.payloads(loop, "p")) == number + 1 + replays[loop])
        eventually(lambda: all(map(is_idle, QUEUES)))


def reorder_join(system: System) -> None:
    """After another restore, the other half finishes last and emits to its own partition."""
    broker, count = system.broker, "SELECT count(*) FROM effects WHERE name = 'total'"

    def finish(first: str, last: str) -> None:
        broker.push("halves", [1], first)
        eventually(lambda: broker.value("joins", "halves"))
        broker.push("halves", [1], last)

    Clock(system).settle()
    safe_orders, backup = system.published_orders(), str(system.processes.folder / "join")
    broker.api("admin/backups", {"to": backup})
    finish("left", "right")
    eventually(lambda: list(system.column(count)) == [1])
    restore_broker(system, safe_orders, backup)
    # The drill ages the inbox's rows and keeps billing running, so only the join is listed.
    only_join = "DELETE FROM queen.inbox_lost WHERE destination <> 'join/'"
    system.sql.execute(list_lost_work("-infinity") + only_join)
    finish("right", "left")
    eventually(lambda: "inbox conflict" in str(broker.dead_letters("totals")))
    assert list(system.column(count)) == [1]
    system.sql.execute("DROP TABLE queen.inbox_lost")


def irregular_restore(system: System) -> Incident:
    """Each effect must apply once or be a dead letter, for which no hook compensates."""
    broker = system.broker

    def effects() -> Counter[str]:
        return Counter(system.column("TABLE effects"))

    system.sql.execute("CREATE TABLE effects (name text); GRANT ALL ON effects TO app")
    broker.configure("lines", unordered=True)
    for partition in "plain", "stamped":
        broker.push("carts", [LINES], partition)
    for loop in LOOPS:
        broker.push(loop, [loop], "p")
    Clock(system).settle()
    safe_orders, backup = system.published_orders(), str(system.processes.folder / "irregular")
    broker.api("admin/backups", {"to": backup})
    system.start("irregular")
    pass_rounds(system, ROUNDS_LOST)
    # The clock jumps after the restart, which must not count as a round.
    system.running["irregular"].send_signal(signal.SIGSTOP)
    restore_broker(system, safe_orders, backup)
    system.running["irregular"].send_signal(signal.SIGCONT)
    # Their first return could as well be a timeout that has been applied.
    pass_rounds(system, LINES, conflicts=("waits-first", "waits-last"))

    plain, stamped = ([f"{kind}-{n + 1}" for n in range(LINES)] for kind in ("plain", "stamped"))
    readings = [*LOOPS] * (1 + ROUNDS_LOST + LINES)
    assert effects() == Counter(plain + stamped[:ROUNDS_LOST] + readings), effects()
    log = system.running["irregular"].lines()
    assert sum("skipped a repeat" in line for line in log) == ROUNDS_LOST, log
    letters = broker.dead_letters("lines")
    assert sorted(letter["data"]["id"] for letter in letters) == stamped, letters

    # The operator replays what the database lacks.
    for letter in letters:
        if letter["data"]["id"] not in effects():
            broker.api(f"dlq/{letter['id']}/replay", {})
    eventually(lambda: effects() == Counter(plain + stamped + readings))
    reorder_join(system)
    system.kill("irregular")
    for queue in *QUEUES, "halves", "totals":
        assert broker.request("DELETE", f"resources/queues/{queue}")[0] == 200
    yield
