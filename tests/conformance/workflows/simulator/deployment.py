"""The workers and queues of one simulation, and when they are at rest."""

import contextlib
from collections.abc import Callable, Iterable, Iterator

from harness.brokers import millis_between
from harness.driver import Driver, DriverExited
from harness.waiting import eventually, eventually_at_rest

from .lab import Lab
from .plans import HOUR_MS, Json, Plan, nodes_of

CRASH_STATUS = 9
LEASE_MS = HOUR_MS
EXPIRY_BACKOFF_MAX_MS = 8000  # After the fourth expiry. The fifth makes a dead letter.


class Deployment:
    """An outage pauses a consumer group, which is cheaper than a stop and leaves no pop behind."""

    def __init__(self, lab: Lab, plan: Plan, on_event: Callable[[Json], None]) -> None:
        self.name = lab.begin_simulation()
        self._lab, self._broker, self._on_event = lab, lab.broker, on_event
        workflows = {"parent": self.name}
        if any(node["kind"] == "child" for node in nodes_of(plan.phases)):
            workflows["child"] = f"{self.name}-child"
        self.queues = {role: f"wf.{name}" for role, name in workflows.items()}
        self.settings: Json = {"workflows": workflows, "effects": f"effects{self.name[3:]}"}
        self.settings |= {"version": 1, "large": plan.large, "keyed": plan.keyed}
        self.settings |= {"repaired": False, "released": False, "crashed": False}
        # The two languages may resume concurrent branches in different orders.
        self.settings["hasOneLanguage"] = not plan.has_event("switch", sdk="other")
        self.sdk, self.now_ms = "current", int(self._broker.now_ms())
        self.down: set[str] = set()
        self._orphaned_permits: list[Json] = []
        self.caller = self._deploy("caller", "current")
        self.start()

    def _deploy(self, name: str, sdk: str) -> Driver:
        application, broker = self._lab.application(name, sdk), self._broker
        access = {"url": broker.url, "certificate": broker.certificate, "token": broker.token}
        application.send("deploy", settings=self.settings, **access)
        return application

    def start(self) -> None:
        self._orphaned_permits = self._permits()
        self._workers = self._deploy(self.sdk, self.sdk)
        self._workers.send("work")
        # A worker's first pop creates its group, which `kill` must be able to pause.
        self._set_paused(self.queues.keys(), self.down)

    def stop(self) -> None:
        self._workers.send("stop")

    def kill_workers(self) -> None:
        self._workers.kill()

    def kill(self) -> None:
        """Replaces the process, and lets its leases and watchdogs expire."""
        self.kill_workers()
        self._drain_events()
        self.settings["released"] = True
        with self.paused():
            self.start()
            self.advance(LEASE_MS + EXPIRY_BACKOFF_MAX_MS + 1000)

    def reconnect(self) -> None:
        """After a restore, which has ended the workers and any waiting caller."""
        self.now_ms = int(self._broker.now_ms())
        self.caller = self._deploy("caller", "current")
        self.kill()

    def update(self, **settings: bool) -> int:
        """Reads all earlier events, and returns the number of functions that hang."""
        self.settings |= settings
        try:
            hanging: int = self._workers.send("update", settings=settings)
        except DriverExited:
            assert self._workers.process.wait() == CRASH_STATUS, "the workers have exited"
            self.settings["crashed"] = True
            self.kill()
            return self.update()
        self._drain_events()
        return hanging

    def _drain_events(self) -> None:
        events = self._workers.events(self.name)
        while events:
            self._on_event(events.pop(0))

    def _command_group(self, role: str, command: str, **body: object) -> bool:
        """Returns false if there is no such group, or no partition to seek in."""
        path = f"consumer-groups/workflow/queues/{self.queues[role]}/{command}"
        status, response = self._broker.request("POST", path, body)
        assert status in (200, 404), response
        return status == 200

    def seek_to_start(self) -> set[str]:
        """Returns the partitions that the seek has covered."""
        partitions: list[Json] = []
        with self.paused():
            for role, queue in self.queues.items():
                self._command_group(role, "seek", timestamp="2020-01-01T00:00:00Z")
                listing = self._broker.api("resources/partitions", queue=queue, limit=1000)
                partitions += listing["partitions"]
            self.advance(1)  # The engines count a message of the same millisecond as rewound.
        return {each["partition"] for each in partitions}

    def set_down(self, roles: set[str]) -> None:
        roles = roles & self.queues.keys()
        self._set_paused(roles ^ self.down, roles)
        self.down = roles

    def _set_paused(self, roles: Iterable[str], paused: set[str]) -> None:
        for role in sorted(roles):
            eventually(lambda: self._command_group(role, "pause", paused=role in paused))

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        before = self.down
        self.set_down(set(self.queues))
        yield
        self.set_down(before)

    def advance(self, millis: int) -> None:
        """Pause first, or one jump could fire a timer and also end the lease of its turn."""
        self._broker.advance(millis)
        self.now_ms += millis

    def rows(self, suffix: str = "") -> list[Json]:
        """The keys of both workflows in one of their namespaces."""
        bodies = ({"namespace": queue + suffix, "limit": 1000} for queue in self.queues.values())
        results = [self._broker.api("resources/kv/list", body) for body in bodies]
        return [row for result in results for row in result["rows"]]

    def _permits(self) -> list[Json]:
        return self.rows(".tasks")

    def _count_tasks(self) -> int:
        """A terminated task ends at once. In an outage, its permit stays until the next turn."""
        keys = [row["key"] for row in self._permits() if row not in self._orphaned_permits]
        if not (keys and self.down):
            return len(keys)
        runs = {row["key"] for row in self.rows(".cancel") if row["value"] == "terminate"}
        prefixes = tuple(f"{row['value']['uid']}:run:" for row in self.rows() if row["key"] in runs)
        return sum(not key.startswith(prefixes) for key in keys)

    def _is_at_rest(self) -> bool:
        # The reads are one snapshot only if nothing has committed between them.
        applied, hanging = self._broker.health()["raft"]["applied"], self.update()
        for role in self.queues.keys() - self.down:
            # A worker releases a run that is too new for it with a delay.
            waiting = self._broker.waiting(self.queues[role], "workflow")
            if any(row["state"] != "retry delay" for row in waiting):
                return False
        if self._count_tasks() != hanging:
            return False
        clock = self._broker.advance(0)
        if self._broker.health()["raft"]["applied"] != applied:
            return False
        self.update()
        # An overdue sleep gets a timer with the shortest delay.
        if clock["next"] and millis_between(clock["now"], clock["next"]["at"]) <= 1:
            self.advance(1)
            return False
        return True

    def settle(self) -> None:
        eventually_at_rest(self._is_at_rest)

    def close(self) -> None:
        self._workers.start("update", settings={"released": True})
        self._workers.start("stop")
        for queue in self.queues.values():
            self._broker.request("DELETE", f"resources/queues/{queue}")
