"""Carries out a plan, and checks the ledger whenever the workers are at rest."""

import contextlib
import copy
import hashlib
import itertools
import json
import traceback
from collections.abc import Callable, Iterable, Iterator

from harness.driver import Reply, SdkError
from harness.waiting import eventually

from .deployment import Deployment
from .lab import Lab
from .ledger import OPEN, Ledger, Violation
from .plans import DAY_MS, HOUR_MS, MINUTE_MS, Json, Plan, nodes_of, simpler_plans

FINAL_ROUNDS = 60
MARK_MS = (
    14 * DAY_MS
)  # The engines may be unable to tell whether they have handled an older message.
PADDING = " " * 40_000  # The applications append it to a large result.


class RuleBroken(Exception):
    def __init__(self, rule: str, description: str) -> None:
        super().__init__(f"{rule}: {description}")
        self.rule = rule


class Simulation:
    """Each kind of event is a method `_on_<kind>`. An event that does not apply does nothing."""

    def __init__(self, lab: Lab, plan: Plan, trace: Callable[[object], None]) -> None:
        self._lab, self._plan, self._trace = lab, plan, trace
        self._ledger = Ledger()
        self._backup: tuple[Ledger, set[str]] | None = None
        self._requests: dict[str, tuple[str, Reply]] = {}
        self._rewound: set[str] = set()  # The runs that had messages at the time of a seek.
        self._repeated: set[str] = set()  # The runs whose start was staged again.
        self._numbers = itertools.count(1)
        self._happened: set[str] = set()  # Kinds of events, SDKs, and "consent".
        self._deployment = Deployment(lab, plan, self._observe)
        self._began_ms = self._deployment.now_ms
        self._is_scheduled = plan.start in ("schedule", "overlap")

    def run(self) -> None:
        try:
            self._start()
            for event in self._plan.events:
                self._apply(**event)
            self._finish()
        finally:
            self._trace(self._ledger.records)
            if self._requests:
                self._deployment.caller.kill()
            self._deployment.close()

    def _apply(self, kind: str, **fields: object) -> None:
        self._trace(f"== {kind} {fields}")
        getattr(self, f"_on_{kind}")(**fields)
        self._happened.add(kind)
        self._rest()

    def _observe(self, line: Json) -> None:
        if line["event"] == "log" and self._deployment.name not in line["text"]:
            return  # It is from the workers of an earlier simulation.
        self._trace(line)
        if line["event"] == "run" and self._plan.start == "timed":
            if (early_ms := self._began_ms + HOUR_MS - line["at"]) >= 1000:
                self._require([("due-time", f"{line['run']} began {early_ms} ms before its time")])
        self._require(self._ledger.observe(line, self._deployment.now_ms))

    def _require(self, violations: Iterable[Violation]) -> None:
        for rule, description in violations:
            if rule != "key" or "consent" not in self._happened:
                raise RuleBroken(rule, description)

    def _begin(self, method: str, run: str, *args: object, **options: object) -> Reply:
        role = "child" if ":call:" in run else "parent"
        call = {"role": role, "method": method, "args": [run, *args], "options": options}
        return self._deployment.caller.start("call", **call)

    def _call(self, method: str, run: str, *args: object, **options: object) -> object:
        return self._begin(method, run, *args, **options).wait()

    def _runs(self, *statuses: str) -> list[str]:
        return [run for run in self._ledger.records if self._ledger.status(run) in statuses]

    def _roots(self, *statuses: str) -> list[str]:
        return [run for run in self._runs(*statuses) if ":call:" not in run]

    def _start(self) -> None:
        data, start = {"path": None, "phases": self._plan.phases}, self._plan.start
        self._on_down(self._plan.down)
        if self._is_scheduled:
            self._call("schedule", "daily", data, every="1d", overlap=start == "overlap")
            self._on_wait(DAY_MS)
        else:
            options = {"at": self._began_ms + HOUR_MS} if start == "timed" else {}
            self._call("start", "root", data, **options)
        self._rest()

    def _finish(self) -> None:
        """Ends every fault and does what the manual tells an operator. Then all runs must end."""
        if self._deployment.down:
            self._apply("up")
        if self._runs(*OPEN):
            self._apply("wait", ms=2 * HOUR_MS)
        if self._is_scheduled:
            self._call("unschedule", "daily")
            self._is_scheduled = False
        if self._runs(*OPEN, "failed"):
            self._apply("retry")
        for _ in range(FINAL_ROUNDS):
            if not self._runs(*OPEN):
                break
            if self._runs("blocked"):
                self._apply("unblock")
            if "delete" in self._happened:
                self._apply("resume")
            for _ in self._receivers():
                self._apply("signal", target=0)
            if self._runs(*OPEN):
                self._apply("wait", ms=2 * DAY_MS)
        self._require(("finish", f"{run} is still open") for run in self._runs(*OPEN))
        self._check_effects()

    # Checks

    def _rest(self) -> None:
        deployment, ledger = self._deployment, self._ledger
        deployment.settle()
        while self._resolve_unknown_outcomes():
            deployment.settle()
        before = {run: ledger.status(run) for run in ledger.records}
        ledger.records = {row["key"]: row["value"] for row in deployment.rows()}
        ledger.begun |= ledger.records.keys() - self._runs("unstarted", "queued")
        ledger.forget_rolled_back(self._is_journaled)
        for run in ledger.records:
            if ledger.status(run) != before.get(run):
                self._trace(f"{run} is {ledger.status(run)}")
                self._require(self._check_status(run))
        self._require(ledger.check_mixups("python" in self._happened))
        self._require(self._check_replies())
        if "parent" not in deployment.down:
            ledger.cancellations = dict.fromkeys(ledger.cancellations, True)
        if deployment.down:
            return
        if "delete" not in self._happened:
            self._require(ledger.neglected_work())
        if stalls := [*ledger.stalls(deployment.now_ms), *self._missed_starts()]:
            alerts = self._lab.broker.api("needs")["needs"]
            # An alert about failed runs does not explain an open one.
            alerts = [each for each in alerts if each["rule"] != "workflow-failed"]
            if deployment.name not in json.dumps(alerts):
                self._require(stalls)

    def _is_journaled(self, run: str, payment: str) -> bool:
        record, rows = self._ledger.records[run], self._deployment.rows(".journal")
        pages = [row["value"] for row in rows if row["key"].startswith(f"{record['uid']}/")]
        ref = hashlib.sha256(json.dumps(payment + PADDING).encode()).hexdigest()[:32]
        return any(
            entry.get("value") == payment or entry.get("stored", {}).get("ref") == ref
            for entry in itertools.chain(*pages, record["tail"])
            if "op" in entry
        )

    def _check_status(self, run: str) -> Iterator[Violation]:
        status, error = self._ledger.status(run), self._ledger.records[run]["error"]
        if status == "failed":
            self._ledger.stopped.setdefault(run, "failed")
        if status in ("failed", "blocked") and error["code"] not in self._expected_errors():
            rule = "consent" if error["code"] == "ambiguous_key" else "error"
            yield rule, f"{run} is {status} with {error}"
        if run in self._roots("completed"):
            try:
                result = self._call("result", run)
            except SdkError as failure:
                result = failure
            if result != run:
                yield "result", f"{run} has completed, and its result is {result!r}"

    def _expected_errors(self) -> set[str]:
        codes = {"step_failed"}
        if "restore" in self._happened and self._plan.keyed:
            codes.add("ambiguous_key")
        if self._happened & {"deploy", "python"}:
            codes.add("mismatch")
        return codes

    def _check_replies(self) -> Iterator[Violation]:
        for value, (run, reply) in list(self._requests.items()):
            is_due = self._ledger.status(run) not in OPEN and not self._deployment.down
            if not (reply.done() or is_due):
                continue
            try:
                if reply.wait() != value or value not in self._ledger.results:
                    yield "reply", f"{value} got the reply {reply.result()} without its payment"
            except TimeoutError:
                yield "reply", f"{run} has ended, and {value} still waits"
            except SdkError as error:
                self._trace(f"{value} got {error.code}")
                self._ledger.unreceived.pop(value, None)
                if error.code == "RunEnded":
                    self._ledger.refused.add(value)
                elif error.code not in ("RunFailed", "RequestUnanswered"):
                    yield "reply", f"{value} got {error.code}: {error}"
            del self._requests[value]
        # A restore has taken these requests' callers, so nobody reports that the end refuses them.
        for value, (run, _) in list(self._ledger.unreceived.items()):
            is_orphan = value.startswith("request") and value not in self._requests
            if is_orphan and self._ledger.status(run) == "failed":
                del self._ledger.unreceived[value]

    def _missed_starts(self) -> Iterator[Violation]:
        elapsed_ms = self._deployment.now_ms - self._began_ms
        if self._plan.start == "timed" and self._roots("queued") and elapsed_ms >= 2 * HOUR_MS:
            yield "alert-start", "the timed start is overdue"
        if self._is_scheduled:
            starts = [each["startedAt"] or 0 for each in self._ledger.records.values()]
            if self._deployment.now_ms - max([self._began_ms, *starts]) > 3 * DAY_MS:
                if self._roots(*OPEN) or "delete" in self._happened:
                    yield "alert-schedule", "the daily schedule has started nothing for three days"

    def _check_effects(self) -> None:
        effects = self._lab.broker.payloads(self._deployment.settings["effects"])
        self._require(self._ledger.check_effects(effects))

    # What callers do

    def _receivers(self) -> list[tuple[str, int]]:
        waiting = (each for _, each in self._ledger.open_operations() if each.kind == "receive")
        return [(each.run, each.node) for each in waiting]

    def _send(self, method: str, target: int, **options: object) -> tuple[str, str, Reply] | None:
        """To code that waits for it, or else ahead of time."""
        nodes = [each["id"] for each in nodes_of(self._plan.phases, False) if "style" in each]
        receivers = self._receivers() or list(itertools.product(self._roots(*OPEN), nodes))
        if not receivers:
            return None
        run, node = receivers[target % len(receivers)]
        value = f"{method}{next(self._numbers)}"
        self._ledger.unreceived[value] = run, node
        return value, run, self._begin(method, run, f"signal-{node}", value, key=value, **options)

    def _on_signal(self, target: int) -> None:
        if sent := self._send("signal", target):
            sent[2].wait()

    def _on_request(self, target: int) -> None:
        if sent := self._send("request", target, timeout="1h"):
            value, run, reply = sent
            self._requests[value] = run, reply
            queue = self._deployment.queues["child" if ":call:" in run else "parent"]
            listing = {"queue": queue, "partition": run, "limit": 1000}
            eventually(
                lambda: reply.done() or value in str(self._lab.broker.api("messages", **listing))
            )

    def _on_repeat(self) -> None:
        """Stages the start of a retained run again, which must have no effect."""
        start = {"type": "start", "input": {"path": None, "phases": self._plan.phases}}
        for run in self._roots(*OPEN, "completed", "failed", "cancelled"):
            self._lab.broker.push(self._deployment.queues["parent"], [start], run)
            self._repeated.add(run)

    def _on_cancel(self) -> None:
        ledger = self._ledger
        for run in self._roots(*OPEN, "failed")[:1]:
            self._call("cancel", run)
            outcomes = (each.outcome for each in ledger.operations.values() if each.run == run)
            if "Cancelled" in outcomes or run in ledger.cancellations:
                continue  # A second cancellation has no effect, also on a failed compensation.
            if ledger.status(run) == "failed":
                ledger.stopped[run] = "no-retry"
            else:
                ledger.cancellations[run] = False

    def _on_terminate(self) -> None:
        for run in self._roots(*OPEN, "failed")[:1]:
            self._call("terminate", run)
            self._deployment.update()
            self._ledger.stopped[run] = "terminate"

    # What operators do

    def _on_retry(self) -> None:
        self._deployment.update(repaired=True)
        for run in self._roots("failed"):
            try:
                self._call("retry", run)
            except SdkError as error:
                if error.code != "RetryRefused":
                    raise
                continue
            self._ledger.retried.add(run)
            self._ledger.records[run]["status"] = "queued"
            if self._ledger.stopped[run] == "failed":
                del self._ledger.stopped[run]

    def _on_resume(self) -> None:
        for run in self._runs(*OPEN):
            self._call("resume", run)

    def _on_unblock(self) -> None:
        for run in self._runs("blocked"):
            if self._ledger.records[run]["error"]["code"] == "ambiguous_key":
                self._happened.add("consent")
                self._call("signal", run, "queen:accept-keys", None)
            else:
                self._call("terminate", run)

    def _resolve_unknown_outcomes(self) -> bool:
        """Replays the old messages of runs that never began. Returns false if there are none."""
        broker, ledger, has_replayed = self._lab.broker, self._ledger, False
        if self._deployment.now_ms - self._began_ms < MARK_MS and not self._repeated:
            return False
        for queue in self._deployment.queues.values():
            for letter in broker.dead_letters(queue):
                run, is_unknown = letter["partition"], "unknown outcome" in letter["errorMessage"]
                if run in self._repeated and "whether its record" in letter["errorMessage"]:
                    # The operator knows that nobody has deleted the record.
                    path = f"messages/{letter['partitionId']}/{letter['transactionId']}"
                    broker.api(path, method="DELETE")
                    continue
                if is_unknown and run not in self._rewound:
                    self._require([("age", f"a message of {run} is a dead letter without a seek")])
                if is_unknown and run not in ledger.begun:
                    self._trace(f"== replay {run} {letter['data']['type']}")
                    broker.api(f"dlq/{letter['id']}/replay", {})
                    has_replayed = True
        return has_replayed

    def _on_seek(self) -> None:
        self._rewound |= self._deployment.seek_to_start()

    def _on_delete(self) -> None:
        """Only the timers are lost: the workers first handle every message."""
        self._apply("up")
        self._release()
        self._deployment.stop()
        queue = self._deployment.queues["parent"]
        self._lab.broker.api(f"resources/queues/{queue}", method="DELETE")
        self._deployment.start()

    def _on_backup(self) -> None:
        self._lab.back_up()
        self._backup = copy.deepcopy((self._ledger, self._deployment.down))

    def _on_restore(self) -> None:
        if not self._backup:
            return
        self._check_effects()
        if self._requests:
            self._deployment.caller.kill()
        self._deployment.kill_workers()
        self._lab.restore()
        keys = self._ledger.keys
        self._ledger, self._deployment.down = copy.deepcopy(self._backup)
        self._ledger.keys, self._requests = keys, {}
        self._ledger.is_restored = True
        self._ledger.mixups.clear()
        self._deployment.reconnect()

    # What happens to the workers

    def _release(self) -> None:
        """Lets slow functions return. A jump of the clock would make their worker look dead."""
        if self._deployment.update():
            self._deployment.update(released=True)
            self._rest()

    def _on_wait(self, ms: int) -> None:
        if ms > MINUTE_MS:
            self._release()
        # A reply and an ended run's record expire, and the caller polls them in real time.
        for value, (run, reply) in self._requests.items():
            if value in self._ledger.results or self._ledger.status(run) not in OPEN:
                with contextlib.suppress(SdkError):
                    reply.wait()
        with self._deployment.paused():
            self._deployment.advance(ms)

    def _on_down(self, roles: list[str]) -> None:
        self._deployment.set_down(set(roles))

    def _on_up(self) -> None:
        self._deployment.set_down(set())

    def _on_kill(self) -> None:
        self._deployment.kill()

    def _on_switch(self, sdk: str, version: int = 0) -> None:
        if sdk not in self._lab.sdks:
            return
        self._release()
        deployment = self._deployment
        deployment.stop()
        self._ledger.mixups.clear()  # The next workers report their own replays.
        deployment.sdk = sdk
        deployment.settings["version"] = version or deployment.settings["version"]
        self._happened.add(sdk)
        deployment.start()

    def _on_deploy(self) -> None:
        self._on_switch(self._deployment.sdk, version=2)


def simulate(
    lab: Lab, plan: Plan, trace: Callable[[object], None] = lambda _: None
) -> RuleBroken | None:
    try:
        Simulation(lab, plan, trace).run()
    except RuleBroken as broken:
        return broken
    except (AssertionError, SdkError, TimeoutError) as error:
        trace(traceback.format_exc())
        lab.kill_applications()
        return RuleBroken("response", repr(error))
    return None


def shrink(plan: Plan, still_fails: Callable[[Plan], bool]) -> Plan:
    """Returns a failing plan from which no single part can be removed."""
    position, has_shrunk = 0, False
    while True:
        candidate = next(itertools.islice(simpler_plans(plan), position, None), None)
        if candidate is None:
            return shrink(plan, still_fails) if has_shrunk else plan
        if still_fails(candidate):
            plan, has_shrunk = candidate, True
        else:
            position += 1
