"""Scenarios for the alerts about outboxes, on the status that a relay would report."""


def report(node, **fields):
    status = {"format": 1, "oldestAgeSeconds": 0, "rejectedRows": 0, "heldQueues": [], **fields}
    node.kv("put", "queen-outbox", "shop/status", value=status, forever=True)
    return node


def outbox(lab, **fields):
    node = lab.node(QUEEN_CLOCK="manual")
    node.kv("put", "queen-outbox", "foreign/status", value=["not a status"], forever=True)
    return report(node, **fields)


def restart_the_relay(lab):
    node = outbox(lab)
    node.advance(31_000)
    findings = yield node
    assert findings["outbox-stopped"]["outbox"] == "shop"
    report(node)


def retire_the_outbox(lab):
    node = outbox(lab, oldestAgeSeconds=None, lastError={"message": "no such database"})
    findings = yield node
    assert "no such database" in findings["outbox-stopped"]["why"]
    node.kv("delete", "queen-outbox", "shop/status")


def make_room_for_the_rows(lab):
    held = [{"queue": "usage", "reason": "queue_full"}]
    node = outbox(lab, oldestAgeSeconds=90.5, heldQueues=held)
    findings = yield node
    assert '"usage"' in findings["outbox-behind"]["why"]
    report(node)


def retry_the_rejected_rows(lab):
    node = outbox(lab, rejectedRows=2)
    findings = yield node
    assert findings["outbox-rejected"]["count"] == 2
    report(node)
