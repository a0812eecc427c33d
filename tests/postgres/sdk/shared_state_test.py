"""State with a `numeric` value. These drivers change state without passing it through the test."""

import json

from harness.waiting import eventually

RATE = "1234567890.1234567890123"


def test_steps_keep_a_long_fraction_that_they_do_not_touch(app, broker, queue):
    def kv(**operation):
        body = json.dumps({"operations": [{"ns": queue, "key": "p", **operation}]})
        connection = broker.connection
        connection.close()
        connection.http.request("POST", "/api/v1/kv", body.replace('"?"', RATE), connection.headers)
        return json.load(connection.http.getresponse(), parse_float=str)["results"][0]

    kv(op="put", value=[{"rate": "?"}], forever=True)
    app.worker(queue, lambda step: step.send("mutate"))
    for steps in 2, 4:
        broker.push(queue, [1, 2])
        eventually(lambda: len(broker.value(queue, "p")) == 1 + steps)
    assert kv(op="get")["value"] == [{"rate": RATE}, 1, 1, 1, 1]
