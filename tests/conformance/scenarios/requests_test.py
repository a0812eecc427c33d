"""How many requests a worker needs."""

from harness.proxy import is_commit
from harness.sdk import defined
from harness.waiting import DEADLINE_S, FULL_SIZE, eventually

EMPTY = {"ops": []}


def test_a_busy_worker_commits_and_leases_its_next_batch_in_one_request(
    sdk, broker, proxy, queue, counter
):
    # Handlers that wait for the pipe could miss the 50 ms in which steps are batched.
    broker.push_spread(queue, [{"ops": [{"op": "step.setState", "value": 2}]}] * 20, partitions=20)
    sdk.worker(queue, state=counter, concurrency=1).wait_for("committed", 20)
    assert (proxy.count("steps"), proxy.count("transaction")) == (20, 0)
    assert proxy.count("kv") <= 1 and proxy.count("pop") <= 2
    assert [broker.value(queue, f"p{index}") for index in range(20)] == [2] * 20


def test_batching_needs_at_most_a_fifth_of_the_commits(sdk, broker, proxy, queue):
    count, commits = 10_000 if FULL_SIZE else 100, []
    for name, batch in (queue + "a", 1), (queue + "b", 50):
        broker.push(name, [EMPTY] * count)
        sdk.worker(name, batch=batch).wait_for("committed", count)
        commits.append(len(proxy.commits()) - sum(commits))
    assert commits[0] == count and commits[1] <= count / 5


def test_payments_with_once_share_their_requests(sdk, broker, proxy, queue, out, counter):
    """The manual's payments example: a marker, a balance and a receipt for each payment."""

    def payment(number):
        return {
            "ops": [
                {"op": "step.once", "key": f"{queue}/{number}"},
                {"op": "step.setState", "value": number},
                {"op": "step.push", "queue": {"name": out}, "data": number},
            ]
        }

    count, accounts = (10_000, 100) if FULL_SIZE else (1280, 32)
    broker.push_spread(queue, map(payment, range(count)), partitions=accounts)
    worker = sdk.worker(queue, state=counter)
    eventually(lambda: len(worker.reported("committed")) == count, 5 * DEADLINE_S)
    assert broker.payloads(out, "p1") == list(range(1, count, accounts))
    print(f"{len(proxy.requests)} requests for {count} payments")
    # Steps commit after 50 ms at the latest, so a busy machine needs more requests.
    assert len(proxy.requests) < count / (10 if FULL_SIZE else 2)


def test_jobs_share_their_commits_also_if_they_share_a_key_or_fail(sdk, broker, proxy, queue):
    good = {"ops": [{"op": "step.incr", "ns": queue, "key": "done", "delta": 1}]}
    broker.configure(queue, unordered=True)
    broker.push(queue, ["invalid" if number % 10 == 0 else good for number in range(640)])
    worker = sdk.worker({**defined(queue, retryLimit=0), "schema": True}, concurrency=64)
    worker.wait_for("committed", 576)
    worker.wait_for("dead_lettered", 64)
    assert (broker.value(queue, "done"), worker.reported("retried")) == (576, [])
    assert sum(map(is_commit, proxy.requests)) + proxy.count("pop") <= 640 / 4


def test_a_trickle_of_jobs_leaves_one_waiting_pop(sdk, broker, proxy, queue, new_gate):
    gates = [new_gate() for _ in range(8)]
    broker.configure(queue, unordered=True)
    broker.push(queue, range(8))
    worker = sdk.worker(queue, lambda message, step: gates[message.data].hold(), concurrency=8)
    for gate in gates:
        gate.wait_for_arrivals()
    for count, gate in enumerate(gates, 1):
        gate.open()
        worker.wait_for("committed", count)
    assert len(eventually(proxy.open_pops)) == 1
