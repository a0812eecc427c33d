"""What the alerts must say about the cause of an incident.

A second incident could hide the first one's cause, so seeds do not pair those of this file. Each
checks its diagnosis, and ends its cause, before its `yield`.
"""

import re
from typing import NamedTuple

import releases
from books import ACCOUNTS, INVOICE, LEDGER, MAILER, OUTBOX, Stage, names_stage
from clock import HOUR, MINUTE, Clock
from incidents import Incident, deploy
from on_call import OnCall
from queen_testing import Json, eventually
from system import System


class Cause(NamedTuple):
    stage: Stage
    pattern: str

    def is_named_in(self, alerts: list[Json]) -> bool:
        texts = [f"{a['title']} {a['why']}" for a in alerts if names_stage(a, self.stage)]
        return any(re.search(self.pattern, text) for text in texts)


# Of the incidents of incidents.py that hold work back, while no other one is in progress.
CAUSES = {
    "one-customer-fails": Cause(ACCOUNTS, "address|city"),
    "ledger-bug": Cause(LEDGER, "address|city"),
    "workflow-bug": Cause(INVOICE, "address|city"),
    "invalid-rows": Cause(OUTBOX, "rejected"),
    "payments-down": Cause(INVOICE, "503"),
    "mail-down": Cause(MAILER, "503"),
    "workers-down": Cause(ACCOUNTS, "No consumer"),
    "relay-down": Cause(OUTBOX, "no relay"),
}


def expect(system: System, stage: Stage, pattern: str) -> None:
    eventually(
        lambda: Cause(stage, pattern).is_named_in(OnCall(system).alerts()),
        f"an alert of {stage} says {pattern!r}",
        pause_max_s=0.5,
    )


def fill(system: System, stage: Stage) -> None:
    """Places orders, and lets them wait at the stage for 20 minutes."""
    clock = Clock(system)
    system.place_orders()

    def has_backlog() -> bool:
        clock.pass_time(10)
        return bool(system.broker.waiting(*stage))

    eventually(has_backlog, f"orders wait at {stage}")
    clock.pass_time(20 * MINUTE)


def hung_handlers(system: System) -> Incident:
    """A migration locks the ledger. The backlog ages first, because a jump would end the leases."""
    clock = Clock(system)
    clock.set_paused(LEDGER, True)
    system.paused.add(LEDGER)
    fill(system, LEDGER)
    system.paused.remove(LEDGER)
    with system.database.connect() as migration:
        migration.execute("LOCK TABLE ledger")
        clock.set_paused(LEDGER, False)
        expect(system, LEDGER, "holds the oldest message.*its handler hangs")
    yield


def mistyped_rate(system: System) -> Incident:
    broker, path = system.broker, f"consumer-groups/{MAILER.group}/queues/{MAILER.queue}/flow"
    policy = broker.api(path)["flow"]
    broker.connection.call(path, {"rate": {"messages": 1, "perMs": HOUR * 1000}}, "PUT")
    fill(system, MAILER)
    expect(system, MAILER, "rate limit")
    eventually(
        lambda: (broker.api("topology")["bottleneck"] or {}).get("limit") == "rate",
        "the bottleneck is the rate limit",
    )
    broker.connection.call(path, policy, "PUT")
    yield


def jobs_in_backoff(system: System) -> Incident:
    """The mailer's attempts do not run out, so there is no dead letter."""
    system.broker.configure(MAILER.queue, retryLimit=1000)
    system.provider.unavailable_paths.add("/mails")
    fill(system, MAILER)
    expect(system, MAILER, "completed no job.*503")
    system.provider.unavailable_paths.remove("/mails")
    yield


def renamed_group(system: System) -> Incident:
    """The new group sends every mail again, which only the provider's keys make harmless."""
    broker, clock = system.broker, Clock(system)
    clock.pass_time(10 * MINUTE)
    system.paused.add(MAILER)  # It has no workers.
    for _ in deploy(system, releases.RENAMED_MAILER):
        (event,) = eventually(
            lambda: broker.api("events", queue="receipts", kind="subscribed")["events"]
        )
        assert event["group"] == "sender" and "starts on a backlog" in event["text"], event
        fill(system, MAILER)
        expect(system, MAILER, '"sender" subscribed.*renamed')
    system.paused.remove(MAILER)
    OnCall(system).run("queenctl cg delete sender --yes")
    yield


SINGLE_INCIDENTS = {
    each.__name__.replace("_", "-"): each
    for each in (hung_handlers, mistyped_rate, jobs_in_backoff, renamed_group)
}
