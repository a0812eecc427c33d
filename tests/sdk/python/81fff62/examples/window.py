"""Sums each sensor's samples in one-minute tumbling windows, by the time of their push."""

from datetime import timedelta
from typing import Any

from serve import serve

from queen_sdk import Blocking, Message, Queen, Queue, State, Step, Worker

WINDOW_SECONDS = 60

# Holds numbers, and the None that a timer sends when a window ends.
samples: Queue[float | None] = Queue("samples", delivery_limit=5)
summaries: Queue[dict[str, float]] = Queue("summaries")


def workers(queen: Queen) -> list[Worker[Blocking]]:
    @queen.worker(samples, group="windows", state=State("windows", None, forever=True))
    def aggregate(message: Message[float | None], step: Step[Any]) -> None:
        now = message.created_at.timestamp()
        start = int(now // WINDOW_SECONDS * WINDOW_SECONDS)
        # Times never go back within a partition, so any later message closes the open window.
        if step.state and step.state["start"] < start:
            step.push(summaries, step.state)
            step.state = None
        if message.data is None:
            return
        if step.state is None:
            step.state = {"start": start, "count": 0, "sum": 0}
            remaining = timedelta(seconds=start + WINDOW_SECONDS - now)
            step.schedule(samples, message.partition, None, delay=remaining)
        step.state["count"] += 1
        step.state["sum"] += message.data

    return [aggregate]


if __name__ == "__main__":
    serve(workers)
