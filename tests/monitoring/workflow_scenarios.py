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

    def work(self, code, until, version=1, **options):
        async def serve():
            async with sdk.AsyncQueen(self.node.url, handle_signals=False) as queen:
                definition = sdk.workflow("invoice", version=version, **options)(code)
                await queen.workflow(definition).worker().start()
                await asyncio.to_thread(eventually, until)

        asyncio.run(serve())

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
