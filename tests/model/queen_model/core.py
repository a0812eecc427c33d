"""What all features share: the registry of step kinds, the run's context, and comparisons.

A step is a JSON object with an `id` and an `op`. It refers to values that the broker chooses
(lease ids, tokens, versions) through the id of the step that obtained them, so a script stays
valid when the shrinker removes steps.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import Callable

from .state import State

MILLISECOND = 1000
SECOND = 1000_000
EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
DETAIL_MAX = 6000  # characters; a payload can have a million
# Filled by --ignore, to look past a known fault. Only rules about a single field can be ignored.
IGNORED_RULES = set()


class Difference(Exception):
    """The node's response is not one that the model allows. `rule` names the check."""

    def __init__(self, rule, detail):
        super().__init__(f"{rule}: {detail}"[:DETAIL_MAX])
        self.rule = rule


class Skip(Exception):
    """Raised before a step sends anything: it refers to nothing, or has no specified result."""


@dataclass(frozen=True)
class StepKind:
    feature: str
    weight: float
    generate: Callable  # (random, context) -> the step's fields, or None if none applies
    run: Callable  # (context, step)


STEP_KINDS = {}


def step_kind(feature, weight, generate):
    """Registers the decorated function as the `op` of its name."""

    def register(run):
        STEP_KINDS[run.__name__] = StepKind(feature, weight, generate, run)
        return run

    return register


class Context:
    """One run: the model's state, the node, and the requests made so far."""

    def __init__(self, node, features):
        self.node = node
        self.features = features
        self.state = State(encrypts_all=node.setup.encryption)
        self.requests = []
        self.step_id = 0

    def call(self, method, path, body=None, status=200):
        """Returns the response's body. `status` is the expected one, or a tuple of several."""
        self.node.connection.send(method, "/api/v1" + path, body)
        actual, response = self.node.connection.receive()
        self.requests.append((method, path, body, actual, response))
        allowed = status if isinstance(status, tuple) else (status,)
        require(actual in allowed, "status", f"{method} {path}: {actual}, expected {status}")
        return response


def require(condition, rule, detail):
    if not condition and rule not in IGNORED_RULES:
        raise Difference(rule, detail)


def matches(expected, actual):
    """Equality, except that an object may have more members, and null stands for an absent one."""
    if isinstance(expected, Exactly):
        return expected.value == actual
    if isinstance(expected, dict):
        return isinstance(actual, dict) and all(
            matches(value, actual.get(name)) for name, value in expected.items()
        )
    if isinstance(expected, list):
        return (
            isinstance(actual, list)
            and len(expected) == len(actual)
            and all(map(matches, expected, actual))
        )
    return expected == actual


@dataclass
class Exactly:
    """An expected value, such as a payload, to which the broker may not add members."""

    value: object


def expect(rule, expected, actual):
    if not matches(expected, actual) and rule not in IGNORED_RULES:
        raise Difference(rule, f"expected {expected!r}, got {actual!r}")


def iso(time_us):
    if time_us is None:
        return None
    return (EPOCH + timedelta(microseconds=time_us)).isoformat(timespec="microseconds")[:-6] + "Z"


def microseconds(moment):
    return (moment - EPOCH) // timedelta(microseconds=1)


def parse_time(text):
    return microseconds(datetime.fromisoformat(text))


def sometimes(random, probability, **fields):
    return fields if random.random() < probability else {}


def recent(random, candidates, count=4):
    """One of the last few candidates, or None."""
    candidates = list(candidates)[-count:]
    return random.choice(candidates) if candidates else None
