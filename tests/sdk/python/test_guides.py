"""Runs the Python snippets of the guides that are not excerpts of an example."""

import re

from jobs import thumbnails
from support import ROOT

from queen_sdk import Item, NonRetryable


def snippet(guide, heading):
    text = (ROOT / f"docs/guides/{guide}.md").read_text()
    return re.search(rf"## {heading}\n.*?```python\n(.*?)```", text, re.S)[1]


def test_one_job_is_cancelled_and_delayed_jobs_wait_for_a_day(broker):
    queen = broker.client()
    scope = {"queen": queen, "thumbnails": thumbnails, "Item": Item}
    exec(snippet("jobs", "One job"), scope)
    assert scope["job"].status()["status"] == "cancelled"

    in_producer, in_handler = snippet("jobs", "Delaying a job").splitlines()
    exec(in_producer, scope)

    @queen.worker("uploads", group="guide")
    def delay(message, step):
        scope["step"] = step
        exec(in_handler, scope)

    delay.start()
    queen.queue("uploads").push(1)
    for duration, status in ("23h", "scheduled"), ("2h", "waiting"):
        broker.advance(duration)
        for name in "Default/logo-7", scope["name"]:
            assert scope["queue"].job(name).status()["status"] == status


def test_a_cron_job_that_is_declared_twice_is_kept(broker):
    code, scope = snippet("scheduling", "Cron jobs"), {"queen": broker.client()}
    assert [eval(code, scope)["status"] for _ in range(2)] == ["scheduled", "kept"]


def test_a_dead_letter_is_reported(broker):
    def charge(message, step):
        raise NonRetryable("declined")

    queen = broker.client()
    scope = {"queen": queen, "charges": "charges", "order_events": "events", "charge": charge}
    exec(snippet("retries", "Compensating"), scope)
    scope["worker"].start()
    queen.queue("charges").push(1)
    broker.settle()
    [event] = broker.messages("events")
    assert event["data"] == {"type": "charge-failed", "reason": "declined"}
