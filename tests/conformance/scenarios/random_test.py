"""Random payments under random faults. The checker is the guarantee itself.

The seed fixes the messages, their outcomes and the sequence of faults. Which request meets which
fault also depends on scheduling.
"""

import collections
import random
import threading

from harness.driver import SdkError, Throw, non_retryable, retry_after
from harness.proxy import DROP, foreign, is_pop
from harness.sdk import defined
from harness.waiting import FULL_SIZE, eventually

ACCOUNTS, PAYMENTS, FAULTS = (6, 300, 100) if FULL_SIZE else (4, 50, 20)
LEASE_MS = 60_000
OUTCOMES = ["succeeds"] * 16 + ["fails once", "always fails", "snoozes", "invalid"]


class Network:
    """A proxy rule with a budget of faults."""

    def __init__(self, broker, chance):
        self._broker, self._chance = broker, chance
        self._lock = threading.Lock()
        self._delayed = []
        self.remaining = FAULTS

    def __call__(self, request):
        faults = [self._drop, self._replace]
        if not is_pop(request):  # Forwarding a pop would wait for a message.
            faults += [self._lose_response, self._repeat, self._delay, self._expire_leases]
        with self._lock:
            fault = self._chance.choice(faults)
            strikes = self.remaining > 0 and self._chance.random() < 0.15
            self.remaining -= strikes
            late = self._delayed.pop(0) if self._delayed and self._chance.random() < 0.1 else None
        if late:
            late.forward()
        return fault(request) if strikes else None

    def deliver_delayed(self):
        with self._lock:
            self.remaining, delayed, self._delayed = 0, self._delayed, []
        for request in delayed:
            request.forward()

    def _drop(self, request):
        return DROP

    def _replace(self, request):
        return foreign(self._chance.choice([200, 404, 502, 503, 504]))

    def _lose_response(self, request):
        request.forward()
        return self._chance.choice([DROP, foreign(504)])

    def _repeat(self, request):
        request.forward()

    def _delay(self, request):
        with self._lock:
            self._delayed.append(request)
        return DROP

    def _expire_leases(self, request):
        self._broker.advance(LEASE_MS + 1)


def test_every_accepted_message_is_handled_waiting_or_dead_and_every_step_commits_once(
    connect, broker, proxy, queue, out, counter, seed
):
    def handler(message, step):
        payment, first_attempt = message.data, message.deliveryAttempt == 1
        if not step.once(f"{queue}/{payment['fact']}"):
            return
        balance = step.state + payment["cents"]
        step.state = balance
        step.put(queue, "total", (step.get(queue, "total") or 0) + payment["cents"])
        step.incr(queue, "steps")
        step.push(out, {**payment, "balance": balance})
        if payment["outcome"] == "invalid":
            raise non_retryable("invalid")
        if payment["outcome"] == "always fails":
            raise Throw("always")
        if payment["outcome"] == "fails once" and first_attempt:
            raise Throw("once")
        if payment["outcome"] == "snoozes" and first_attempt:
            raise retry_after(5000)

    def compensate(message, error, step):
        step.push(out + ".refunds", message.data)

    def start_worker(client):
        options = {"concurrency": chance.choice([1, 4, 8]), "batch": chance.choice([1, 5, 50])}
        options.update(state=counter, leaseMs=LEASE_MS, onDeadLetter=compensate)
        return client.worker(defined(queue, retryLimit=1), handler, **options)

    chance = random.Random(seed)
    broker.configure(queue, dedupWindowSeconds=0, deliveryLimit=0)
    network = proxy.rule = Network(broker, random.Random(seed))
    sdk, doomed = connect(proxy), connect(proxy, own_process=True)
    stopped, _ = start_worker(sdk), start_worker(doomed)
    accepted, crash_at = [], chance.randrange(PAYMENTS // 4, PAYMENTS)
    for number in range(PAYMENTS):
        payment = new_payment(chance, number)
        try:
            sdk.push(queue, [payment], partition=payment["account"])
            accepted.append(payment)
        except SdkError:
            pass  # Its outcome is unknown, so it may be stored or not.
        if number == crash_at:
            doomed.driver.kill()
    stopped.stop()
    worker = start_worker(sdk)
    eventually(lambda: make_progress(broker, proxy, queue, worker))
    network.deliver_delayed()
    eventually(lambda: make_progress(broker, proxy, queue, worker))
    check(broker, queue, out, accepted)


def new_payment(chance, number):
    account = f"p{chance.randrange(ACCOUNTS)}"
    return {
        "number": number,
        "account": account,
        "cents": chance.randrange(1, 1000),
        # Some payments repeat a fact, and must have no effect.
        "fact": f"{account}/{chance.randrange(10) if chance.random() < 0.2 else f'n{number}'}",
        "outcome": chance.choice(OUTCOMES),
    }


def make_progress(broker, proxy, queue, worker):
    """Skips the delays and the leases of lost responses. Returns whether the queue is empty."""
    assert not worker.run.done(), f"the worker ended with {worker.run.exception()!r}"
    states = set(broker.states(queue))
    if states and "ready" not in states:
        idle = worker.health()["running"] == 0 and proxy.open_pops()
        broker.advance(LEASE_MS // 4 if idle else 100)
    elif states and broker.value("queen-claims", f"{queue}/total"):
        broker.advance(100)  # The only slot may be waiting for the claim of a killed worker.
    return not states


def check(broker, queue, out, accepted):
    """Replays each account's stored messages against a model of the handler."""
    dead = collections.defaultdict(list)
    for letter in broker.dead_letters(queue):
        dead[letter["partition"]].append(letter["data"])
    total = steps = 0
    for account in (f"p{index}" for index in range(ACCOUNTS)):
        stored = broker.payloads(queue, account)
        numbers = [payment["number"] for payment in stored]
        assert len(set(numbers)) == len(numbers), "a push was stored twice"
        expected = [payment for payment in accepted if payment["account"] == account]
        assert [payment for payment in stored if payment in expected] == expected

        balance, facts, receipts, failures = 0, set(), [], []
        for payment in stored:
            if payment["fact"] in facts:
                continue
            if payment["outcome"] in ("invalid", "always fails"):
                failures.append(payment)
                continue
            facts.add(payment["fact"])
            balance += payment["cents"]
            receipts.append({**payment, "balance": balance})
        assert broker.payloads(out, account) == receipts
        assert (broker.value(queue, account) or 0) == balance
        assert dead[account] == broker.payloads(out + ".refunds", account) == failures
        total, steps = total + balance, steps + len(receipts)
    assert (broker.value(queue, "total"), broker.value(queue, "steps")) == (total, steps)
