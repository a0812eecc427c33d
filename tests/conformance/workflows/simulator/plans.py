"""What a seed draws: a program, and the events that happen to its run."""

import itertools
import random
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Any

Json = dict[str, Any]
MINUTE_MS, HOUR_MS, DAY_MS = 60_000, 3_600_000, 86_400_000
LEAVES = ["sleep", "serve", "serve", "map", "deadline"]
BRANCHES = "child child child guard guard settled all fan moved joined".split()
INCIDENTS = "cancel cancel terminate retry resume seek restore kill switch delete".split()
ROLES = [["parent"], ["parent"], ["child"], ["parent", "child"]]
# The events that become more likely if a plan has the feature.
RELATED_EVENTS = {
    "serve": ["signal", "request"],
    "moved": ["deploy"],
    "joined": ["switch"],
    "down": ["retry", "outage"],
    "child": ["cancel", "terminate", "outage"],
    "shielded": ["cancel"],
    "timed": ["delete", "delete"],
}


@dataclass(frozen=True)
class Plan:
    phases: list[Json]  # The run restarts between them.
    events: list[Json]
    start: str = "now"  # Or timed, schedule, or overlap: a schedule whose runs may overlap.
    large: bool = False  # Results are stored in chunks.
    keyed: bool = False  # Functions read step.key.
    down: list[str] = field(default_factory=list)  # The roles without workers at the start.

    def has_event(self, kind: str, **fields: object) -> bool:
        return any({"kind": kind, **fields}.items() <= each.items() for each in self.events)


def nodes_of(nodes: list[Json], in_children: bool = True) -> Iterator[Json]:
    for node in nodes:
        yield node
        if in_children or node["kind"] != "child":
            yield from nodes_of(node.get("body", []), in_children)


