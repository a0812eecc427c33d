"""The worker's decisions, against the tables that all SDKs share."""

from pathlib import Path

from test_worker_parts import stored_options

from queen_sdk import Backoff, NonRetryable, Queue, RetryAfter, TransactionError
from queen_sdk.worker.failures import Attempt, FailurePolicy
from queen_sdk.worker.options import WorkerOptions
from queen_sdk.worker.outcomes import Outcome, outcome_of, react
from queen_sdk.worker.traits import QueueTraits

TABLES = Path(__file__).parents[2] / "conformance/golden/worker"


def table(name):
    lines = (TABLES / f"{name}.txt").read_text().splitlines()
    columns, *rows = (line.split() for line in lines if not line.startswith("#"))
    assert rows
    return [dict(zip(columns, cells)) for cells in rows]


def policy_of(retry, traits, backoff="queue"):
    delays = Backoff("200ms", "1s") if backoff == "own" else None
    unrelated = Queue("q"), "g", None, "all", 1, None, 30, 60, 25
    return FailurePolicy(WorkerOptions(*unrelated, delays, None, None, retry), traits)


def attempt_after(retry_count):
    return Attempt(retry_count + 1, retry_count, random=0.5, waiting_since=1)


def test_a_failed_step_gets_the_ack_in_the_table():
    causes = {
        "error": outcome_of(ValueError("no")),
        "unprocessable": Outcome("dlq", "no"),
        "non_retryable": outcome_of(NonRetryable("no")),
        "duplicate": outcome_of(TransactionError({"reason": "duplicate"})),
        "retry_after": outcome_of(RetryAfter("1s")),
    }
    for row in table("failures"):
        policy = policy_of(row["retry"], QueueTraits(retry_limit=3))
        attempt = attempt_after(int(row["retryCount"]))
        status = policy.after_handler(causes[row["cause"]], attempt).status
        final = status == "dlq" or (status == "failed" and policy.is_last_failure(attempt))
        assert row | {"status": status, "deadLetter": "yes" if final else "no"} == row


def test_a_failed_step_gets_the_delay_in_the_table():
    for row in table("backoff"):
        queue = {name: float(value) for name, value in row.items() if name.startswith("retry")}
        stored = stored_options(**queue)
        traits = QueueTraits.from_options(stored["options"])
        for retry in "limit", "forever":
            policy = policy_of(retry, traits, row["backoff"])
            acks = [policy.after_handler(Outcome("failed"), attempt_after(n)) for n in (0, 2, 1999)]
            delays = ",".join(str(ack.delay_ms) for ack in acks if ack.delay_ms is not None)
            assert row | {retry: delays or "queue"} == row


def test_a_rollback_gets_the_reaction_in_the_table():
    for row in table("rollbacks"):
        reaction = react(row["reason"], row["condition"] == "version", steps=1, in_doubt=False)
        assert row | {"reaction": reaction.name.lower()} == row
