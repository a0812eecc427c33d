"""The manifests against the schemas of Kubernetes and Compose."""

import re

import pytest
from deployment import compose_project, kubernetes_objects
from kubernetes import client

BACKUPS_KEPT = 7
SCALARS = {"str": str, "int": int, "bool": bool, "object": (str, int)}


def to_model(value, type_name):
    """Builds the client's model, whose setters check the required fields."""
    if match := re.fullmatch(r"list\[(.*)\]", type_name, re.I):
        assert isinstance(value, list), f"{value} is not a list"
        return [to_model(element, match[1]) for element in value]
    if match := re.fullmatch(r"dict[(\[]str, (.*)[)\]]", type_name, re.I):
        return {key: to_model(element, match[1]) for key, element in value.items()}
    if type_name in SCALARS:
        assert isinstance(value, SCALARS[type_name]), f"{value!r} is not a {type_name}"
        return value
    model = getattr(client, type_name)
    attributes = {field: attribute for attribute, field in model.attribute_map.items()}
    assert set(value) <= set(attributes), f"unknown fields in {type_name}"
    return model(
        **{
            attributes[field]: to_model(element, model.openapi_types[attributes[field]])
            for field, element in value.items()
        }
    )


def test_kubernetes_manifests_match_the_api():
    objects = kubernetes_objects()
    assert {each["kind"] for each in objects} == {"Service", "PodDisruptionBudget", "StatefulSet"}
    for each in objects + kubernetes_objects("restore.yaml"):
        to_model(each, "V1" + each["kind"])


def test_the_archive_patch_gives_the_broker_and_its_sidecar_one_directory():
    [patch] = kubernetes_objects("archive.yaml")
    spec = patch["spec"]["template"]["spec"]
    assert spec["containers"].pop() == {"name": "archive", "$patch": "delete"}
    # This makes the sidecar stop last. Debian's client is older than the field.
    assert spec["initContainers"][0].pop("restartPolicy") == "Always"
    pod = to_model(spec, "V1PodSpec")
    [broker], [sidecar] = pod.containers, pod.init_containers
    base = to_model(kubernetes_objects()[-1], "V1StatefulSet").spec
    [mount] = broker.volume_mounts
    assert broker.name == base.template.spec.containers[0].name
    assert sidecar.volume_mounts == [mount] and broker.env[0].value == mount.mount_path
    assert mount.name in [claim.metadata.name for claim in base.volume_claim_templates]


def test_the_controller_never_restarts_a_pod_itself():
    assert kubernetes_objects()[-1]["spec"]["updateStrategy"] == {"type": "OnDelete"}


def test_the_claims_fit_each_other():
    claims = {
        claim["metadata"]["name"]: claim["spec"]
        for claim in kubernetes_objects()[-1]["spec"]["volumeClaimTemplates"]
    }
    data, backups = (
        int(claims[name]["resources"]["requests"]["storage"].removesuffix("Gi"))
        for name in ("data", "backups")
    )
    assert backups >= (BACKUPS_KEPT + 1) * data
    assert kubernetes_objects("restore.yaml")[0]["spec"] == claims["data"]


def test_a_misspelled_or_missing_field_is_found():
    with pytest.raises(AssertionError):
        to_model({"name": "queen", "livenesProbe": {}}, "V1Container")
    with pytest.raises(ValueError):
        to_model({"image": "queen"}, "V1Container")


def test_every_selector_matches_the_pods():
    objects = kubernetes_objects()
    labels = objects[-1]["spec"]["template"]["metadata"]["labels"]
    for each in objects:
        selector = each["spec"]["selector"]
        assert selector.get("matchLabels", selector) == labels


@pytest.mark.parametrize("name, nodes", [("single.yaml", 1), ("cluster.yaml", 3)])
def test_compose_files_match_the_schema(name, nodes):
    assert len(compose_project(name)["services"]) == nodes
