"""Squares a job's numbers in parallel, and emits their sum when the last one is done."""

from dataclasses import dataclass
from typing import Any

from serve import serve

from queen_sdk import Blocking, Message, Queen, Queue, State, Step, Worker


@dataclass
class Job:
    numbers: list[int]


@dataclass
class Part:
    job: str
    parts: int
    value: int


jobs = Queue("jobs", schema=Job, delivery_limit=5)
parts = Queue("parts", schema=Part, delivery_limit=5)
results = Queue("results", schema=Part, delivery_limit=5)
totals: Queue[int] = Queue("totals")


def workers(queen: Queen) -> list[Worker[Blocking]]:
    @queen.worker(jobs, group="split")
    def split(message: Message[Job], step: Step[Any]) -> None:
        job, numbers = message.partition, message.data.numbers
        if not numbers:
            step.push(totals, 0)
        for index, number in enumerate(numbers):
            step.push(parts, Part(job, len(numbers), number), partition=f"{job}/{index}")

    @queen.worker(parts, group="square")
    def square(message: Message[Part], step: Step[Any]) -> None:
        part = message.data
        step.push(results, Part(part.job, part.parts, part.value**2), partition=part.job)

    # Each part arrives exactly once, so a count is enough to detect the last.
    @queen.worker(results, group="join", state=State("fan-in", {"seen": 0, "sum": 0}, ttl="7d"))
    def join(message: Message[Part], step: Step[Any]) -> None:
        step.state["seen"] += 1
        step.state["sum"] += message.data.value
        if step.state["seen"] == message.data.parts:
            step.push(totals, step.state["sum"])
            step.state = None

    return [split, square, join]


if __name__ == "__main__":
    serve(workers)
