"""Finds what an OpenAPI document has lost or changed since an earlier one."""

PROSE = {"description", "summary", "title", "example", "examples", "info", "tags"}
UPPER_BOUNDS = {"maximum", "maxLength", "maxItems"}
LOWER_BOUNDS = {"minimum", "minLength", "minItems"}


def resolve(document, node):
    while isinstance(node, dict) and "$ref" in node:
        target = document
        for name in node["$ref"].split("/")[1:]:
            target = target[name]
        node = target
    return node


def breaking_changes(old_document, new_document):
    """Yields a description of each change that could break a client of the old document."""

    def compare(old, new, at):
        old, new = resolve(old_document, old), resolve(new_document, new)
        if isinstance(old, dict) and isinstance(new, dict):
            yield from compare_objects(old, new, at)
        elif isinstance(old, list) and isinstance(new, list):
            for index, element in enumerate(old):
                if all(any(compare(element, candidate, at)) for candidate in new):
                    yield f"{at}[{index}] has no counterpart"
        elif isinstance(new, list) and old in new and "/responses" not in at:
            return  # A request accepts another type as well.
        elif old != new:
            yield f"{at} was {old!r} and is {new!r}"

    def compare_objects(old, new, at):
        keywords = not at.endswith("/properties")
        in_request = "/responses" not in at
        if keywords and in_request:
            before, after = old.get("required") or [], new.get("required") or []
            if after and (not before or (after is not True and set(after) - set(before))):
                yield f"{at} requires {after}"
        for name, value in old.items():
            if keywords and (name in PROSE or (in_request and name == "required")):
                continue
            if keywords and name in UPPER_BOUNDS and new.get(name, value) >= value:
                continue
            if keywords and name in LOWER_BOUNDS and new.get(name, value) <= value:
                continue
            if name in new:
                yield from compare(value, new[name], f"{at}/{name}")
            else:
                yield f"{at}/{name} is missing"

    yield from compare(old_document["paths"], new_document["paths"], "")