class _Generator:
    """Each seed enables few features, so that those meet each other often."""

    def __init__(self, seed: int) -> None:
        self._random, self._ids = random.Random(seed), itertools.count(1)
        self._pick = self._random.choice
        # A separate stream, so that the seeds which CI runs keep their plans.
        self._deadlines = random.Random(f"child {seed}")
        self._leaves = ["pay", *self._random.sample(LEAVES, 2)]
        self._branches = self._random.sample(BRANCHES, 2)
        self._providers = ["up", self._pick(["up", "down", "down", "down", "declines", "slow"])]
        if self._chance(0.05):
            self._providers.append("crashes")

    def _chance(self, probability: float) -> bool:
        return self._random.random() < probability

    def _node(self, kind: str, **fields: object) -> Json:
        return {"kind": kind, "id": next(self._ids), **fields}

    def _leaf(self, kind: str) -> Json:
        fields: Json = {}
        if kind != "sleep":
            fields |= {"provider": self._pick(self._providers)}
            fields |= {"attempts": self._pick([1, 2, 2, None])}
        if kind in ("sleep", "deadline", "serve"):
            fields["ms"] = self._pick([30_000, HOUR_MS, DAY_MS])
        if kind in ("serve", "map"):
            fields["count"] = self._pick([1, 2, 3])
        if kind == "serve":
            fields["style"] = self._pick(["plain", "plain", "timeout", "race", "helper"])
        if kind in ("pay", "sleep") and self._chance(0.2):
            fields["shielded"] = True
        return self._node(kind, **fields)

    def _fan(self) -> Json:
        """Some are wider than a turn's budget, or than the limit of open operations."""
        body = [self._node("pay", provider="up", attempts=1)]
        if self._chance(0.6):
            body.insert(0, self._node("sleep", ms=HOUR_MS))
        wide = 140
        if self._chance(0.5):
            body, wide = [self._node("child", body=body)], 60
        return self._node("fan", count=wide if self._chance(0.15) else 3, body=body)

    def _sequence(self, depth: int) -> list[Json]:
        return [self._tree(depth) for _ in range(self._pick([1, 2]))]

    def _tree(self, depth: int) -> Json:
        if depth == 0 or self._chance(0.5):
            return self._leaf(self._pick(self._leaves))
        kind = self._pick(self._branches)
        if kind == "fan":
            return self._fan()
        if kind == "joined":
            return self._node(kind, body=[self._leaf("pay"), self._leaf("pay")])
        body = self._sequence(depth - 1)
        if kind == "guard":
            undo = self._leaf("pay")
            if self._chance(0.4):
                undo = self._node("child", body=[*self._sequence(0), undo])
            body = [self._node("seq", body=body), {**undo, "shielded": True}]
            return self._node(kind, rethrows=self._chance(0.5), body=body)
        if kind in ("settled", "all"):
            body = [self._node("seq", body=each) for each in (body, self._sequence(depth - 1))]
        fields: Json = {"shielded": True} if kind == "child" and self._chance(0.2) else {}
        if kind == "child" and self._deadlines.random() < 0.3:
            fields["ms"] = self._deadlines.choice([30_000, HOUR_MS, DAY_MS])
        return self._node(kind, body=body, **fields)

    def _events(self, kinds: list[str], count: int) -> list[Json]:
        events: list[Json] = []
        for kind in self._random.choices(kinds, k=count):
            if kind in ("outage", "restore"):
                others = [each for each in kinds if each not in (kind, "restore")]
                inner = self._events(others, self._pick([1, 2]))
                if kind == "restore":
                    events += [{"kind": "backup"}, *inner, {"kind": kind}]
                else:
                    inner += self._events(["wait"], 1)
                    events += [{"kind": "down", "roles": self._pick(ROLES)}, *inner, {"kind": "up"}]
            elif kind == "wait":
                events.append(
                    {"kind": kind, "ms": self._pick([MINUTE_MS, 2 * HOUR_MS, 4 * DAY_MS])}
                )
            elif kind in ("signal", "request"):
                events.append({"kind": kind, "target": self._random.randrange(6)})
            elif kind == "switch":
                sdk = self._pick(["current", "other", "current", "python"])
                events.append({"kind": kind, "sdk": sdk})
            else:
                events.append({"kind": kind})
        return events

    def _long_outage(self, kinds: list[str]) -> list[Json]:
        """After a seek, it outlasts the records of ended runs, and often the marks of messages."""
        others = [each for each in kinds if each not in ("outage", "restore")]
        events: list[Json] = [{"kind": "down", "roles": self._pick(ROLES)}, {"kind": "seek"}]
        events += self._events(others, self._pick([0, 1, 2]))
        return [*events, {"kind": "wait", "ms": self._pick([8, 15, 15]) * DAY_MS}, {"kind": "up"}]

    def plan(self) -> Plan:
        phases = [self._node("seq", body=[self._tree(2), *self._sequence(1)])]
        if self._chance(0.2):
            phases.append(self._node("seq", body=self._sequence(1)))
        start = self._pick(["now"] * 8 + ["timed", self._pick(["schedule", "overlap"])])
        features = {start}
        for node in nodes_of(phases):
            features |= {node["kind"], node.get("provider", ""), *node}
        kinds = ["wait", "outage", *self._random.sample(INCIDENTS, 2)]
        for feature, related in RELATED_EVENTS.items():
            kinds += related if feature in features and self._chance(0.7) else []
        plan = Plan(
            phases,
            self._events(kinds, self._random.randint(2, 4)),
            start,
            large="fan" not in features and self._chance(0.4),
            keyed=self._chance(0.6),
            down=self._pick(ROLES) if self._chance(0.15) else [],
        )
        while self._chance(0.05):
            plan.events.extend(self._long_outage(kinds))
        if "child" in features and self._chance(0.1):  # A start outlasts the marks of messages.
            outage: list[Json] = [{"kind": "wait", "ms": 15 * DAY_MS}, {"kind": "up"}]
            return replace(plan, down=["child"], events=[*outage, *plan.events])
        if self._chance(0.1):  # A repeated start waits until an ended run has expired.
            plan.events.extend([{"kind": "down", "roles": ["parent"]}, {"kind": "repeat"}])
            plan.events.extend([{"kind": "wait", "ms": 8 * DAY_MS}, {"kind": "up"}])
        return plan


def draw_plan(seed: int) -> Plan:
    return _Generator(seed).plan()


def _simpler_nodes(nodes: list[Json], may_remove: bool = True) -> Iterator[list[Json]]:
    for index, node in enumerate(nodes):
        variants: list[list[Json]] = []
        if may_remove:
            variants += [[], node["body"]] if "body" in node else [[]]
        for body in _simpler_nodes(node.get("body", []), node["kind"] != "guard"):
            variants.append([{**node, "body": body}])
        for name, simplest in ("provider", "up"), ("count", 1), ("style", "plain"):
            if node.get(name, simplest) != simplest:
                variants.append([{**node, name: simplest}])
        for variant in variants:
            yield nodes[:index] + variant + nodes[index + 1 :]


def simpler_plans(plan: Plan) -> Iterator[Plan]:
    """Each lacks one part of the plan."""
    for index in reversed(range(len(plan.events))):
        yield replace(plan, events=plan.events[:index] + plan.events[index + 1 :])
    plainer = [replace(plan, start="now"), replace(plan, large=False), replace(plan, keyed=False)]
    plainer += [replace(plan, down=[]), *(replace(plan, phases=[each]) for each in plan.phases)]
    yield from (each for each in plainer if each != plan)
    for phases in _simpler_nodes(plan.phases, may_remove=False):
        yield replace(plan, phases=phases)
