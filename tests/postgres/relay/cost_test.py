"""The relay's bounds on batches, memory and CPU."""

from outbox_fixture import FaultProxy
from queen_testing import FULL_SIZE, Broker
from queen_testing.outbox import drain_backlog, peak_backlog_under_snapshot, single_push_cpu_us


def test_a_batch_has_at_most_4_mib_and_the_next_follows_at_once(outbox, database):
    sizes = []

    def record(pushes, forward):
        sizes.append(len(pushes))
        return forward()

    outbox.push(["x" * 1_000_000] * 5)
    outbox.start("--poll=1h", server=FaultProxy(outbox, record)).drain(database)
    assert sizes == [0, 4, 1]


def test_the_largest_checkpoint_fits_a_kv_value(outbox, database):
    first = 2**63 - 2000
    database.execute(f"ALTER TABLE queen.outbox ALTER id RESTART {first}")
    outbox.push(range(1000))
    outbox.start("--batch=1000").drain(database)
    assert outbox.broker.value("queen-outbox", outbox.name)["ids"] == [*range(first, first + 1000)]


def test_a_backlog_takes_bounded_memory_and_less_cpu_than_pushes(postgres, database, processes):
    broker = Broker(processes)
    push_cpu_us = sum(single_push_cpu_us(broker, 200))
    result = drain_backlog(broker, postgres, database, 1_000_000 if FULL_SIZE else 10_000)
    assert result.relay_cpu_us + result.database_cpu_us < push_cpu_us
    assert result.relay_peak_mib < 64


def test_the_relay_keeps_up_under_an_old_snapshot(database, processes):
    dead_rows, seconds = (100_000, 60) if FULL_SIZE else (5000, 1)
    broker = Broker(processes)
    peak = peak_backlog_under_snapshot(broker, database, dead_rows, 500, seconds)
    assert broker.api("resources/queues/measured")["totals"]["total"] == 500 * seconds
    if FULL_SIZE:
        assert peak <= 1000
