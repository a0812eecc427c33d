"""Reads, sends and compares wire scripts. tests/support/script.hpp has their grammar."""

import json
import math
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from queen_testing import Broker

Values = dict[str, str]
Response = tuple[int, Any]
MISSING = "is missing"
VARIABLE = re.compile(r"\$([a-z][a-z0-9]*)")
PLACEHOLDER = re.compile(r"<(any|int|text|digits|uuid|time)(?::(\w+))?>")
# What the JSON text of each kind of placeholder looks like.
SHAPES = {
    "any": r".*",
    "int": r"-?\d+",
    "text": r'".+"',
    "digits": r'"\d+"',
    "uuid": r'"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}"',
    "time": r'"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z"',
}


@dataclass
class Exchange:
    name: str  # FOLDER:LINE
    case: str
    request: str  # The method and the path.
    headers: dict[str, str] = field(default_factory=dict)
    body: str = ""
    status: int = 0
    expected: str = ""

    def can_be_sent(self, values: Values) -> bool:
        return values.keys() >= set(VARIABLE.findall(self.request + self.body))

    def expectation(self, values: Values) -> Response:
        return self.status, json.loads(substitute(self.expected, values) or "null")

    def send(self, node: Broker, values: Values, headers: Values) -> Response:
        method, path = substitute(self.request, values).split(" ", 1)
        body = substitute(self.body, values).encode() or None
        http = node.connection.http
        http.request(method, path, body, self.headers | headers)
        response = http.getresponse()
        return response.status, json.loads(response.read() or "null")


def substitute(text: str, values: Values) -> str:
    return VARIABLE.sub(lambda match: values.get(match[1], match[0]), text)


def read_settings(path: Path) -> Values:
    return dict(re.findall(r"(?m)^env (\w+)=(.*)$", path.read_text()))


def read_exchanges(path: Path) -> list[Exchange]:
    exchanges: list[Exchange] = []
    case = ""
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if not line or line.startswith(("#", "env ")):
            continue
        if line.startswith("== "):
            case = line[3:]
        elif re.match(r"> [A-Z]+ /", line):
            exchanges.append(Exchange(f"{path.parent.name}:{number}", case, line[2:]))
        elif line.startswith("> "):
            name, value = line[2:].split(": ", 1)
            exchanges[-1].headers[name] = value
        elif line.startswith("< "):
            exchanges[-1].status = int(line[2:])
        elif exchanges[-1].status:
            exchanges[-1].expected += line
        else:
            exchanges[-1].body += re.sub(r"repeat\((\d+),(.*?)\)", lambda m: int(m[1]) * m[2], line)
    return exchanges


def changes(expected: Response, actual: Response, values: Values) -> list[tuple[str, str]]:
    """The location and description of each difference, except for added members.

    It adds the values that the expectation captures to `values`.
    """

    def compare(old: Any, new: Any, location: str) -> Iterator[tuple[str, str]]:
        if isinstance(old, dict) and isinstance(new, dict):
            for name in old:
                if name in new:
                    yield from compare(old[name], new[name], f"{location}.{name}")
                elif name != "...":
                    yield f"{location}.{name}", MISSING
        elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
            for index, pair in enumerate(zip(old, new)):
                yield from compare(*pair, f"{location}[{index}]")
        elif not matches(old, new, values):
            yield location, f"was {json.dumps(old)[:400]} and is {json.dumps(new)[:400]}"

    if expected[0] != actual[0]:
        return [("status", f"was {expected[0]} and is {actual[0]}: {json.dumps(actual[1])[:400]}")]
    return list(compare(expected[1], actual[1], "body"))


def matches(expected: Any, actual: Any, values: Values) -> bool:
    if isinstance(expected, str) and (placeholder := PLACEHOLDER.fullmatch(expected)):
        kind, name = placeholder.groups()
        if not re.fullmatch(SHAPES[kind], json.dumps(actual)):
            return False
        if name:
            values[name] = str(actual)
        return True
    if isinstance(expected, str):  # It may name a value that the same response has captured.
        return substitute(expected, values) == actual
    if type(expected) is float and type(actual) in (int, float):
        # The first recordings have rounded an integer of 23 digits.
        return math.isclose(expected, actual, rel_tol=1e-15)
    return type(expected) is type(actual) and expected == actual
