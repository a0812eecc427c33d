"""A client works with a broker that is below the newest format level."""

import pytest
from harness.brokers import ManualBroker
from harness.sdk import defined


@pytest.mark.parametrize("level, warnings", [(9, 1), (10, 0)])
def test_a_client_warns_once_if_the_broker_cannot_require_queues(
    connect, processes, queue, out, capfd, level, warnings
):
    def new_warnings():
        return capfd.readouterr().err.count("did not confirm format level 10")

    broker = ManualBroker(processes, secure=True, QUEEN_FORMAT_HOLD=str(level))
    sdk, target = connect(broker, own_process=True), defined(out, retryLimit=7)
    sdk.push(queue, [{"ops": [{"op": "step.push", "queue": target, "data": 1}]}])
    assert new_warnings() == 0
    sdk.push(target, [1])
    assert new_warnings() == warnings
    sdk.push(target, [1], delayMs=1000)
    sdk.commit(pushes=[{"queue": target, "data": 1}])
    sdk.send("jobs.schedule", queue=target, key="daily")
    assert new_warnings() == 0
    connect(broker, own_process=True).worker(queue).wait_for("committed")
    assert new_warnings() == warnings
