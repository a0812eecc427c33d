"""A schedule is a recurring timer whose turn starts a run."""

import re
from datetime import datetime
from typing import Any

from ..message import Message
from .formats import MAX_NAME_BYTES, byte_size, has_ended, is_text, queued_record, quoted
from .formats import to_epoch_ms
from .reads import ReadValues, Send, get_request
from .redelivery import may_have_lost_mark
from .run import Run


def schedule_key(name: str) -> str:
    """The key and the partition of a schedule's timer."""
    if not is_text(name, MAX_NAME_BYTES):
        raise ValueError(f"the name of a schedule must be text of 1 to {MAX_NAME_BYTES} bytes")
    return f"{name}@schedule"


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
    if (last := await step.kv.get(resources.schedules, name)) is None:
        return f"skipped {quoted(run_id)}, because its schedule has been removed"
    if may_have_lost_mark(run):
        if last:
            is_past = run_id <= last
        else:  # The key was written when the schedule was created.
            [row] = (await send(get_request(resources.schedules, name)))["results"]
            is_past = row["found"] and message.raw["createdAt"] < row["updatedAt"]
        if is_past:
            return f"skipped {quoted(run_id)}, because its schedule has passed that time"
    existing = await step.kv.get(resources.records, run_id)
    if existing and existing["status"] != "unstarted":
        return f"skipped {quoted(run_id)}, because it exists"
    due_at, skip_key = to_epoch_ms(datetime.fromisoformat(due)), f"skipped/{name}"
    if last and not message.data.get("overlap"):
        [previous] = await read(resources.records, [last])
        if previous and not has_ended(previous):
            skips = await step.kv.get(resources.index, skip_key)
            if not skips or skips["run"] != last:
                skips = {"at": due_at, "count": 0, "run": last}
            skips["count"] += 1
            step.kv.put(resources.index, skip_key, skips, forever=True)
            return f"skipped {quoted(run_id)}, because {quoted(last)} is {previous['status']}"
    step.kv.delete(resources.index, skip_key)
    record = queued_record(byte_size(input), None, existing)
    record["format"] = 2  # An older SDK would give the run another uid.
    step.kv.put(resources.records, run_id, record, forever=True)
    step.kv.put(resources.schedules, name, run_id, forever=True)
    start = {"type": "start", "input": input, "checkedAt": due_at}
    step.push(resources.queue, start, partition=run_id)
    return None
