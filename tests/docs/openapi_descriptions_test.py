"""The descriptions in docs/openapi.json."""

import json

from pages import ROOT


def fields(node, path=""):
    """Yields the location and definition of every parameter and property."""
    if isinstance(node, list):
        for element in node:
            yield from fields(element, path)
    elif isinstance(node, dict):
        parameters = [(each["name"], each) for each in node.get("parameters", [])]
        for name, field in [*parameters, *node.get("properties", {}).items()]:
            yield f"{path}/{name}", field
            yield from fields(field, f"{path}/{name}")
        for keyword, child in node.items():
            if keyword not in ("parameters", "properties"):
                yield from fields(child, f"{path}/{keyword}")


def test_every_parameter_and_property_has_a_description():
    found = list(fields(json.loads((ROOT / "docs/openapi.json").read_text())))
    assert found
    missing = [path for path, field in found if not field.get("description")]
    assert not missing, "\n".join(missing)
