"""Runs wire scripts (grammar: tests/support/script.hpp) as a client of the release would read
them: a response may have members that the script does not list."""

import json
import re
from dataclasses import dataclass, field

from broker import call

SHAPES = {
    "text": r"(?s).+",
    "digits": r"\d+",
    "uuid": r"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}",
    "time": r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z",
}


@dataclass
class Exchange:
    case: str
    line: int
    method: str
    path: str
    headers: str = ""
    body: str = ""
    status: int = 0
    expected_headers: dict = field(default_factory=dict)
    expected: str = ""


def expand(text):
    def replace(match):
        if match[1]:
            return bytes.fromhex(match[1]).decode(errors="surrogateescape")
        return match[3] * int(match[2])

    return re.sub(r"\\x(..)|repeat\((\d+),([^)]*)\)", replace, text)


def read_script(path):
    """Returns the broker's settings and the exchanges."""
    settings, exchanges, case = {}, [], ""
    text = path.read_bytes().decode(errors="surrogateescape")
    for number, line in enumerate(text.split("\n"), 1):
        current = exchanges[-1] if exchanges else None
        if not line or line.startswith("#"):
            continue
        if line.startswith("env "):
            name, _, settings[name] = line[4:].partition("=")
        elif line.startswith("== "):
            case = line[3:]
        elif line.startswith("> ") and current and not current.status:
            current.headers += expand(line[2:]) + "\r\n"
        elif line.startswith("> "):
            exchanges.append(Exchange(case, number, *expand(line[2:]).split(" ", 1)))
        elif line.startswith("< ") and not current.status:
            current.status = int(line[2:])
        elif line.startswith("< "):
            name, _, value = line[2:].partition(": ")
            current.expected_headers[name.lower()] = value
        elif current.status:
            current.expected += line + "\n"
        else:
            current.body += expand(line)
    return settings, exchanges


def with_values(text, values):
    return re.sub(r"\$([A-Za-z0-9]+)", lambda match: values.get(match[1], match[0]), text)


def is_of_kind(kind, value):
    if kind in SHAPES:
        return isinstance(value, str) and re.fullmatch(SHAPES[kind], value)
    return {"any": True, "int": type(value) is int}[kind]


def differences(expected, actual, values, at="body"):
    """Yields (location, description) for each difference, and stores captures in `values`."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        for name, value in expected.items():
            if name in actual:
                yield from differences(value, actual[name], values, f"{at}.{name}")
            elif name != "...":
                yield f"{at}.{name}", "is missing"
        return
    if isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for index, pair in enumerate(zip(expected, actual)):
            yield from differences(*pair, values, f"{at}[{index}]")
        return
    same = type(expected) is type(actual) and expected == actual
    if isinstance(expected, str):
        expected = with_values(expected, values)
        if match := re.fullmatch(r"<(any|int|text|digits|uuid|time)(?::(\w+))?>", expected):
            same = is_of_kind(match[1], actual)
            if match[2]:
                values[match[2]] = actual if isinstance(actual, str) else json.dumps(actual)
        elif expected.startswith("~"):
            same = isinstance(actual, str) and actual.startswith(expected[1:])
        else:
            same = expected == actual
    if not same:
        yield at, f"expected {expected!a}, got {actual!a}"[:600]


def send(broker, exchange, values):
    parts = exchange.path, exchange.body, exchange.headers
    return call(broker, exchange.method, *(with_values(part, values) for part in parts))


def check(exchange, response, values):
    """Yields (location, description) for each part of the response that is not as expected."""
    if response.status != exchange.status:
        yield "status", f"expected {exchange.status}, got {response.status}: {response.body[:300]}"
        return
    for name, value in exchange.expected_headers.items():
        if response.headers.get(name, "") != value:
            yield name, f"expected {value!a}, got {response.headers.get(name)!a}"
    if exchange.expected and response.body:
        expected = json.loads(with_values(exchange.expected, values))
        yield from differences(expected, json.loads(response.body), values)
    elif exchange.expected or response.body:
        yield "body", f"expected {exchange.expected!a}, got {response.body!a}"
