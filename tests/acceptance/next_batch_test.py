"""The `next` batch of steps that release or refill their partitions, with policies of the group."""

import pytest
from queen_testing.jobs import GROUP, JobClient, ack


@pytest.fixture
def api(deploy):
    client = JobClient(deploy())
    client.configure("q")
    return client


def push(partition):
    return {"type": "push", "items": [{"queue": "q", "partition": partition, "payload": 0}]}


def commit(api, *steps):
    """Returns the next message, from a separate pop if the request leased none."""
    body = {"steps": [{"operations": operations} for operations in steps]}
    body["next"] = {"queue": "q", "consumerGroup": GROUP, "batch": 1}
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


def test_the_first_request_after_a_restart_leases_the_partition_that_it_releases(deploy):
    cluster = deploy()
    api = JobClient(cluster)
    api.configure("q")
    api.push("q", range(2), "p")
    [message] = api.pop("q", 1)
    cluster.restart_all()
    body = {"steps": [{"operations": [ack(message)]}]}
    response = cluster.nodes[0].api(
        "steps", body | {"next": {"queue": "q", "consumerGroup": GROUP}}
    )
    assert [message["data"] for message in response["next"]["messages"]] == [1]
