"""Starts brokers with exactly the commands, environment, user and mounts that the
image and the compose files specify."""

import json

import pytest
from containers import IMAGE, run
from deployment import PACKAGING, compose_project
from queen_testing import eventually


def check_delivery(source, target, headers=None):
    body = {"items": [{"queue": "orders", "transactionId": "one", "payload": 12}]}
    eventually(lambda: source.http("/api/v1/push", body, headers)[0] == 201, "a push succeeds")
    _, text = target.http("/api/v1/pop/queue/orders", headers=headers)
    assert json.loads(text)["messages"][0]["data"] == 12


@pytest.mark.parametrize("name", ["single.yaml", "cluster.yaml"])
def test_compose_services_become_healthy_and_deliver(host, name):
    project = compose_project(name)
    for line in (PACKAGING / "compose" / name).read_text().splitlines():
        if line.startswith("#") and "secrets/" in line:
            run("sh", "-ec", line[1:], cwd=host.directory)
    for service_name, service in project["services"].items():
        mounts = {target: host.volume(source, IMAGE.user)
                  for source, target in (volume.split(":") for volume in service["volumes"])}
        mounts |= {f"/run/secrets/{secret}": host.directory / project["secrets"][secret]["file"]
                   for secret in service.get("secrets", [])}
        host.container(service.get("hostname", service_name), service_name, IMAGE.user,
                       service["environment"], mounts)
    assert not host.containers[0].succeeds(IMAGE.health_check)
    for container in host.containers:
        container.start(IMAGE.command)
    for container in host.containers:
        eventually(lambda: container.succeeds(IMAGE.health_check), "the health check passes")
    check_delivery(host.containers[0], host.containers[-1])
