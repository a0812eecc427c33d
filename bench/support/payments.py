"""The payment workload, for millions of steps from one thread.

Requests are formatted as text, so that the client takes little CPU time from the broker.
"""

import json
from typing import Any

from queen_testing import Json
from queen_testing.jobs import noise

from .nodes import Client, Node, in_chunks

CONNECTIONS = 64


def payment(customer: str) -> str:
    text = noise(228)
    payload = f'{{"paymentId":"{text[:16]}","note":"{text[16:]}"}}'
    return f'{{"queue":"payments","partition":"{customer}","payload":{payload}}}'


def step(message: Json, state: Json) -> str:
    """Acks, pushes a receipt, writes a marker and the balance, and sets a timer."""
    payment_id, customer = message["data"]["paymentId"], state["key"]
    balance = 1 + (state["value"]["balance"] if state["found"] else 0)
    assert balance == message["offset"] + 1, (message, state)
    return (
        f'{{"operations":[{{"type":"ack","transactionId":"{message["transactionId"]}",'
        f'"partitionId":"{message["partitionId"]}","leaseId":"{message["leaseId"]}",'
        f'"consumerGroup":"billing"}},{{"type":"push","queue":"receipts","partition":"{customer}",'
        f'"payload":{{"paymentId":"{payment_id}","balance":{balance}}}}}],'
        f'"kv":[{{"op":"putIfAbsent","ns":"once","key":"{payment_id}","value":true,'
        f'"ttlSeconds":2592000,"required":true}},{{"op":"put","ns":"accounts","key":"{customer}",'
        f'"value":{{"balance":{balance}}},"forever":true}}],'
        f'"timers":[{{"op":"schedule","queue":"reminders","timerKey":"{payment_id}",'
        f'"delaySeconds":86400,"payload":{{"paymentId":"{payment_id}"}}}}]}}'
    )


def push_payments(node: Node, customers: int) -> None:
    for names in in_chunks(customers, 500, "c"):
        node.send_text("push", f'{{"items":[{",".join(map(payment, names))}]}}')
        node.receive()
    node.close()  # it would be idle for too long


def commit_payments(node: Node, count: int, per_request: int = 16) -> None:
    """Runs rounds of one request per connection, until the queue is empty."""
    pop: dict[str, Any] = {"consumerGroup": "billing", "subscriptionMode": "all"}
    pop |= {"state": "accounts", "batch": per_request, "partitions": per_request, "perPartition": 1}
    next_pop = json.dumps({"queue": "payments", **pop})
    clients = [Client(node.port) for _ in range(CONNECTIONS)]
    held = [(client, client.call("pop/queue/payments", **pop)) for client in clients]
    committed = 0
    while held := [(client, batch) for client, batch in held if batch]:
        steps = [",".join(map(step, batch["messages"], batch["state"])) for _, batch in held]
        for (client, _), text in zip(held, steps):
            client.send_text("steps", f'{{"steps":[{text}],"next":{next_pop}}}')
        for index, (client, _) in enumerate(held):
            response = client.receive()
            committed += sum(result["success"] for result in response["results"])
            held[index] = client, response["next"]
    for client in clients:
        client.close()
    assert committed == count, committed
