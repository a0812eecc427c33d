"""Scenarios for the alerts about workflows, with workers of the Python SDK."""

import asyncio
import importlib
import os
import subprocess
import sys
from urllib.parse import quote

from queen_testing import SOURCE, eventually

sys.path.append(str(SOURCE / "net/sdk/python"))
sdk = importlib.import_module("queen_sdk")

RUN = "-eu/order 7"


async def completes(ctx, _):
    return "paid"


class Run:
    """One started run of the workflow `invoice`, on a single node with a manual clock."""

    def __init__(self, lab):
        self.node = lab.node(QUEEN_CLOCK="manual")
        self.node.push("wf.invoice", [{"type": "start"}], RUN)

    def has_status(self, status):
        return lambda: (self.node.value("wf.invoice", RUN) or {}).get("status") == status

    def work(self, code, until, version=1, worker=None, **options):
        async def serve():
            async with sdk.AsyncQueen(self.node.url, handle_signals=False) as queen:
                definition = sdk.workflow("invoice", version=version, **options)(code)
                await queen.workflow(definition).worker(**worker or {}).start()
                await asyncio.to_thread(eventually, until)

        asyncio.run(serve())

    def index(self, key):
        return self.node.value("wf.invoice.index", key)

    def call(self, operation):
        async def send():
            async with sdk.AsyncQueen(self.node.url, handle_signals=False) as queen:
                await operation(queen.workflow(sdk.workflow("invoice", version=1)(completes)))

        asyncio.run(send())

    def follow(self, finding, *flags):
        """Runs the command of the finding's last action."""
        noun, verb, *arguments = finding["actions"][-1]["command"]
        subprocess.run(
            [
                os.environ["QUEENCTL"],
                noun,
                verb,
                f"--server={self.node.url}",
                *flags,
                "--",
                *arguments,
            ],
            check=True,
            timeout=60,
        )

    def resume(self, finding):
        assert (finding["workflow"], finding["partition"], finding["count"]) == ("invoice", RUN, 1)
        action = finding["actions"][-1]
        self.node.connect().call(action["path"], action["body"], action["method"])
        self.work(completes, self.has_status("completed"))


def correct_the_code(lab):
    async def has_bug(ctx, _):
        raise KeyError("price")

    run = Run(lab)
    run.work(has_bug, run.has_status("blocked"))
    findings = yield run.node
    assert "price" in findings["workflow-blocked"]["why"]
    run.resume(findings["workflow-blocked"])


def replay_the_start(lab):
    run = Run(lab)
    (message,) = run.node.pop("wf.invoice", consumerGroup="workflow", subscriptionMode="all")
    ids = {key: message[key] for key in ("transactionId", "partitionId", "leaseId")}
    run.node.api("ack", {**ids, "consumerGroup": "workflow", "status": "dlq"})
    findings = yield run.node
    run.resume(findings["workflow-stalled"])


def let_the_failure_age(lab):
    async def fails(ctx, _):
        raise sdk.NonRetryable("declined")

    run = Run(lab)
    run.work(fails, run.has_status("failed"))
    findings = yield run.node
    assert "declined" in findings["workflow-failed"]["why"]
    assert len(findings["workflow-failed"]["actions"]) == 1  # It cannot be retried.
    run.node.advance(25 * 3600_000)


def retry_the_forgotten_run(lab):
    async def pays(ctx, _):
        await ctx.run("charge", lambda step: prices["book"], attempts=1)

    run, prices = Run(lab), {}
    run.work(pays, run.has_status("failed"))
    run.node.advance(25 * 3600_000)
    findings = yield run.node
    prices["book"] = 5
    run.follow(findings["workflow-failed-old"])
    run.work(pays, run.has_status("completed"))


def restore_the_deleted_timer(lab):
    async def sleeps(ctx, _):
        await ctx.sleep("grace", "1h")

    def timers():
        return run.node.api("timers/wf.invoice?limit=1000")["rows"]

    run = Run(lab)
    # These fill the sample of open runs, because their ids sort first.
    run.node.api(
        "push",
        {
            "items": [
                {"queue": "wf.invoice", "partition": f"+{n}", "payload": {"type": "start"}}
                for n in range(100)
            ]
        },
    )
    run.node.push("wf.invoice", [{"type": "start", "at": 1 << 42}], "timed")
    run.work(sleeps, lambda: len(timers()) == 102)
    run.node.request("DELETE", "timers/wf.invoice/start:timed")
    (key,) = [timer["timerKey"] for timer in timers() if timer["partition"] == RUN]
    run.node.request("DELETE", f"timers/wf.invoice/{quote(key)}")
    findings = yield run.node
    assert findings["workflow-timer"]["count"] == 2
    run.follow(findings["workflow-timer"])
    run.follow({"actions": [{"command": ["workflow", "resume", "invoice", "timed"]}]})
    run.work(sleeps, lambda: len(timers()) == 102)


