"""Sends mail within a provider's limits, and shares them fairly among customers.

Producers push with the customer as the partition. The handler knows nothing of the limits.
"""

from typing import Any

from serve import serve

from queen_sdk import Blocking, FlowPolicy, KeyPolicy, Limits, Message, Queen, Queue, Rate, Step
from queen_sdk import Worker

outgoing: Queue[str] = Queue("mail.outgoing", unordered=True)
sent: Queue[str] = Queue("mail.sent")

policy = FlowPolicy(
    concurrency=20,
    rate=Rate(100, per="1s"),
    # A job is stored in `<customer>/<transaction id>`, so the customer is its key.
    key_separator="/",
    per_key=Limits(concurrency=5, rate=Rate(1, per="1s", burst=2)),
    keys={"login": KeyPolicy(priority=9, rate=Rate(50, per="1s"))},
)


def workers(queen: Queen) -> list[Worker[Blocking]]:
    queen.queue(outgoing).create()
    queen.admin.set_flow("mailer", outgoing.name, policy)

    @queen.worker(outgoing, group="mailer")
    def send(message: Message[str], step: Step[Any]) -> None:
        print(f"mail to {message.data} with the idempotency key {step.key}")
        step.push(sent, message.data)

    return [send]


if __name__ == "__main__":
    serve(workers)
