"""What the application and its callers have observed, and the rules that this must satisfy.

The ledger does no I/O. Of a run's record it reads only the status, the error and `cancelling`.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import datetime

from .plans import HOUR_MS, Json

OPEN = "queued", "running", "blocked"
CHILD_MARGIN_MS = 2000  # A child cancels itself a second after its deadline.
Violation = tuple[str, str]  # The rule in README.md, and what happened.


@dataclass
class Operation:
    kind: str
    run: str
    node: int
    at: int
    ms: int
    shielded: bool
    outcome: str = ""
    calls: int = 0
    failures: list[int] = field(default_factory=list)  # Times, since the last success or retry.
    # After a restore: the operation that had thrown `Cancelled` in each replay that opened this.
    compensates: str = ""


@dataclass
class Ledger:
    """One history of the broker. A restore returns to a copy, except for `keys`."""

    records: dict[str, Json] = field(default_factory=dict)  # By run id, as of the last rest.
    paths: dict[str, str] = field(default_factory=dict)  # By run id.
    begun: set[str] = field(default_factory=set)  # Runs that have left `queued`, even expired ones.
    operations: dict[str, Operation] = field(default_factory=dict)
    keys: dict[str, str] = field(default_factory=dict)  # The payment that each step.key has made.
    results: set[str] = field(default_factory=set)  # Those that the code has received.
    # By run, the results since the last rest that no function has followed.
    latest_results: dict[str, set[str]] = field(default_factory=dict)
    just_cancelled: set[str] = field(default_factory=set)  # Runs, since the last rest.
    unreceived: dict[str, tuple[str, int]] = field(default_factory=dict)  # A signal's run and node.
    refused: set[str] = field(default_factory=set)  # Requests whose callers got RunEnded.
    stopped: dict[str, str] = field(default_factory=dict)  # Why a run may start no function.
    # Cancellations that the code has not received, and whether a worker has had time for each.
    cancellations: dict[str, bool] = field(default_factory=dict)
    # By run, a wrong result in a replay. The engine must block the run before anything follows.
    mixups: dict[str, str] = field(default_factory=dict)
    undone: set[str] = field(default_factory=set)  # The work whose compensation has begun.
    retried: set[str] = field(default_factory=set)
    logs: list[str] = field(default_factory=list)
    is_restored: bool = False

    def status(self, run: str) -> str:
        return str(self.records.get(run, {}).get("status", "absent"))

    def open_operations(self) -> Iterator[tuple[str, Operation]]:
        for op, each in sorted(self.operations.items()):
            if not each.outcome and self.status(each.run) == "running" and self._is_real(each):
                yield op, each

    def _is_real(self, operation: Operation) -> bool:
        """False if only a simulated cancellation has opened it, as a worker's after a restore."""
        cause = self.operations.get(operation.compensates)
        return not cause or cause.outcome == "Cancelled" or operation.calls > 0

    def observe(self, line: Json, now_ms: int) -> Iterator[Violation]:
        match line["event"]:
            case "run":
                if line["run"] not in self.paths and self._is_late(line["path"], now_ms):
                    yield "deadline", f"the child {line['path']} began after its deadline"
                yield from self._on_run(line["run"], line["path"], line["at"])
            case "open":
                self._on_open(line)
            case "call":
                yield from self._on_call(line, now_ms)
            case "end":
                yield from self._on_end(line["op"], line["outcome"])
            case "result":
                if line["value"] not in self.results and line["run"] not in self.just_cancelled:
                    self.latest_results.setdefault(line["run"], set()).add(line["value"])
                self.results.add(line["value"])
                if line["value"] != line["expected"]:
                    self.mixups[line["run"]] = f"{line['expected']} got {line['value']}'s result"
            case "undo":
                self.undone.add(line["work"])
                if line["isSkipped"]:
                    yield "compensation", f"the error of {line['work']} has passed its compensation"
            case "signal":
                self.unreceived.pop(line["value"], None)
            case "log":
                # These warnings name operations, but report no missed signal.
                unrelated = "the cancellation keeps", "will run although"
                if not any(phrase in line["text"] for phrase in unrelated):
                    self.logs.append(line["text"])

    def _on_run(self, run: str, path: str, at_ms: int) -> Iterator[Violation]:
        if run not in self.paths and run == path and "@" in run:
            due_ms = datetime.fromisoformat(run.partition("@")[2]).timestamp() * 1000
            if abs(at_ms - due_ms) >= 1000:
                yield "due-time", f"{run} began at a time {at_ms - due_ms:.0f} ms from its own"
        self.paths[run] = path

    def _on_open(self, line: Json) -> None:
        fields = (line[name] for name in ("kind", "run", "node", "at", "ms", "shielded"))
        opened = Operation(*fields, compensates=line["cancelled"] if self.is_restored else "")
        operation = self.operations.setdefault(line["op"], opened)
        operation.at = opened.at
        operation.compensates = operation.compensates and opened.compensates

    def _on_call(self, line: Json, now_ms: int) -> Iterator[Violation]:
        op, payment, key = line["op"], line["payment"], line["key"]
        operation = self.operations[op]
        operation.calls += 1
        if operation.run not in self.just_cancelled:  # A compensation can follow a rollback.
            self.latest_results.pop(operation.run, None)
        operation.failures = [*operation.failures, now_ms] if line["fails"] else []
        if operation.run in self.mixups:
            yield "own-result", self.mixups[operation.run]
        if key and self.keys.setdefault(key, payment) != payment:
            yield "key", f"{payment} got the key of {self.keys[key]}"
        for run, rule in self.stopped.items():
            path = self.paths.get(run, run)
            is_exempt = rule != "terminate" and self._is_in_abandoned_child(op, path)
            if op.startswith(f"{path}/") and not is_exempt:
                yield rule, f"{op} started after the stop of {run}"
        if self.cancellations.get(operation.run) and not operation.shielded:
            yield "cancel", f"{op} started, and the code has not received its cancellation"
        if payment in self.refused:
            yield "refusal", f"{payment} was paid after its caller got RunEnded"
        is_undone = any(op.startswith(f"{work}/") for work in self.undone)
        if is_undone and operation.outcome == "StepFailed":
            yield "compensation", f"{op} had failed, and started again during its compensation"
        # A retry gives the function a new deadline.
        if operation.kind == "deadline" and operation.run not in self.retried:
            if (late_ms := now_ms - operation.at - operation.ms) > 0:
                yield "deadline", f"{op} started {late_ms} ms after its deadline"
        if not operation.shielded and self._is_late(self.paths.get(operation.run, ""), now_ms):
            outcomes = (x.outcome for x in self.operations.values() if x.run == operation.run)
            if "Cancelled" not in outcomes:
                yield "deadline", f"{op} started after the deadline of its run"

    def _is_late(self, path: str, now_ms: int) -> bool:
        """Whether it is that of a child whose deadline has passed, and no log has lifted it."""
        call = self.operations.get(path)
        if not (call and call.ms and now_ms > call.at + call.ms + CHILD_MARGIN_MS):
            return False
        return not self._has_logged(call.run, "no longer has a deadline")

    def _has_logged(self, run: str, *phrases: str) -> bool:
        return any(all(x in text for x in (f'run "{run}"', *phrases)) for text in self.logs)

    def _is_in_abandoned_child(self, op: str, stopped_path: str) -> bool:
        """Whether the stopped run, or a descendant, has given up a child that contains `op`."""
        ancestors = (path for path in self.operations if op.startswith(f"{path}/"))
        return any(self._is_abandoned(x) for x in ancestors if x.startswith(f"{stopped_path}/"))

    def _is_abandoned(self, path: str) -> bool:
        """A child that has lost a race, or outlasted `grace`, may still compensate."""
        call = self.operations[path]
        if call.kind != "child":
            return False
        if call.outcome == "Cancelled":
            # The application names a call after its path, or gives all calls one name.
            # In the second case, a warning does not tell the run's cancelled children apart.
            phrase, names = "the cancellation no longer waits for", (path[-60:], "child")
            return any(self._has_logged(call.run, phrase, f":{name}#") for name in names)
        return bool(call.ms) and call.outcome == "ok" and path not in self.results

    def _on_end(self, op: str, outcome: str) -> Iterator[Violation]:
        operation = self.operations[op]
        is_new, operation.outcome = operation.outcome != outcome, outcome
        if is_new and outcome == "ok" and operation.kind == "sleep":
            yield from self._check_order(op, operation)
        if outcome != "Cancelled":
            return
        self.cancellations.pop(operation.run, None)
        if is_new:
            self.just_cancelled.add(operation.run)
        if operation.shielded:
            yield "shield", f"the {operation.kind} {op} was cancelled despite cancellable: false"
        children = (run for run, path in self.paths.items() if path == op)
        if is_new and any(self.status(run) == "completed" for run in children):
            yield "success", f"the child {op} had completed, and its parent got Cancelled"

    def _check_order(self, op: str, ended: Operation) -> Iterator[Violation]:
        if ended.run in self.retried or not self.is_awaited(op):  # A retry extends sleeps.
            return
        for other, each in self.open_operations():
            is_earlier = each.kind == "sleep" and each.at + each.ms < ended.at + ended.ms
            if is_earlier and each.run == ended.run:
                yield "order", f"the sleep {op} ended before {other}, which was due earlier"

    def forget_rolled_back(self, is_journaled: Callable[[str, str], bool]) -> None:
        """The code gets a result before its turn commits, and a stop can prevent that."""
        for run, payments in self.latest_results.items():
            is_draining = "cancelling" in self.records.get(run, {})
            if self.status(run) == "cancelled" or is_draining or run in self.just_cancelled:
                self.results -= {each for each in payments if not is_journaled(run, each)}
        self.latest_results.clear()
        self.just_cancelled.clear()

    def check_mixups(self, is_new_python: bool) -> Iterator[Violation]:
        """Only a replay can reveal that another Python orders tasks differently."""
        for run, description in self.mixups.items():
            error = self.records[run]["error"] or {}
            if not (is_new_python and error.get("code") in ("mismatch", "terminated")):
                yield "own-result", description

    def check_effects(self, effects: list[str]) -> Iterator[Violation]:
        """`effects` has the payments whose functions have committed."""
        for payment, count in Counter(effects).items():
            if count > 1:
                yield "once", f"{payment} committed {count} times"
            operation = self.operations.get(payment)
            if operation and operation.kind == "pay" and operation.outcome == "Cancelled":
                yield "success", f"{payment} committed, and the code got Cancelled"
        for payment in self.results - {*effects, *self.paths.values()}:
            yield "effect", f"the code got the result of {payment}, whose effects are missing"

    def stalls(self, now_ms: int) -> Iterator[Violation]:
        """The runs without progress while all workers are at rest. Each needs an alert."""
        for run in self.records:
            if self.status(run) == "blocked":
                yield "alert-blocked", f"{run} is blocked"
        for op, each in self.open_operations():
            if not self.is_awaited(op):
                continue
            if each.failures and each.failures[-1] - each.failures[0] >= HOUR_MS:
                yield "alert-attempts", f"{op} has failed for over an hour"
            if each.kind == "sleep" and now_ms - each.at - each.ms >= HOUR_MS:
                yield "alert-timer", f"the sleep {op} is overdue"

    def is_awaited(self, op: str) -> bool:
        """False once an error or a cancellation may be ending the run, or has restarted it."""
        run = self.operations[op].run
        outcomes = {each.outcome for each in self.operations.values() if each.run == run}
        return outcomes <= {"", "ok"} and op.partition("/")[0] not in self.cancellations

    def neglected_work(self) -> Iterator[Violation]:
        """What workers must have done before they rest."""
        for op, each in self.open_operations():
            if each.kind in ("pay", "map") and not each.calls and self.is_awaited(op):
                yield "ready", f"the function {op} is ready and has not started"
            if (each.run, each.node) in self.unreceived.values() and each.kind == "receive":
                name = f"signal-{each.node}"
                if self.is_awaited(op) and not any(name in text for text in self.logs):
                    yield "signal", f"{op} waits for {name}, which was sent, and no log names it"
