"""Calls that exceed the broker's limit on the items of a request."""

import pytest
from harness.driver import SdkError
from harness.proxy import is_push, rejection
from harness.sdk import items

TOO_MANY = 25_001


def test_a_large_push_is_split_in_order_and_stops_at_a_failure(sdk, broker, proxy, queue, out):
    assert len(sdk.push(queue, range(TOO_MANY))) == TOO_MANY
    assert broker.payloads(queue) == list(range(TOO_MANY))

    def reject_second_part(request):
        if is_push(request) and request.json["items"][0]["payload"] == 5000:
            return rejection(403, "scope_denied")

    proxy.rule = reject_second_part
    with pytest.raises(SdkError):
        sdk.push(out, range(TOO_MANY))
    assert broker.payloads(out) == list(range(5000))


def test_a_large_transaction_is_refused_and_not_split(sdk, broker, queue):
    with pytest.raises(SdkError, match="at most 25000"):
        sdk.commit(pushes=items(range(TOO_MANY), queue={"name": queue}))
    assert broker.payloads(queue) == []
