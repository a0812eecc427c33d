"""Books each payment once, even if the provider sends its webhook twice."""

from dataclasses import dataclass

from serve import serve

from queen_sdk import Blocking, Message, Queen, Queue, State, Step, Worker


@dataclass
class Payment:
    payment_id: str
    order_id: str
    cents: int


payments = Queue("payments", schema=Payment, delivery_limit=5)
receipts = Queue("receipts", schema=Payment)
reminders: Queue[dict[str, str]] = Queue("reminders")


def workers(queen: Queen) -> list[Worker[Blocking]]:
    customers = State("customers", {"paid_cents": 0}, forever=True)

    @queen.worker(payments, group="billing", state=customers)
    def bill(message: Message[Payment], step: Step[dict[str, int]]) -> None:
        payment = message.data
        if not step.once(payment.payment_id, ttl="30d"):
            return
        step.state["paid_cents"] += payment.cents
        step.push(receipts, payment)
        step.schedule(reminders, payment.order_id, {"order_id": payment.order_id}, delay="24h")

    return [bill]


if __name__ == "__main__":
    serve(workers)
