"""Four stages. A push inherits its input's partition, so each author's texts stay in order."""

from typing import Any

from serve import serve

from queen_sdk import Blocking, Message, Queen, Queue, State, Step, Worker

raw: Queue[str] = Queue("texts.raw", delivery_limit=5)
cleaned: Queue[str] = Queue("texts.cleaned", delivery_limit=5)
counted: Queue[int] = Queue("texts.counted", delivery_limit=5)
summed: Queue[int] = Queue("texts.summed", delivery_limit=5)
published: Queue[str] = Queue("texts.published")


def workers(queen: Queen) -> list[Worker[Blocking]]:
    @queen.worker(raw, group="clean")
    def clean(message: Message[str], step: Step[Any]) -> None:
        if text := message.data.strip().lower():
            step.push(cleaned, text)

    @queen.worker(cleaned, group="count")
    def count(message: Message[str], step: Step[Any]) -> None:
        step.push(counted, len(message.data.split()))

    @queen.worker(counted, group="sum", state=State("words", 0, forever=True))
    def add(message: Message[int], step: Step[int]) -> None:
        step.state += message.data
        step.push(summed, step.state)

    @queen.worker(summed, group="publish")
    def publish(message: Message[int], step: Step[Any]) -> None:
        step.push(published, f"{message.data} words so far")

    return [clean, count, add, publish]


if __name__ == "__main__":
    serve(workers)
