"""A queue disappears while a client that has its definition keeps running."""

from urllib.parse import quote

import pytest
from harness.brokers import GROUP
from harness.driver import SdkError
from harness.proxy import rejection
from harness.sdk import defined
from harness.waiting import eventually

OPTIONS = {"unordered": True, "retryLimit": 7}


def path_of(queue):
    return "resources/queues/" + quote(queue, safe="")


def delete(broker, queue):
    assert broker.request("DELETE", path_of(queue))[0] == 200


def exists_as_defined(broker, queue):
    return OPTIONS.items() <= broker.api(path_of(queue))["options"].items()


def push_buffered(sdk, target):
    buffer = sdk.buffer(target)
    buffer.push([1])
    buffer.start_flush().wait()


@pytest.mark.parametrize(
    "write",
    [
        lambda sdk, target: sdk.push(target, [1]),
        lambda sdk, target: sdk.push(target, [1], delayMs=1000),
        lambda sdk, target: sdk.commit(pushes=[{"queue": target, "data": 1}]),
        pytest.param(push_buffered, marks=pytest.mark.feature("queue.buffer")),
    ],
    ids=["push", "delayed push", "transaction", "buffer"],
)
def test_a_write_creates_the_queue_again_as_defined(sdk, broker, queue, write):
    name = queue + ", +%é"
    write(sdk, defined(name, **OPTIONS))
    delete(broker, name)
    write(sdk, defined(name, **OPTIONS))
    assert exists_as_defined(broker, name)


def test_steps_create_it_again_and_commit_once(sdk, broker, queue, out):
    count = {"op": "step.incr", "ns": queue, "key": "steps", "delta": 1}
    emit = {"op": "step.push", "queue": defined(out, **OPTIONS), "data": 1}
    broker.push(queue, [{"ops": [count, emit]}])
    worker = sdk.worker(queue, concurrency=4)
    worker.wait_for("committed")
    delete(broker, out)
    broker.push_spread(queue, [{"ops": [count]}, {"ops": [count, emit]}] * 2, partitions=4)
    worker.wait_for("committed", 5)
    assert exists_as_defined(broker, out) and len(broker.take(out)) > 0
    assert (broker.value(queue, "steps"), worker.kinds()) == (5, {"committed"})


def test_a_worker_declares_its_queue_and_flow_policy_again(sdk, broker, proxy, queue):
    source = defined(queue, **OPTIONS)
    sdk.send("create", queue=source)
    sdk.send("jobs.limit", queue=source, group=GROUP, limit=3)

    def delete_before_the_first_pop(request):
        if request.route == "pop" and proxy.count("pop") == 1:
            delete(broker, queue)

    proxy.rule = delete_before_the_first_pop
    sdk.worker(source, concurrency=1)
    eventually(lambda: proxy.count("pop") > 1)
    policy = broker.api(f"consumer-groups/{quote(GROUP, safe='')}/queues/{queue}/flow")["flow"]
    assert exists_as_defined(broker, queue) and policy["concurrency"] == 3


@pytest.mark.parametrize("server", ["secured_broker", "plain_broker"])
def test_a_cancelled_schedule_does_not_return_with_its_queue(request, connect, queue, server):
    broker = request.getfixturevalue(server)
    sdk, target, keys = connect(broker), defined(queue, **OPTIONS), ("client", "operator")
    sdk.push(target, [0])
    for key in keys:
        sdk.send("jobs.schedule", queue=target, key=key)
    sdk.send("jobs.unschedule", queue=target, key="client")
    assert broker.request("DELETE", f"timers/{queue}/operator")[1]["ok"]
    delete(broker, queue)
    sdk.push(target, [1])
    assert exists_as_defined(broker, queue)
    assert not any(broker.api(f"timers/{queue}/{key}")["found"] for key in keys)


def test_an_existing_queue_costs_no_further_request(sdk, proxy, queue):
    for number in range(3):
        sdk.push(defined(queue, **OPTIONS), [number])
    assert [request.route for request in proxy.requests] == ["configure", *["push"] * 3]


def test_a_token_that_cannot_create_the_queue_pushes_only_while_it_exists(
    sdk, broker, proxy, queue
):
    proxy.rule = lambda request: None if request.route == "push" else rejection(403, "forbidden")
    with pytest.raises(SdkError) as failure:
        sdk.push(defined(queue, **OPTIONS), [1])
    assert failure.value.code == "queue_missing"
    assert broker.request("GET", path_of(queue))[0] == 404
    broker.configure(queue, **OPTIONS)
    sdk.push(defined(queue, **OPTIONS), [1])