def delete_the_unknown_signal(lab):
    async def waits(ctx, _):
        await ctx.receive("approve")

    run = Run(lab)
    run.node.push("wf.invoice", [{"type": "signal", "name": "aprove"}], RUN)
    run.work(waits, lambda: run.node.api("dlq")["messages"], signals={"approve": str})
    findings = yield run.node
    assert "workflow-stalled" not in findings
    assert "delete the dead letter" in findings["dead-letters"]["why"]
    run.follow(findings["workflow-signal"], "--yes")


def start_the_first_worker(lab):
    run = Run(lab)
    run.node.advance(6 * 60_000)
    yield run.node
    run.work(completes, run.has_status("completed"))


def deploy_the_newer_version(lab):
    async def waits(ctx, _):
        await ctx.receive("approve")

    run = Run(lab)
    run.work(waits, run.has_status("running"), version=2)
    run.node.push("wf.invoice", [{"type": "signal", "name": "approve"}], RUN)
    run.work(waits, lambda: "retry delay" in str(run.node.waiting("wf.invoice", "workflow")))
    run.node.advance(6 * 60_000)
    findings = yield run.node
    assert "version 2" in findings["workflow-version"]["why"]
    run.work(waits, run.has_status("completed"), version=2)


def repair_the_dependency(lab):
    async def pays(ctx, _):
        await ctx.run("charge", lambda step: prices["book"], attempts=1000)

    run, prices = Run(lab), {}
    run.work(pays, lambda: run.index(f"retrying/{RUN}"))
    run.node.advance(16 * 60_000)
    findings = yield run.node
    assert "book" in findings["workflow-retrying"]["why"]
    prices["book"] = 5
    run.work(pays, run.has_status("completed"))


def replace_the_full_worker(lab):
    async def hangs(step):
        while not is_released:
            await asyncio.sleep(0.05)

    async def pays(ctx, _):
        await ctx.run("charge", hangs)

    def parked():
        return run.index(f"parked/{RUN}") or run.index("parked/other")

    run, is_released = Run(lab), False
    run.node.push("wf.invoice", [{"type": "start"}], "other")
    run.work(pays, parked, worker={"functions": 1, "grace": "1ms"})
    run.node.advance(6 * 60_000)
    yield run.node
    is_released = True
    run.work(pays, lambda: not parked())


def finish_the_scheduled_run(lab):
    async def waits(ctx, _):
        await ctx.receive("approve")

    def latest():
        return run.node.value("wf.invoice.schedules", "daily")

    def next_day(until):
        run.node.advance(24 * 3600_000)
        run.work(waits, until)

    run = Run(lab)
    run.call(lambda flow: flow.schedule("daily", None, every="1d"))
    next_day(latest)
    next_day(lambda: run.index("skipped/daily"))
    findings = yield run.node
    first = findings["workflow-schedule"]["partition"]
    run.node.push("wf.invoice", [{"type": "signal", "name": "approve"}], first)
    run.work(waits, lambda: run.node.value("wf.invoice", first)["status"] == "completed")
    run.node.advance(60_000)
    (finding,) = eventually(
        lambda: [each for each in run.node.api("needs")["needs"] if "ended since" in each["why"]]
    )
    run.follow(finding)


def declare_the_schedule_again(lab):
    run = Run(lab)
    run.node.push("wf.invoice", [{"type": "start", "at": 1 << 42}], "timed")
    run.work(completes, lambda: run.index("timed/timed"))
    run.call(lambda flow: flow.schedule("daily", None, every="1d"))
    run.node.request("DELETE", "resources/queues/wf.invoice")
    findings = yield run.node
    assert findings["workflow-timer"]["partition"] == "timed"
    run.call(lambda flow: flow.schedule("daily", None, every="1d"))


def dismiss_the_failures(lab):
    async def fails(ctx, error):
        raise sdk.NonRetryable(error or "declined")

    def alerts():
        found = [each for each in run.node.api("needs")["needs"] if "workflow" in each]
        return found if len(found) == 2 else None

    run = Run(lab)
    run.node.push("wf.invoice", [{"type": "start", "input": "key expired"}], "other")
    run.work(fails, lambda: run.index(f"failed/{RUN}") and run.index("failed/other"))
    yield run.node
    for alert in eventually(alerts, "each error has an alert"):
        assert ("key expired" in alert["why"]) == (alert["partition"] == "other")
        command = ["workflow", "dismiss", "invoice", alert["partition"]]
        run.follow({"actions": [{"command": command}]})
