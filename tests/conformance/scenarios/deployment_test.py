"""What a worker meets in production: its defaults, proxies, restarts and the order of startup."""

import pytest
from harness.driver import SdkError
from harness.proxy import Response, is_pop, is_push, on_first
from harness.sdk import defined


def test_a_worker_has_eight_slots_by_default(sdk, broker, queue):
    broker.push(queue, [1])
    worker = sdk.worker(queue, lambda message, step: None)
    worker.wait_for("committed")
    assert worker.health()["slots"] == 8


def test_interim_responses_are_skipped(sdk, broker, proxy, queue, counter):
    hints = b"HTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"

    def handler(message, step):
        step.state += message.data

    proxy.rule = (
        lambda request: None if is_pop(request) else Response(hints + request.forward().raw)
    )
    broker.push(queue, [1, 2])
    worker = sdk.worker(queue, handler, state=counter)
    worker.wait_for("committed", 2)
    assert (broker.value(queue, "p"), worker.kinds()) == (3, {"committed"})


def test_retry_after_binds_only_the_node_that_sent_it(connect, broker, new_proxy, queue):
    body = b'{"error":"shutting down","code":"shutting_down"}'
    head = b"HTTP/1.1 503 Unavailable\r\nRetry-After: 3600\r\nContent-Length: %d\r\n\r\n"
    first, second = new_proxy(broker), new_proxy(broker)
    first.rule = second.rule = on_first(is_push, lambda _: Response(head % len(body) + body))
    connect(first, second).push(queue, [1])
    assert (first.count("push"), second.count("push"), broker.payloads(queue)) == (1, 1, [1])


def test_a_queue_of_the_wrong_kind_is_named_with_the_remedy(sdk, broker, queue):
    broker.push(queue, [1])
    with pytest.raises(SdkError, match=f"{queue}.*unordered.*before its producers start"):
        sdk.worker(defined(queue, unordered=True), lambda message, step: None).run.wait()
