"""The drill's checks: alerts, diagnoses, repairs and money."""

import time
from collections.abc import Callable

from books import money_errors, names_stage, stuck_stages
from clock import DAY, MINUTE, Clock
from diagnoses import Cause
from on_call import OnCall
from queen_testing import Json, eventually
from system import System


class Checks:
    """Programs reconnect and report in real time, so a fault counts once it has lasted `wait_s`."""

    def __init__(self, system: System, wait_s: float) -> None:
        self.system, self.wait_s = system, wait_s
        self.clock, self.on_call = Clock(system), OnCall(system)
        self.faults: list[str] = []
        self.rules_seen: set[str] = set()

    def stuck_work_has_alerts(self) -> None:
        def unreported() -> list[str]:
            stuck, alerts = stuck_stages(self.system.read_books()), self._alerts()
            self.rules_seen |= {alert["rule"] for alert in alerts}
            return [
                f"{stage} is stuck, and no alert names it"
                for stage in sorted(stuck)
                if not any(names_stage(alert, stage) for alert in alerts)
            ]

        self._require("alerts", unreported, jump_s=6 * MINUTE)

    def alerts_name(self, cause: Cause) -> None:
        def misdiagnosed() -> list[str]:
            if cause.is_named_in(alerts := self._alerts()):
                return []
            return [f"no alert names {cause}: {[alert['why'] for alert in alerts]}"]

        self._require("diagnosis", misdiagnosed, jump_s=6 * MINUTE)

    def is_healthy(self) -> None:
        self._require("alerts", self._unfinished, jump_s=10)

    def suggestions_repair(self) -> None:
        """Little time passes, so that neither hourly retries nor expiring alerts do the repair."""
        self.clock.pass_time(6 * MINUTE)
        followed: set[str] = set()

        def unrepaired() -> list[str]:
            # A command may repair only one run, after which the alert names the next.
            for _ in self.system.orders:
                self.clock.pass_time(3)
                alerts = {
                    f"{a['id']} {a.get('count')} {a.get('partition')}" for a in self._alerts()
                }
                if alerts <= followed:
                    break
                followed.update(alerts)
                self.faults += [f"repair: {each}" for each in self.on_call.follow_suggestions()]
            return self._unfinished()

        self._require("repair", unrepaired, jump_s=MINUTE)

    def money_adds_up(self) -> None:
        self.clock.pass_time(DAY)
        self._require("money", lambda: money_errors(self.system.read_books()), jump_s=DAY / 2)

    def _alerts(self) -> list[Json]:
        """After a jump, a running relay seems silent until its next report."""

        def has_reported() -> bool:
            self.system.check_running()
            return not any("no relay is" in alert["title"] for alert in self.on_call.alerts())

        if "relay" in self.system.running:
            eventually(has_reported, "the relay reports")
        return self.on_call.alerts()

    def _unfinished(self) -> list[str]:
        stuck = [f"{stage} stays stuck" for stage in sorted(stuck_stages(self.system.read_books()))]
        return stuck + [f"an alert stays: {alert['title']}" for alert in self._alerts()]

    def _require(self, check: str, find_faults: Callable[[], list[str]], jump_s: float) -> None:
        start, jumps = time.monotonic(), 0
        while faults := find_faults():
            elapsed_s = time.monotonic() - start
            if elapsed_s > self.wait_s and jumps >= 2:
                self.faults += [f"{check}: {fault}" for fault in faults]
                return
            if elapsed_s > 2**jumps:
                jumps += 1
                self.clock.pass_time(jump_s)
            time.sleep(min(1, 0.1 + elapsed_s / 5))
