"""A schedule is a recurring timer whose turn starts a run."""

import re
from datetime import datetime
from typing import Any

from ..message import Message
from .formats import MAX_NAME_BYTES, byte_size, has_ended, is_text, queued_record, quoted
from .formats import Record, to_epoch_ms
from .reads import ReadValues, Send, get_request
from .redelivery import may_have_lost_mark
from .run import Run

_RETRY_POLL_MS = 10_000


def schedule_key(name: str) -> str:
    """The key and the partition of a schedule's timer."""
    if not is_text(name, MAX_NAME_BYTES):
        raise ValueError(f"the name of a schedule must be text of 1 to {MAX_NAME_BYTES} bytes")
    return f"{name}@schedule"


async def _read_unfinished(run: Run, run_id: str | None, read: ReadValues) -> Record | None:
    if not run_id or run_id == run.id:
        return None
    [record] = await read(run.resources.records, [run_id])
    return record if record and not has_ended(record) else None


async def _read_latest_id(run: Run, name: str) -> str | None:
    """Unlike the schedule's key, `latest/<schedule>` outlasts `unschedule`, until its run ends."""
    kv, resources = run.step.kv, run.resources
    run_id: str | None = await kv.get(resources.schedules, name)
    return run_id or await kv.get(resources.index, f"latest/{name}")


async def postpone_retry(run: Run, read: ReadValues) -> str | None:
    """Returns the run of the same schedule that a retry or a new start must wait for, if any.

    One such run at a time holds the key `retried/<schedule>`, which keeps the schedule from
    starting another.
    """
    if (name := run.record.get("schedule")) is None:
        return None
    resources, step, key = run.resources, run.step, f"retried/{name}"
    run.budget.spend(4, timers=1)
    latest_id = await _read_latest_id(run, name)
    rival_id: str | None = await step.kv.get(resources.index, key)
    if not await _read_unfinished(run, rival_id, read):
        step.kv.put(resources.index, key, run.id, forever=True)
        latest = await _read_unfinished(run, latest_id, read)
        waits = latest and latest["status"] == "queued" and (latest["uid"] or "again" in latest)
        rival_id = latest_id if latest and not waits else None
    if rival_id and run.cancellation != "draining":  # A cancellation must not wait.
        run.set_start_timer(run.now() + _RETRY_POLL_MS)
        # The wait for another run must not use up this run's timeouts.
        if run.record.pop("backdated", None):
            run.save()
        return rival_id
    step.cancel(resources.queue, f"start:{run.id}")
    return None


async def release_schedule(run: Run, read: ReadValues) -> None:
    """For a turn that has ended the run. Deletes the keys of its schedule that name it."""
    index, kv = run.resources.index, run.step.kv
    keys = [f"{section}/{run.record['schedule']}" for section in ("latest", "retried")]
    # The commit must not depend on another run's key, because a conflict repeats the functions.
    for key, run_id in zip(keys, await read(index, keys)):
        if run_id == run.id and await kv.get(index, key) == run.id:
            kv.delete(index, key)


async def start_scheduled(
    run: Run, message: Message[Any], read: ReadValues, send: Send
) -> str | None:
    """Returns the reason if it skips the run."""
    resources, step = run.resources, run.step
    name, input = message.data["name"], message.data.get("input")
    match = re.search(r"@([\dT:.-]{26}Z)$", (message.replay_of or message.raw)["transactionId"])
    due = match[1] if match else message.raw["createdAt"]
    run_id = f"{name}@{due[:len('YYYY-MM-DDThh:mm:ss.sss')]}Z"
    # The commit depends on this read, so no run starts after `unschedule`.
    last = await step.kv.get(resources.schedules, name)
    is_removed = last is None
    if last == "":  # Without a previous run, the key was written when the schedule was created.
        [row] = (await send(get_request(resources.schedules, name)))["results"]
        is_removed = row["found"] and due < row["updatedAt"]
    if is_removed:
        return f"skipped {quoted(run_id)}, because its schedule has been removed"
    if may_have_lost_mark(run) and run_id <= last:
        return f"skipped {quoted(run_id)}, because its schedule has passed that time"
    existing = await step.kv.get(resources.records, run_id)
    if existing and existing["status"] != "unstarted":
        return f"skipped {quoted(run_id)}, because it exists"
    due_at, skip_key = to_epoch_ms(datetime.fromisoformat(due)), f"skipped/{name}"
    retried = await step.kv.get(resources.index, f"retried/{name}")
    rival_ids = () if message.data.get("overlap") else (await _read_latest_id(run, name), retried)
    for rival_id in rival_ids:
        if rival := await _read_unfinished(run, rival_id, read):
            earlier = await step.kv.get(resources.index, skip_key)
            if not earlier or earlier.get("latest", earlier["run"]) != last:
                earlier = {"at": due_at, "count": 0}
            skips = {"at": earlier["at"], "count": earlier["count"] + 1, "run": rival_id}
            if rival_id != last:
                skips["latest"] = last
            step.kv.put(resources.index, skip_key, skips, forever=True)
            return f"skipped {quoted(run_id)}, because {quoted(rival_id)} is {rival['status']}"
    if retried:
        step.kv.delete(resources.index, f"retried/{name}")
    step.kv.delete(resources.index, skip_key)
    record = queued_record(byte_size(input), None, existing)
    record["format"] = 2  # An older SDK would give the run another uid.
    if not message.data.get("overlap"):
        record["schedule"] = name
        step.kv.put(resources.index, f"latest/{name}", run_id, forever=True)
    step.kv.put(resources.records, run_id, record, forever=True)
    step.kv.put(resources.schedules, name, run_id, forever=True)
    start = {"type": "start", "input": input, "checkedAt": due_at}
    step.push(resources.queue, start, partition=run_id)
    return None
