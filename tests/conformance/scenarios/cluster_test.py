"""Three nodes on the system clock, with crashes."""

import itertools

from harness.proxy import is_commit, lose_response
from harness.sdk import defined
from harness.waiting import DEADLINE_S, FULL_SIZE, despite_elections, eventually
from queen_testing import Cluster


def test_totals_stay_exact_while_workers_responses_and_the_leader_are_lost(
    connect, processes, new_proxy, queue, out, counter
):
    def handler(message, step):
        count = step.state + 1
        step.state = count
        step.push(out, [message.data, count])

    def start_worker():
        client = connect(*proxies, own_process=True)
        options = {"state": counter, "leaseMs": 2000, "batch": 10, "concurrency": 8}
        return client, client.worker(defined(queue, retryLimit=0), handler, **options)

    def lose_some(request):
        if is_commit(request) and next(commits) % 20 == 19:
            return lose_response(request)

    partitions, each = (1000, 100) if FULL_SIZE else (12, 30)
    cluster, commits = Cluster(processes), itertools.count()
    leader = cluster.leader()
    for index in range(partitions):
        place = {"queue": queue, "partition": f"p{index}"}
        items = [{**place, "payload": n, "transactionId": str(n)} for n in range(each)]
        despite_elections(lambda: leader.api("push", {"items": items}))
    proxies = [new_proxy(node) for node in cluster.nodes]
    for proxy in proxies:
        proxy.rule = lose_some

    share = partitions * each // 5
    client, worker = start_worker()
    eventually(lambda: len(worker.reported("committed")) >= share, 5 * DEADLINE_S)
    client.driver.kill()
    _, worker = start_worker()
    eventually(lambda: len(worker.reported("committed")) >= share, 5 * DEADLINE_S)
    leader.restart()
    start_worker()
    leader = cluster.leader()
    for index in range(partitions):
        despite_elections(lambda: leader.value(queue, f"p{index}") == each)
        outputs = despite_elections(lambda: leader.payloads(out, f"p{index}"))
        assert outputs == [[n, n + 1] for n in range(each)]
