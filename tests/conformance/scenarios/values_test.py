"""What another SDK has stored, each SDK reads and rewrites unchanged."""

import json
from random import Random

from harness.values import random_value
from harness.waiting import eventually


def test_a_value_survives_every_way_through_a_step(sdk, broker, queue, out, seed):
    def handler(message, step):
        step.state = {**step.state, "copy": message.data}
        step.put(out, "copy", step.get(out, "original"))
        step.push(out, message.data)
        step.push(out, message.data, delayMs=1000)

    random = Random(seed)
    values = [random_value(random) for _ in range(100)]
    rows = (queue, "p", {"kept": values}), (out, "original", values)
    puts = [{"op": "put", "ns": ns, "key": k, "value": v, "forever": True} for ns, k, v in rows]
    broker.api("kv", {"operations": puts})
    sdk.push(queue, [values], partition="p")
    sdk.worker(queue, handler, state={"ns": queue, "initial": {}}).wait_for("committed")
    broker.advance(1000)
    eventually(lambda: len(broker.payloads(out)) == 2)
    state = broker.value(queue, "p")
    for copy in state["kept"], state["copy"], broker.value(out, "copy"), *broker.payloads(out):
        assert json.dumps(copy, sort_keys=True) == json.dumps(values, sort_keys=True)
