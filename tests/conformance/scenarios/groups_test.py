"""What a worker states about its consumer group and its queue."""

import pytest
from harness.brokers import GROUP
from harness.driver import SdkError
from harness.sdk import defined


def succeed(message, step):
    pass


def refusal(sdk, queue, **options):
    with pytest.raises(SdkError) as raised:
        sdk.worker(queue, succeed, **options).run.wait()
    return raised.value.code


@pytest.mark.parametrize("first, second", [(None, "named"), ("named", None), ("old", "new")])
def test_a_renamed_job_worker_is_refused(sdk, broker, queue, first, second):
    jobs = defined(queue, unordered=True)
    broker.configure(queue, unordered=True)
    broker.push(queue, [1])
    worker = sdk.worker(jobs, succeed, group=first)
    worker.wait_for("committed")
    worker.stop()
    assert refusal(sdk, jobs, group=second) == "start_required"


@pytest.mark.parametrize(
    "stored, code",
    [({"where": "data = 1"}, "where_mismatch"), ({"conflation": "true"}, "conflation_mismatch")],
)
def test_a_worker_is_refused_by_a_group_that_would_skip_messages(sdk, broker, queue, stored, code):
    broker.pop(queue, consumerGroup=GROUP, **stored)
    assert refusal(sdk, queue) == code


def test_a_restart_applies_only_a_changed_definition(sdk, broker, queue):
    def limit_after_start(retry_limit):
        worker = sdk.worker(defined(queue, retryLimit=retry_limit), succeed)
        broker.push(queue, [1])
        worker.wait_for("committed")
        worker.stop()
        return broker.api(f"resources/queues/{queue}")["options"]["retryLimit"]

    assert limit_after_start(5) == 5
    broker.configure(queue, retryLimit=50)
    assert [limit_after_start(5), limit_after_start(6)] == [50, 6]
