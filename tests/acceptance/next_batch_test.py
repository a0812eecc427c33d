"""The `next` batch of steps that release or refill their partitions, with policies of the group."""

import pytest
from queen_testing.jobs import GROUP, JobClient, ack


@pytest.fixture
def api(deploy):
    client = JobClient(deploy())
    client.configure("q")
    return client


def push(partition, payload=0):
    return {"type": "push", "items": [{"queue": "q", "partition": partition, "payload": payload}]}


def commit(api, *steps, **pop):
    """Returns the next message, from a separate pop if the request leased none."""
    body = {"steps": [{"operations": operations} for operations in steps]}
    body["next"] = {"queue": "q", "consumerGroup": GROUP, "batch": 1, **pop}
    response = api.call("steps", body)
    assert all(result["success"] for result in response["results"])
    return (response["next"]["messages"] if response["next"] else api.pop("q", 1))[0]


@pytest.mark.parametrize("refills", [False, True])
def test_keys_with_one_partition_keep_their_weights(api, refills):
    api.set_flow("q", keys={"heavy": {"weight": 4}})
    for partition in "heavy", "light":
        api.push("q", range(1 if refills else 100), partition)
    [message], delivered = api.pop("q", 1), []
    for _ in range(100):
        delivered.append(message["partition"])
        message = commit(api, [ack(message), *([push(delivered[-1])] if refills else [])])
    assert delivered.count("heavy") == pytest.approx(80, abs=5)


def test_a_chain_that_names_its_partition_gives_up_its_flow_slot(api):
    api.set_flow("q", concurrency=1)
    api.push("q", range(1), "chain")
    [message] = api.pop("q", 1)
    api.push("q", range(1), "other")
    for _ in range(10):  # a push that applies early is an ordinary backlog
        message = commit(api, [ack(message), push("chain")], partition="chain")
        if message["partition"] == "other":
            return
    pytest.fail("the chain kept the slot")


def test_a_conflating_group_skips_a_push_that_a_later_step_supersedes(api):
    api.push("q", range(1), "p")
    [message] = api.pop("q", 1, conflation="true")
    for _ in range(10):  # the first step can apply before the second
        message = commit(api, [ack(message), push("p", "old")], [push("p", "new")])
        if message["data"] == "new":
            return
        message = commit(api, [ack(message)])
    pytest.fail("only superseded messages were delivered")
