"""Steps that read and write the same key."""

from harness.sdk import defined
from harness.waiting import eventually


def test_a_conflict_reruns_the_uncommitted_steps(sdk, broker, queue, counter):
    calls = []

    def handler(message, step):
        calls.append(message.data)
        if len(calls) == 1:
            broker.put(queue, "p", 100)
        step.state += message.data

    broker.push(queue, [1, 2])
    worker = sdk.worker(defined(queue, retryLimit=0), handler, state=counter)
    worker.wait_for("committed", 2)
    assert (broker.value(queue, "p"), worker.kinds()) == (103, {"committed"})


def test_conflicts_in_a_row_spend_no_retry(sdk, broker, queue, out):
    seen = []

    def handler(message, step):
        seen.append(step.get(queue, "key"))
        if len(seen) <= 12:
            broker.put(queue, "key", len(seen))
        step.push(out, seen[-1])

    broker.push(queue, [1])
    worker = sdk.worker(defined(queue, retryLimit=0), handler)
    eventually(worker.kinds)
    assert (worker.kinds(), seen) == ({"committed"}, [None, *range(1, 13)])
    assert broker.payloads(out) == [12]


def test_workers_of_two_queues_lose_no_update_of_one_entity(connect, broker, queue, out, counter):
    def handler(message, step):
        step.state += 1
        step.push(out, step.state)

    workers = []
    for name in queue + "a", queue + "b":
        broker.push(name, range(30))
        source = defined(name, retryLimit=0)
        workers.append(connect(broker).worker(source, handler, state=counter, batch=5))
    for worker in workers:
        worker.wait_for("committed", 30)
    assert broker.payloads(out) == list(range(1, 61))


def test_300_orders_on_one_stock_key_complete_from_two_processes(connect, broker, queue):
    def order(message, step):
        step.put(queue, "stock", step.get(queue, "stock") - 1)

    def completed():
        events = [event for worker in workers for event in worker.events]
        # On a busy machine, some of the 128 connections time out, which spends no retry.
        harmless = "committed", "blocked", "connection"
        assert [event for event in events if event["event"] not in harmless] == []
        return sum(len(worker.reported("committed")) for worker in workers)

    broker.put(queue, "stock", 1000)
    clients = [connect(broker), connect(broker, own_process=True)]
    source = defined(queue, retryLimit=0)
    workers = [client.worker(source, order, concurrency=64) for client in clients]
    broker.push_spread(queue, range(300), partitions=300)
    # The orders run one after another, so each ten get their own deadline.
    for count in range(10, 301, 10):
        eventually(lambda: completed() >= count)
    assert (broker.value(queue, "stock"), broker.dead_letters(queue)) == (700, [])


def test_a_slow_step_that_keeps_losing_gets_its_turn(connect, broker, proxy, queue, counter):
    """During each run of the refund, another client tries to commit a deposit."""
    deposits, runs = queue + ".deposits", []

    def deposit(message, step):
        step.state += 1

    def refund(message, step):
        step.state -= 1000
        runs.append(message)
        assert len(runs) < 10, "the refund starves"
        earlier = len(proxy.commits())
        broker.push(deposits, [1])
        eventually(lambda: any(commit.finished for commit in proxy.commits()[earlier:]))

    depositor = connect(proxy).worker(defined(deposits, retryLimit=0), deposit, state=counter)
    broker.push(queue, [1])
    refunder = connect(broker).worker(defined(queue, retryLimit=0), refund, state=counter)
    refunder.wait_for("committed")
    depositor.wait_for("committed", len(runs))
    assert broker.value(queue, "p") == len(runs) - 1000
    assert refunder.kinds() == depositor.kinds() == {"committed"}


def test_a_batch_that_came_with_a_rolled_back_commit_waits_for_its_slot(
    sdk, broker, queue, counter
):
    calls = []

    def handler(message, step):
        calls.append(message.partition)
        if len(calls) == 1:
            broker.put(queue, message.partition, 10)
        step.state += 1

    broker.push_spread(queue, range(2), partitions=2)
    sdk.worker(queue, handler, state=counter, concurrency=1).wait_for("committed", 2)
    first, again, second = calls
    assert first == again != second
    assert (broker.value(queue, first), broker.value(queue, second)) == (11, 1)
