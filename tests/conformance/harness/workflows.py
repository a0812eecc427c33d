"""A workflow in a driver, and builders for the programs that README.md defines."""

import os

from .brokers import millis_between
from .proxy import Proxy
from .sdk import Step
from .waiting import DEADLINE_S, eventually, eventually_at_rest

HOUR_MS = 3600_000
DAY_MS = 24 * HOUR_MS
NOT_JSON = "<not JSON>"
TOO_LARGE = "x" * (2 << 20)


def run(name, function=None, **options):
    """`function(step)` runs in the scenario. Without one, the result is `name`."""
    return ["run", name, function, options]


def receive(*names, **options):
    return ["receive", list(names), options]


def seq(*programs):
    return ["seq", *programs]


def received(name, value=None):
    return {"name": name, "value": value}


def signal_message(name, value=None):
    return {"type": "signal", "name": name, "value": value}


def raising(error):
    def function(step):
        raise error

    return function


def stored_keys(broker, ns):
    rows = broker.api("resources/kv/list", {"namespace": ns, "limit": 1000})["rows"]
    return [row["key"] for row in rows]


def count_timers(broker, queue):
    return broker.api(f"timers/{queue}", mode="count")["count"]


class Hanging:
    """A function that waits until it is aborted."""

    def __init__(self):
        self.calls, self.reasons = [], []

    def __call__(self, step):
        self.calls.append(step.key)
        self.reasons.append(step.aborted())

    def wait_for_calls(self, count=1):
        eventually(lambda: len(self.calls) == count)

    def wait_for_reasons(self, count=1):
        eventually(lambda: len(self.reasons) == count)
        return self.reasons


class FunctionStep(Step):
    def __init__(self, call, id, key, seen, item=None):
        super().__init__(call, key)
        self.run_id, self.seen, self.item = id, seen, item


class Workflow:
    """Calls go through the SDK. `record` and what builds on it read `broker` directly."""

    def __init__(self, client, broker, name, program, **options):
        self.driver, self.broker = client.driver, broker
        self.name, self.queue = name, f"wf.{name}"
        self._worker = None
        self._permit_keys, self._permit_version = set(), 0
        program = self._with_callbacks(program)
        self.handle = client.create("workflow", workflowName=name, program=program, options=options)

    def _with_callbacks(self, part):
        if callable(part):
            return self.driver.callback(
                lambda call, **arguments: part(FunctionStep(call, **arguments)), has_value=True
            )
        return [self._with_callbacks(each) for each in part] if isinstance(part, list) else part

    def work(self, without_result_lease=False, **options):
        self._worker = self.driver.new_name()
        self.driver.send(
            "workflow.worker",
            name=self._worker,
            workflow=self.handle,
            options={"lease": "1h", **options},
            withoutResultLease=without_result_lease,
            withoutCache=bool(os.environ.get("QUEEN_NO_REPLAY_CACHE")),
        )
        self._running = self.driver.start("worker.run", worker=self._worker)
        return self

    def begin_stop(self, idle=False):
        if self._worker:
            self.driver.start("worker.stop", worker=self._worker, idle=idle)

    def stop(self):
        self.begin_stop(idle=bool(self.broker) and self.is_idle())
        self._running.wait()
        eventually(Proxy.has_relayed_disconnects)

    def begin(self, method, *args, **options):
        """Returns the future reply of a client call."""
        call = {"workflow": self.handle, "method": method, "args": args, "options": options}
        return self.driver.start("workflow.call", **call)

    def call(self, method, *args, **options):
        return self.begin(method, *args, **options).wait()

    def start(self, run_id="r", data=None):
        return self.call("start", run_id, data)["started"]

    def signal(self, name, value=None, run_id="r", **options):
        self.call("signal", run_id, name, value, **options)

    def result(self, run_id="r"):
        return self.call("result", run_id, timeout=f"{int(DEADLINE_S) - 5}s")

    def execute(self, run_id="r", data=None):
        assert self.start(run_id, data)
        return self.result(run_id)

    def push(self, *messages, run_id="r"):
        """As any HTTP client can."""
        self.broker.push(self.queue, messages, run_id)

    def _follow_permits(self):
        """Returns whether they have changed since the last call."""
        after = self._permit_version
        watch = {"ns": f"{self.queue}.tasks", "prefix": "", "after": after, "timeoutMs": 0}
        changes = self.broker.api("kv/watch", watch)
        if not changes["next"]:  # The broker is still building its index, or has never had a key.
            self.broker.kv("put", "harness", "version", value=1, forever=True)
        if changes.get("reset"):
            self._permit_keys.clear()
        for row in changes["rows"]:
            (self._permit_keys.add if "value" in row else self._permit_keys.discard)(row["key"])
        self._permit_version = changes["next"]
        return bool(changes["rows"] or changes.get("reset"))

    def is_idle(self):
        """No message waits, and no task has existed since before that was checked."""
        if not self._permit_version:
            self._follow_permits()
        was_clear = self._permit_version and not self._permit_keys
        if self.broker.waiting(self.queue, "workflow"):
            return False
        if self._follow_permits() and not self._permit_keys:
            return self.is_idle()
        return bool(was_clear) and not self._permit_keys

    def wait_for_tasks(self, count=1):
        eventually_at_rest(lambda: len(self.keys(".tasks")) == count)

    def settle_turns(self):
        """Unlike `settle`, it leaves tasks running."""
        eventually_at_rest(lambda: not self.broker.waiting(self.queue, "workflow"))

    def settle(self):
        try:
            eventually_at_rest(self.is_idle)
        except AssertionError as error:
            error.add_note(f"still pending: {self.broker.waiting(self.queue, 'workflow')}")
            raise

    def _timer_delays(self):
        """Of the scenario's workflow and its child. Other scenarios have left timers too."""
        parent, now = self.queue.removesuffix("-child"), self.broker.advance(0)["now"]
        for queue in parent, f"{parent}-child":
            for row in self.broker.api(f"timers/{queue}", limit=1000)["rows"]:
                yield millis_between(now, row["deliverAt"])

    def advance(self, millis, child=None):
        """Settles at each timer. One jump could fire a timer and also end its turn's lease.

        A `child` settles too, so that the clock does not use up its time to react.
        """

        def settle():
            for flow in [self, child, self] if child else [self]:
                flow.settle()

        settle()
        while millis > 0:
            self.broker.advance(distance := max(1, min([millis, *self._timer_delays()])))
            millis -= distance
            settle()

    def record(self, run_id="r"):
        """After the workers have handled every message."""
        self.settle()
        return self.broker.value(self.queue, run_id)

    def journal(self, run_id="r"):
        """All entries. Which of them are in the tail depends on the length of stack traces."""
        record = self.record(run_id)
        keys = [f"{record['uid']}/{number}" for number in range(record["pages"])]
        pages = [self.broker.value(f"{self.queue}.journal", key) for key in keys]
        return [entry for page in (*pages, record["tail"]) for entry in page]

    def state(self, run_id="r"):
        """The status and the error's code."""
        record = self.record(run_id)
        return record["status"], record["error"] and record["error"]["code"]

    def child_id(self, name, run_id="r"):
        return f"{self.record(run_id)['uid']}:call:{name}#1"

    def dead_letters(self):
        self.settle()
        return self.broker.dead_letters(self.queue)

    def timers(self):
        return count_timers(self.broker, self.queue)

    def keys(self, suffix):
        return stored_keys(self.broker, self.queue + suffix)
