"""State with a `numeric` value. These drivers change state without passing it through the test."""

import json

from harness.waiting import eventually

RATE = "1234567890.1234567890123"


def test_a_step_fails_instead_of_rounding_a_long_fraction_in_its_state(app, broker, queue):
    def kv(**operation):
        body = json.dumps({"operations": [{"ns": queue, "key": "p", **operation}]})
        connection = broker.connection
        connection.close()
        connection.http.request("POST", "/api/v1/kv", body.replace('"?"', RATE), connection.headers)
        return json.load(connection.http.getresponse(), parse_float=str)["results"][0]

    kv(op="put", value=[{"rate": "?"}], forever=True)
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1])
    app.worker(queue, lambda step: step.send("mutate"))
    (letter,) = eventually(lambda: broker.dead_letters(queue))
    assert "as a string" in letter["errorMessage"]
    assert kv(op="get")["value"] == [{"rate": RATE}]
