"""The drill's rules notice each way in which the books can be wrong."""

from collections import Counter
from dataclasses import replace

import pytest
from books import ACCOUNTS, INVOICE, LEDGER, MAILER, OUTBOX, PAYOUT, STATISTICS
from books import Books, Order, money_errors, names_stage, stuck_stages


def counted(accounts, statistics):
    totals = {ACCOUNTS: Counter(anna=accounts), STATISTICS: Counter(anna=statistics)}
    return {"cents_by_customer": totals}


BALANCED = Books(
    orders=[Order("a", "anna", 7), Order("lost", "anna", 100)],
    may_be_lost={"a", "lost"},
    unpublished=set(),
    published=["a"],
    **counted(7, 7),
    charges={"a": 7, "lost": 100},
    payments=["a"],
    ledger=["a"],
    ledger_cents=7,
    receipts={"a"},
    mails={"a"},
    unpaid_cents=0,
    transferred_cents=7,
)


def test_an_order_that_a_restore_has_lost_is_no_error():
    assert not money_errors(BALANCED) and not stuck_stages(BALANCED)


@pytest.mark.parametrize(
    "change",
    [
        {"may_be_lost": set()},
        {"published": ["a", "a"]},
        counted(14, 7),
        counted(7, 0),
        {"charges": {"a": 8}},
        {"charges": {"a": 7, "unknown": 1}},
        {"payments": ["a", "a"]},
        {"ledger": ["a", "lost", "lost"], "ledger_cents": 207, "transferred_cents": 207},
        {"mails": set()},
        {"transferred_cents": 14},
    ],
)
def test_lost_or_repeated_money_is_an_error(change):
    assert money_errors(replace(BALANCED, **change))


@pytest.mark.parametrize(
    "stage, change",
    [
        (OUTBOX, {"unpublished": {"lost"}}),
        (ACCOUNTS, counted(0, 7)),
        (STATISTICS, counted(7, 0)),
        (INVOICE, {"payments": []}),
        (LEDGER, {"receipts": set(), "mails": set()}),
        (MAILER, {"mails": set()}),
        (PAYOUT, {"unpaid_cents": 7}),
    ],
)
def test_a_backlog_belongs_to_one_stage(stage, change):
    assert stuck_stages(replace(BALANCED, **change)) == {stage}


def test_an_alert_names_only_its_own_consumer_group():
    alert = {"queue": "orders", "group": "accounts"}
    assert names_stage(alert, ACCOUNTS) and not names_stage(alert, STATISTICS)
