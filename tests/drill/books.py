"""Where the money is, and the rules that judge it. They know nothing about the incidents."""

from collections import Counter
from dataclasses import dataclass
from typing import NamedTuple

from queen_testing import Json


class Order(NamedTuple):
    id: str
    customer: str
    cents: int


class Stage(NamedTuple):
    """A consumer group, or the outbox."""

    queue: str
    group: str

    def __str__(self) -> str:
        return f"{self.queue}/{self.group}"


OUTBOX = Stage("outbox", "billing")
ACCOUNTS, STATISTICS = Stage("orders", "accounts"), Stage("orders", "statistics")
INVOICE, PAYOUT = Stage("wf.invoice", "workflow"), Stage("wf.payout", "workflow")
LEDGER, MAILER = Stage("payments", "ledger"), Stage("receipts", "mailer")
GROUPS = ACCOUNTS, STATISTICS, INVOICE, LEDGER, MAILER, PAYOUT


@dataclass
class Books:
    """Lists and sets have the ids of orders."""

    orders: list[Order]
    # A restore loses the orders that the relay has published since the backup.
    may_be_lost: set[str]
    unpublished: set[str]
    published: list[str]
    cents_by_customer: dict[Stage, Counter[str]]
    charges: dict[str, int]
    payments: list[str]
    ledger: list[str]
    ledger_cents: int
    receipts: set[str]
    mails: set[str]
    unpaid_cents: int
    transferred_cents: int

    def cents_of(self, ids: list[str]) -> Counter[str]:
        totals = Counter[str]()
        for order in self.orders:
            totals[order.customer] += order.cents * ids.count(order.id)
        return totals


def stuck_stages(books: Books) -> set[Stage]:
    """The stages that have received work and not passed it on."""
    published, totals = books.cents_of(books.published), books.cents_by_customer
    backlogs = {
        OUTBOX: books.unpublished,
        ACCOUNTS: published - totals[ACCOUNTS],
        STATISTICS: published - totals[STATISTICS],
        INVOICE: totals[ACCOUNTS] - books.cents_of(books.payments),
        LEDGER: set(books.payments) - books.receipts - books.mails,
        MAILER: books.receipts - books.mails,
        PAYOUT: books.unpaid_cents,
    }
    return {stage for stage, backlog in backlogs.items() if backlog}


def names_stage(alert: Json, stage: Stage) -> bool:
    if stage == OUTBOX:
        return alert.get("outbox") == stage.group
    group = "workflow" if alert.get("workflow") else alert.get("group")
    return (alert.get("queue"), group) == stage


def money_errors(books: Books) -> list[str]:
    """For a system that has finished its work, including a payout."""
    errors = []
    lost = books.may_be_lost - set(books.published)
    records = {
        "the queue orders": books.published,
        "the provider's charges": list(books.charges),
        "the queue payments": books.payments,
        "the ledger": books.ledger,
        "the provider's mails": list(books.mails),
    }
    for order in books.orders:
        for name, ids in records.items():
            count = ids.count(order.id)
            if count > 1 or (count == 0 and order.id not in lost):
                errors.append(f"{order.id} is {count} times in {name}")
        if books.charges.get(order.id, order.cents) != order.cents:
            errors.append(f"{order} was charged with {books.charges[order.id]} cents")
    for name, ids in records.items():
        if unknown := set(ids) - {order.id for order in books.orders}:
            errors.append(f"{sorted(unknown)} are in {name}, but were never ordered")
    expected = books.cents_of([order.id for order in books.orders if order.id not in lost])
    for stage, totals in books.cents_by_customer.items():
        if totals != expected:
            errors.append(f"{stage} has counted {dict(totals)} instead of {dict(expected)}")
    if not books.transferred_cents == books.ledger_cents == books.cents_of(books.ledger).total():
        errors.append(f"{books.ledger_cents} cents are booked, {books.transferred_cents} paid out")
    return errors
