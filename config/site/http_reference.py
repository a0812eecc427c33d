"""Renders an OpenAPI document as a page of routes and a page of schemas."""

import re
from collections.abc import Iterator
from typing import Any

from pages import slug

Json = dict[str, Any]


def _type(schema: Json) -> str:
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name}](schemas.md#{slug(name)})"
    if "anyOf" in schema:
        return " or ".join(map(_type, schema["anyOf"]))
    if "enum" in schema:
        return ", ".join(f"`{'null' if value is None else value}`" for value in schema["enum"])
    declared = schema.get("type", "any JSON")
    names = declared if isinstance(declared, list) else [declared]
    containers = {}
    if "items" in schema:
        item = _type(schema["items"])
        containers["array"] = f"array of ({item})" if " or " in item else f"array of {item}"
    if isinstance(schema.get("additionalProperties"), dict):
        containers["object"] = f"map of {_type(schema['additionalProperties'])}"
    text = " or ".join(containers.get(name, name) for name in names)
    for keyword, label in ("minimum", "from"), ("maximum", "up to"), ("pattern", "matching"):
        if keyword in schema:
            text += f" {label} `{schema[keyword]}`"
    return text + (f" ({schema['format']})" if "string" in names and "format" in schema else "")


def _row(name: str, schema: Json, required: bool, description: str) -> str:
    meaning = re.sub(r"[|_*]", r"\\\g<0>", description)
    return f"| {name} | {_type(schema)} | {'yes' if required else ''} | {meaning} |"


def _fields(schema: Json, path: str = "") -> Iterator[str]:
    """One row for each field. Fields of unnamed inner objects have dotted paths."""
    for name, field in schema.get("properties", {}).items():
        inner = f"{path}.{name}" if path else name
        required = name in schema.get("required", [])
        yield _row(f"`{inner}`", field, required, field.get("description", ""))
        yield from _fields(field, inner)
    for keyword, suffix in ("items", "[]"), ("additionalProperties", ".*"):
        if isinstance(schema.get(keyword), dict):
            yield from _fields(schema[keyword], path + suffix)
    for alternative in schema.get("anyOf", []):
        yield from _fields(alternative, path)


def _table(subject: str, rows: list[str]) -> str:
    header = [f"| {subject} | type | required | meaning |", "| --- | --- | --- | --- |"]
    return "\n".join(header + rows) if rows else ""


def _schema(schema: Json) -> str:
    """Alternatives get separate tables, because each has its own required fields."""
    tables = (_table("field", list(_fields(each))) for each in schema.get("anyOf", [schema]))
    return f"{_type(schema)}\n\n" + "\n\nor\n\n".join(filter(None, tables))


def _body(title: str, body: Json) -> Iterator[str]:
    if "description" in body:
        title += f" ({body['description']})"
    if not body.get("content"):
        yield title
    for media_type, content in body.get("content", {}).items():
        is_json = media_type == "application/json"
        yield f"{title}: {_schema(content.get('schema', {})) if is_json else f'`{media_type}`'}"


def _operation(route: str, operation: Json) -> Iterator[str]:
    yield f"### `{route}`"
    yield operation["summary"] + "."
    if roles := [role for each in operation["security"] for role in each.get("token", [])]:
        yield "**Roles**: " + ", ".join(f"`{role}`" for role in roles)
    rows = []
    for each in operation.get("parameters", []):
        name, required = f"`{each['name']}` ({each['in']})", each.get("required", False)
        rows.append(_row(name, each["schema"], required, each.get("description", "")))
    yield _table("parameter", rows)
    if "requestBody" in operation:
        yield from _body("**Request**", operation["requestBody"])
    for status, response in operation["responses"].items():
        yield from _body("**Error**" if status == "default" else f"**{status}**", response)


def routes_page(document: Json) -> str:
    parts = ["# HTTP routes", "Generated from [openapi.json](../docs/openapi.json)."]
    for tag in document["tags"]:
        operations = {
            f"{method.upper()} {path}": operation
            for path, methods in document["paths"].items()
            for method, operation in methods.items()
            if tag["name"] in operation["tags"]
        }
        rows = [f"| [`{r}`](#{slug(r)}) | {each['summary']} |" for r, each in operations.items()]
        parts += [
            f"## {tag['name'].replace('-', ' ').capitalize()}",
            f"{tag['description']}. See the [examples](../docs/{tag['externalDocs']['url']}).",
            "\n".join(["| route | purpose |", "| --- | --- |", *rows]),
        ]
        for route, operation in operations.items():
            parts += _operation(route, operation)
    return "\n\n".join(parts)


def schemas_page(document: Json) -> str:
    parts = ["# HTTP schemas", "The named types of the [routes](routes.md)."]
    for name, schema in sorted(document["components"]["schemas"].items()):
        parts += [f"## {name}", schema.get("description", ""), f"**Type**: {_schema(schema)}"]
    return "\n\n".join(parts)
