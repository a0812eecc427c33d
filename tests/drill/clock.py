"""Moves the broker's manual clock while the application runs in other processes."""

import time
from collections.abc import Collection
from datetime import datetime

from books import GROUPS, INVOICE, PAYOUT, STATISTICS, Stage
from queen_testing import Json, eventually
from system import System

MINUTE, HOUR, DAY = 60, 3600, 86400
LEASE_S = 30
# After this much real time, an unchanged lease counts as that of a dead worker.
ABANDONED_AFTER_S = 10


class Clock:
    def __init__(self, system: System) -> None:
        self.system, self.broker = system, system.broker

    def now(self) -> float:
        return datetime.fromisoformat(self.broker.advance(0)["now"]).timestamp()

    def pass_time(self, seconds: float, jumps: int = 1) -> None:
        for _ in range(jumps):
            self.jump(seconds / jumps, affected=self.settle() | {INVOICE, PAYOUT})
        self.settle()

    def jump(self, seconds: float, affected: Collection[Stage] = GROUPS) -> None:
        """Pauses the groups for which a message may become due meanwhile."""
        # Otherwise a waiting pop would get a timer's message and lose its lease in the same jump.
        groups = (
            [each for each in self._active_groups() if each in affected]
            if seconds >= LEASE_S
            else []
        )
        for stage in groups:
            self.set_paused(stage, True)
        day = None if self.system.has_schedules else self.now() // DAY
        self.broker.advance(int(seconds * 1000))
        age = f"SET created_at = created_at - interval '{seconds} s'"
        self.system.sql.execute(f"UPDATE queen.outbox {age}")
        # Waiting for a handler's rows can deadlock, and the handler renews their time anyway.
        unlocked = "SELECT key FROM queen.inbox FOR UPDATE SKIP LOCKED"
        self.system.sql.execute(f"UPDATE queen.inbox {age} WHERE key = ANY (ARRAY({unlocked}))")
        if day and self.now() // DAY != day:
            self.broker.push("wf.payout", [{"type": "start", "input": None}], f"day-{day:.0f}")
        for stage in groups:
            self.set_paused(stage, False)

    def set_paused(self, stage: Stage, paused: bool) -> None:
        path = f"consumer-groups/{stage.group}/queues/{stage.queue}/pause"
        self.broker.api(path, {"paused": paused})

    def settle(self) -> set[Stage]:
        """Waits until the running programs have taken and finished what is due.

        Returns the groups with delayed messages. A slow workflow function continues outside its
        lease, so callers still wait for results.
        """
        self.drain_outbox()
        return {stage for stage in self._active_groups() if self._settle_group(stage)}

    def drain_outbox(self) -> None:
        system = self.system

        def is_drained() -> bool:
            system.check_running()
            if not system.column("SELECT id FROM queen.outbox"):
                return True
            return bool(self.broker.api("resources/queues/orders")["options"].get("maxStoredBytes"))

        if "relay" in system.running and system.is_database_usable:
            eventually(is_drained, "the relay has emptied the outbox")

    def _settle_group(self, stage: Stage) -> list[Json]:
        rows: list[Json] = []
        first_seen: dict[str, float] = {}

        def is_idle() -> bool:
            self.system.check_running()
            rows[:] = self.broker.waiting(*stage)
            leases = [(row["partition"], row["until"]) for row in rows if row["state"] == "leased"]
            now = time.monotonic()
            if leases and now - first_seen.setdefault(str(leases), now) > ABANDONED_AFTER_S:
                self.jump(LEASE_S + 1)
            return not any(row["state"] in ("ready", "leased") for row in rows)

        eventually(is_idle, f"{stage} is idle")
        return rows

    def _active_groups(self) -> list[Stage]:
        return [
            stage
            for stage in GROUPS
            if ("statistics" if stage == STATISTICS else "workers") in self.system.running
            and stage not in self.system.paused
        ]
