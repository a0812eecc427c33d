"""An order saga. Other services execute `commands` and answer on `events`, by order id."""

from serve import serve

from queen_sdk import Blocking, Message, Queen, Queue, State, Step, Worker

events: Queue[str] = Queue("order.events", delivery_limit=5)
commands: Queue[str] = Queue("order.commands")

# (status, event) -> (next status, command). A timeout names the status that it belongs to, since
# it may already be in the queue when the answer arrives.
TRANSITIONS = {
    ("new", "placed"): ("reserving", "reserve"),
    ("reserving", "reserved"): ("charging", "charge"),
    ("reserving", "sold_out"): ("cancelled", None),
    ("reserving", "timeout:reserving"): ("cancelled", None),
    ("charging", "charged"): ("shipped", "ship"),
    ("charging", "declined"): ("cancelled", "release"),
    ("charging", "timeout:charging"): ("cancelled", "release"),
    # A success that arrives after its timeout is compensated.
    ("cancelled", "reserved"): ("cancelled", "release"),
    ("cancelled", "charged"): ("cancelled", "refund"),
}


def workers(queen: Queen) -> list[Worker[Blocking]]:
    @queen.worker(events, group="saga", state=State("orders", "new", ttl="90d"))
    def advance(message: Message[str], step: Step[str]) -> None:
        if (step.state, message.data) not in TRANSITIONS:
            return
        step.state, command = TRANSITIONS[step.state, message.data]
        if command:
            step.push(commands, command)
        if step.state in ("reserving", "charging"):
            step.schedule(events, message.partition, f"timeout:{step.state}", delay="15m")
        else:
            step.cancel(events, message.partition)

    return [advance]


if __name__ == "__main__":
    serve(workers)
