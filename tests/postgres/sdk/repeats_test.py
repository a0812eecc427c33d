"""What the inbox does with the output of a step that runs again, in every SDK.

A seek repeats the step as a restore does: its messages get new ids.
"""

import itertools
import re
from base64 import urlsafe_b64encode
from collections import Counter
from hashlib import sha256
from random import Random

import pytest
from application import Scope, outcome
from harness.driver import Throw
from harness.waiting import FULL_SIZE, eventually
from queen_testing.postgres import list_lost_work


class Pipeline:
    """A step emits lines, `hops` steps forward each, and the last one books it."""

    def __init__(self, app, broker, database, queue, hops):
        self.broker, self.database, self.cases = broker, database, itertools.count()
        self.queues = [f"{queue}.{index}" for index in range(hops + 2)]
        self.compensated = []
        app.worker(self.queues[0], self.emit)
        for source, target in itertools.pairwise(self.queues[1:]):
            app.worker(source, lambda step, target=target: step.push(target, step.data))
        app.worker(self.queues[-1], self.book, on_dead_letter=self.compensated.append)

    def emit(self, step):
        for line in self.lines:
            step.push(self.queues[1], {"line": line})

    def book(self, step):
        line = step.data["line"]
        if next(self.deliveries) < self.limit:
            insert = f"INSERT INTO ledger VALUES ('{step.partition}', '{line}') RETURNING line"
            assert step.inbox(lambda sql: sql.query(insert)) in (line, "from 0.10.0")

    def start(self, lines, booked):
        """Only the first `booked` lines reach the inbox, as if the broker were lost then."""
        self.lines, self.limit, self.deliveries = lines, booked, itertools.count()
        self.partition = f"p{next(self.cases)}"
        self.broker.push(self.queues[0], [1], self.partition)
        self.settle(len(lines))

    def repeat(self, lines):
        self.lines, self.limit = lines, float("inf")
        expected = len(self.records()) + len(lines)
        path = f"consumer-groups/g/queues/{self.queues[0]}/partitions/{self.partition}/seek"
        self.broker.api(path, {"offset": 0})
        self.settle(expected)

    def records(self):
        return self.broker.records(self.queues[-1], self.partition)

    def settle(self, count):
        eventually(lambda: len(self.records()) == count)
        path = f"resources/queues/{self.queues[-1]}/depth"
        eventually(lambda: self.broker.request("GET", path + "?group=g")[1].get("pending") == 0)

    def outcome(self):
        """The booked lines and the dead letters, each sorted."""
        rows = self.database.execute("SELECT line FROM ledger WHERE account = %s", self.partition)
        letters = self.broker.dead_letters(self.queues[-1])
        assert all("inbox conflict" in each["errorMessage"] for each in letters)
        assert not self.compensated, "the dead-letter hook ran for a conflict"
        dead = [each["data"]["line"] for each in letters if each["partition"] == self.partition]
        return "".join(sorted(line for line, in rows)), "".join(sorted(dead))


@pytest.fixture(autouse=True)
def ledger(database):
    database.execute("CREATE TABLE ledger (account text, line text); GRANT ALL ON ledger TO app")


def test_a_repeat_is_skipped_applied_or_dead_lettered_by_its_content(app, broker, database, queue):
    pipeline = Pipeline(app, broker, database, queue, hops=0)
    for first, booked, second, expected in [
        ("a", 1, "a", ("a", "")),
        ("a", 1, "b", ("a", "b")),
        ("ab", 0, "cd", ("cd", "")),
        ("abcd", 2, "dcba", ("abcd", "")),
        ("aab", 1, "baa", ("aab", "")),
        ("ab", 2, "b", ("ab", "")),
        ("a", 1, "ba", ("a", "b")),
        ("ab", 2, "ca", ("ab", "c")),
    ]:
        pipeline.start(first, booked)
        pipeline.repeat(second)
        assert pipeline.outcome() == expected, (first, booked, second)
    assert app.send("skipped") == 7


def test_a_replay_applies_its_own_conflict_once_and_no_other(app, broker, database, queue):
    pipeline = Pipeline(app, broker, database, queue, hops=0)
    pipeline.start("ab", 1)
    pipeline.repeat("BA")
    assert pipeline.outcome() == ("a", "AB")
    broker.api("dlq/replay", {"queue": pipeline.queues[-1], "limit": 1})
    pipeline.settle(5)
    assert pipeline.outcome() == ("Ba", "A")
    pipeline.repeat("AB")
    assert pipeline.outcome() == ("Ba", "AA")


@pytest.mark.parametrize("hops", [0, 2])
def test_each_line_is_booked_once_or_is_a_dead_letter(app, broker, database, queue, hops):
    """A capital letter is the same line with another timestamp."""
    pipeline = Pipeline(app, broker, database, queue, hops)
    for seed in range(100 if FULL_SIZE else 5):
        random = Random(seed)
        lines = random.choices("abcd", k=random.randint(1, 5))
        pipeline.start(lines, random.randint(0, len(lines)))
        stamped = random.choice(["", "", "a", "abcd"])
        repeated = [line.upper() if line in stamped else line for line in lines]
        pipeline.repeat(random.sample(repeated, len(lines)))
        booked, dead = (Counter(each.lower()) for each in pipeline.outcome())
        assert booked <= Counter(lines) <= booked + dead, seed
        assert stamped or not dead, seed


@pytest.mark.parametrize("lines, hops", [("a", 0), ("abc", 0), ("abc", 1)])
def test_rows_without_content_still_count(app, broker, database, queue, lines, hops):
    pipeline = Pipeline(app, broker, database, queue, hops)
    pipeline.start(lines, 0)
    for record in pipeline.records()[:2]:
        place = "\0".join([pipeline.queues[-1], pipeline.partition, record["transactionId"][10:]])
        origin = urlsafe_b64encode(sha256(place.encode()).digest())[:19].decode()
        database.execute("INSERT INTO queen.inbox VALUES (%s, '\"from 0.10.0\"')", f"g:{origin}/")
    for _ in range(2):
        pipeline.repeat(lines)
        assert pipeline.outcome() == (lines[2:], "")


def push_output(broker, queue, run, payload):
    """Pushes what a step emits in one of its runs."""
    name = f"0198000{run}-12ec-88f6-b5e8-505a2b2d6957"
    check = urlsafe_b64encode(sha256(name.encode()).digest())[:8].decode()
    broker.push(queue, [payload], transactionId=name, headers={"x-queen-identity": f"{check}::::"})


def book_payload(step):
    insert = f"INSERT INTO ledger VALUES ('p', '{step.data}') RETURNING line"
    return step.inbox(lambda sql: sql.query(insert))


@pytest.mark.parametrize(
    "hops, delayed_hop, payload, conflicts",
    [(1, 0, "start", 1), (1, 0, "timeout", 2), (2, 0, "start", 2), (2, 1, "start", 2)],
)
def test_a_loop_that_starts_twice_has_conflicts_until_its_first_round(
    app, broker, database, queue, hops, delayed_hop, payload, conflicts
):
    """A chain of three rounds uses the inbox in its first queue, and starts twice."""
    queues, rounds = [f"{queue}.{hop}" for hop in range(hops)], []

    def handle(step, hop):
        if hop == 0:
            book_payload(step)
            rounds.append(step.data)
        if len(rounds) % 3:
            (step.delay if hop == delayed_hop else step.push)(queues[(hop + 1) % hops], payload)

    def bookings_when(condition):
        eventually(lambda: broker.advance(1000) and condition())
        return database.value("SELECT count(*) FROM ledger")

    def start():
        broker.push(queues[0], ["start"], transactionId="0f8fad5b-d9cb-469f-a165-70866f626f78")

    for hop, name in enumerate(queues):
        broker.configure(name, dedupWindowSeconds=0)
        app.worker(name, lambda step, hop=hop: handle(step, hop))
    start()
    assert bookings_when(lambda: len(rounds) == 3) == 3
    start()
    for replays in range(conflicts):
        assert bookings_when(lambda: broker.dead_letters(queues[0])) == 3 + replays
        assert "inbox conflict" in broker.dead_letters(queues[0])[0]["errorMessage"]
        broker.api("dlq/replay", {"queue": queues[0]})
    assert bookings_when(lambda: len(rounds) == 6) == 5


@pytest.mark.parametrize(
    "route, expected",
    [
        ("a~A", "conflict"),  # a timeout into the step's own queue
        ("a-b~B", "conflict"),
        ("a-b~T-c~T", "skipped conflict"),  # two steps share a queue for their timeouts
        ("a-b~C-D", "skipped skipped"),  # a delay without a return
        ("A~A~A~A", "skipped conflict conflict applied"),
        ("x-A~b-A~b-A", "skipped conflict conflict"),
        ("A~b-A~b-A", "skipped conflict conflict"),
        ("A-b~A-b~A", "skipped conflict conflict"),
        ("a-b~c-A", "conflict"),  # only the last round has an effect
        # Without a delayed message, as if the handler slept.
        ("A-A-A", "skipped conflict conflict"),
        ("A-B-A-B", "skipped skipped conflict conflict"),
        ("a-a-b-C", "conflict"),  # the effect is downstream of the loop
        ("a-b-c-d-e-f-g-H-I-I", "skipped conflict conflict"),  # the trail is full before the loop
    ],
)
def test_an_inbox_beside_a_repeated_chain(app, broker, database, queue, out, route, expected):
    """A letter is a step on that queue, and ~ is a delay. A capital also emits a line to book."""
    lines = [str(index) for index, letter in enumerate(route) if letter.isupper()]

    def handle(step):
        if str(step.data) in lines:
            step.push(out, str(step.data))
        if (following := step.data + 2) < len(route):
            send = step.delay if route[following - 1] == "~" else step.push
            send(f"{queue}.{route[following].lower()}", following)

    first, depth = f"{queue}.{route[0].lower()}", f"resources/queues/{out}/depth?group=g"
    broker.configure(first, dedupWindowSeconds=0)
    app.worker(out, book_payload)
    for letter in set(route[::2].lower()):
        app.worker(f"{queue}.{letter}", handle)
    for runs in 1, 2:
        broker.push(first, [0], transactionId="0f8fad5b-d9cb-469f-a165-70866f626f78")
        eventually(lambda: broker.advance(1000) and len(broker.payloads(out)) == runs * len(lines))
    eventually(lambda: broker.request("GET", depth)[1].get("pending") == 0)
    booked = Counter(line for line, in database.execute("SELECT line FROM ledger"))
    dead = Counter(each["data"] for each in broker.dead_letters(out))
    names = {(1, 0): "skipped", (1, 1): "conflict", (2, 0): "applied"}
    assert [names[booked[line], dead[line]] for line in lines] == expected.split()
    assert app.send("skipped") == expected.count("skipped")


@pytest.mark.parametrize("is_counted", [True, False], ids=["numbered", "unchanged"])
@pytest.mark.parametrize("is_beside", [True, False], ids=["beside", "within"])
def test_the_round_that_a_seek_duplicates_is_a_conflict(
    app, broker, database, queue, out, is_counted, is_beside
):
    """The seek repeats the second round while the third is waiting."""
    rounds, booking_queue = [], out if is_beside else queue

    def handle(step):
        if is_beside:
            step.push(out, step.data)
        else:
            book_payload(step)
        step.delay(queue, step.data + is_counted)
        rounds.append(step.data)

    def settle(count):
        depth = f"resources/queues/{queue}/depth?group=g"
        eventually(lambda: len(rounds) >= count)
        eventually(lambda: broker.request("GET", depth)[1].get("pending") == 0)

    broker.push(queue, [1])
    app.worker(out, book_payload)
    app.worker(queue, handle)
    settle(1)
    broker.advance(1000)
    settle(2)
    broker.api(f"consumer-groups/g/queues/{queue}/partitions/p/seek", {"offset": 1})
    settle(3)
    # Beside a numbered loop, the repeat of the second round is a conflict too.
    expected = {3, 2} if is_beside and is_counted else {1 + 2 * is_counted}
    broker.advance(1000)
    eventually(lambda: {each["data"] for each in broker.dead_letters(booking_queue)} == expected)
    assert all("inbox conflict" in x["errorMessage"] for x in broker.dead_letters(booking_queue))
    assert database.value("SELECT count(*) FROM ledger") == 3


@pytest.mark.parametrize("keeps_subscription", [False, True])
def test_the_round_that_a_recreated_group_duplicates_is_a_conflict(
    app, broker, database, queue, keeps_subscription
):
    def handle(step):
        book_payload(step)
        step.delay(queue, step.data)

    def wait_for_timers(count):
        eventually(lambda: len(broker.api(f"timers/{queue}")["rows"]) == count)

    broker.push(queue, [1])
    app.worker(queue, handle)
    wait_for_timers(1)
    query = f"deleteMetadata={str(not keeps_subscription).lower()}"
    assert broker.request("DELETE", f"consumer-groups/g/queues/{queue}?{query}")[0] == 200
    wait_for_timers(2)
    broker.advance(1000)
    (letter,) = eventually(lambda: broker.dead_letters(queue))
    assert "inbox conflict" in letter["errorMessage"]
    assert database.value("SELECT count(*) FROM ledger") == 2


def test_the_only_round_after_a_retry_and_a_restore_warns_against_its_deletion(
    app, broker, database, queue
):
    """The second push has the identity of the first, as after a restore."""
    attempts = []

    def handle(step):
        attempts.append(step.data)
        if len(attempts) == 1:
            raise Throw("unavailable")
        if step.data == 2:
            book_payload(step)
        if step.data == 1 or attempts.count(2) > 1:
            step.delay(queue, step.data + 1)

    def wait_until(condition):
        eventually(lambda: broker.advance(1000) and condition())

    def push_first_round():
        step_output = "01980000-12ec-88f6-b5e8-505a2b2d6957"
        check, delay_mark = (
            urlsafe_b64encode(sha256(text.encode()).digest())[:8].decode()
            for text in (step_output, f"{queue}\0{queue}")
        )
        headers = {"x-queen-identity": f"{check}::::{delay_mark}"}
        broker.push(queue, [1], transactionId=step_output, headers=headers)

    broker.configure(queue, dedupWindowSeconds=0)
    push_first_round()
    app.worker(queue, handle)
    wait_until(lambda: database.value("SELECT count(*) FROM ledger"))
    push_first_round()
    wait_until(lambda: broker.dead_letters(queue))
    assert "check that another round is pending" in broker.dead_letters(queue)[0]["errorMessage"]
    broker.api("dlq/replay", {"queue": queue})
    wait_until(lambda: 3 in attempts)


def test_each_round_of_a_loop_without_delays_is_applied_or_a_dead_letter(
    app, broker, database, queue, out
):
    """All rounds have equal content. The first run ends after two, and its repeat after five."""
    rounds = itertools.count(1)

    def handle(step):
        step.push(out, "tick")
        if next(rounds) not in (2, 7):
            step.push(queue, step.data)

    depth = f"resources/queues/{out}/depth?group=g"
    broker.configure(queue, dedupWindowSeconds=0)
    app.worker(out, book_payload)
    app.worker(queue, handle)
    for emitted, booked in (2, 2), (7, 5):
        broker.push(queue, [0], transactionId="0f8fad5b-d9cb-469f-a165-70866f626f78")
        eventually(lambda: len(broker.payloads(out)) == emitted)
        eventually(lambda: broker.request("GET", depth)[1].get("pending") == 0)
        assert database.value("SELECT count(*) FROM ledger") == booked
    assert (app.send("skipped"), len(broker.dead_letters(out))) == (1, 1)
    broker.api("dlq/replay", {"queue": out})
    eventually(lambda: database.value("SELECT count(*) FROM ledger") == 6)


@pytest.mark.parametrize("has_content", [True, False])
def test_a_repeat_without_a_trail_is_a_conflict(app, broker, database, queue, has_content):
    """An SDK of 0.10.0 sends no header, and its inbox writes no row with a # in its key."""
    app.worker(queue, book_payload)
    broker.push(queue, ["tick"], transactionId="01980000-12ec-88f6-b5e8-505a2b2d6957")
    eventually(lambda: database.value("SELECT count(*) FROM ledger"))
    if not has_content:
        database.execute("DELETE FROM queen.inbox WHERE strpos(key, '#') > 0")
    broker.push(queue, ["tick"], transactionId="01990000-12ec-88f6-b5e8-505a2b2d6957")
    (letter,) = eventually(lambda: broker.dead_letters(queue))
    assert "inbox conflict" in letter["errorMessage"]
    assert database.value("SELECT count(*) FROM ledger") == 1


def test_a_named_timer_run_applies_once_but_a_reused_name_is_new_work(
    app, broker, database, queue, out
):
    broker.configure(queue, dedupWindowSeconds=0)
    for name in ["daily@2027-01-01T09:00:00.000000Z", "order-7"] * 2:
        broker.push(queue, [name[:5]], transactionId=name)
    app.worker(queue, lambda step: step.push(out, book_payload(step)))
    app.worker(out, lambda step: step.push(f"{out}.done", book_payload(step)))
    eventually(lambda: len(broker.payloads(f"{out}.done")) == 4)
    assert Counter(database.execute("SELECT line FROM ledger")) == {("daily",): 2, ("order",): 4}


def test_a_hook_emits_new_work_for_each_failure_but_applies_its_sql_once(
    app, broker, database, queue, out
):
    def fail(step):
        raise Throw("declined")

    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1])
    app.worker(queue, fail, on_dead_letter=lambda step: step.push(out, book_payload(step)))
    app.worker(out, book_payload)
    for failures in 1, 2, 3:
        eventually(lambda: database.value("SELECT count(*) FROM ledger") == 1 + failures)
        if failures < 3:
            broker.api("dlq/replay", {"queue": queue})
    eventually(lambda: len(broker.payloads(out)) == 3)
    assert database.value("SELECT count(*) FROM ledger") == 4


@pytest.mark.parametrize("source", ["producer", "step", "business key"])
def test_a_replay_applies_the_sql_that_the_hook_has_undone(app, broker, database, queue, source):
    def book(step, line, **options):
        insert = f"INSERT INTO ledger VALUES ('p', '{line}') RETURNING line"
        key = {"key": "order-7"} if source == "business key" else {}
        step.inbox(lambda sql: sql.query(insert), **key, **options)

    def handle(step):
        if failure != "before":
            book(step, "debit")
        if failure:
            raise Throw(failure)

    def booked():
        lines = Counter(line for line, in database.execute("SELECT line FROM ledger"))
        return lines["debit"], lines["refund"]

    failure = "after"
    broker.configure(queue, retryLimit=0)
    name = "01980000-12ec-88f6-b5e8-505a2b2d6957" if source == "step" else "order-7"
    broker.push(queue, [1], transactionId=name)
    app.worker(queue, handle, on_dead_letter=lambda step: book(step, "refund", undo=True))
    for refunds, next_failure in (1, "before"), (1, "after"), (2, None):
        eventually(lambda: broker.dead_letters(queue))
        assert booked() == (refunds, refunds)
        failure = next_failure
        broker.api("dlq/replay", {"queue": queue})
    eventually(lambda: booked() == (3, 2))


@pytest.mark.parametrize("key", [{}, {"key": "order-7"}])
@pytest.mark.parametrize("failing", [0, 1])
def test_a_hook_undoes_nothing_that_a_duplicate_relies_on(
    app, broker, database, queue, key, failing
):
    """The first message applies the SQL, and ends only after the second has skipped it."""
    results, undone, turns = [], [], itertools.count()

    def handle(step):
        turn = next(turns)
        results.append(step.inbox(lambda sql: turn + 7, **key))
        eventually(lambda: len(results) == 2)
        if turn == failing:
            raise Throw("refused")

    def undo(step):
        step.inbox(undone.append, undo=True, **key)

    broker.configure(queue, unordered=True, retryLimit=0)
    app.worker(queue, handle, undo, stateless=True)
    for number in range(2):
        push_output(broker, queue, number, 1)
        eventually(lambda: len(results) > number)
    eventually(lambda: broker.dead_letters(queue))
    assert (results, undone) == ([7, 7], [])
    assert database.value("SELECT count(*) FROM queen.inbox WHERE result::text = '7'")


def replay_error(broker, queue, **options):
    """Replays the only dead letter, and returns the error of the next."""
    eventually(lambda: broker.dead_letters(queue))
    broker.api("dlq/replay", {"queue": queue, **options})
    return eventually(lambda: broker.dead_letters(queue))[0]["errorMessage"]


def test_only_the_replay_of_a_reported_conflict_overrides_it(app, broker, database, queue):
    deliveries = itertools.count()

    def handle(step):
        if next(deliveries) == 1:
            raise Throw("outage")
        book_payload(step)

    broker.configure(queue, retryLimit=0)
    for number in range(2):
        push_output(broker, queue, number, number)
    app.worker(queue, handle)
    assert "inbox conflict" in replay_error(broker, queue, deliverTo="all")
    assert database.value("SELECT count(*) FROM ledger") == 1
    broker.api("dlq/replay", {"queue": queue, "deliverTo": "all"})
    eventually(lambda: database.value("SELECT count(*) FROM ledger") == 2)
    # The decision was for one group. Another has a conflict for the repeat and for both copies.
    app.worker(queue, book_payload, group="other")
    eventually(lambda: len(broker.dead_letters(queue)) == 3)
    assert database.value("SELECT count(*) FROM ledger") == 3


@pytest.mark.parametrize("key", [{}, {"key": "order-7"}])
def test_an_old_replay_applies_unless_the_inbox_remembers_it(app, broker, database, queue, key):
    calls = []

    def handle(step):
        step.inbox(calls.append, **key)
        raise Throw("bad template")

    broker.configure(queue, retryLimit=0)
    item = {"queue": queue, "payload": 1, "messageUuid": "01700000-0000-7000-8000-000000000000"}
    broker.api(
        "transaction", {"operations": [{"type": "push", "transactionId": "of-2020", **item}]}
    )
    app.worker(queue, handle)
    assert "bad template" in replay_error(broker, queue) and len(calls) == 1
    database.execute("DELETE FROM queen.inbox")
    assert "bad template" in replay_error(broker, queue) and len(calls) == 2


@pytest.mark.parametrize("unordered", [False, True])
@pytest.mark.parametrize(
    "last_job, payload, partition",
    [(1, "pay", "é 7"), (2, "pay", "other"), (2, "other content", "é 7")],
)
def test_lost_work_that_another_step_emits_is_a_conflict(
    app, broker, database, queue, out, unordered, last_job, payload, partition
):
    def finish(job, data, partition="é 7"):
        name = f"0f8fad5b-d9cb-469f-a165-000{job}6f626f78"
        broker.push(queue, [data], partition, transactionId=name)

    def wait_for(*expected):
        count = "SELECT count(*) FROM ledger"
        eventually(lambda: (database.value(count), len(broker.dead_letters(out))) == expected)

    broker.configure(queue, dedupWindowSeconds=0)
    broker.configure(out, unordered=unordered)
    app.worker(queue, lambda step: step.push(out, step.data))
    app.worker(out, book_payload, stateless=unordered)
    finish(0, "before the restored moment", "other")
    wait_for(1, 0)
    moment = database.value("SELECT now()::text")
    finish(1, "pay")
    wait_for(2, 0)
    database.execute(list_lost_work(moment))
    lost = "SELECT DISTINCT destination FROM queen.inbox_lost"
    assert database.execute(lost) == [("g/",)]
    finish(last_job, payload, partition)
    if last_job == 1:
        eventually(lambda: not database.execute(lost))
        finish(4, "pay")
    else:
        wait_for(2, 1)
        broker.api("dlq/replay", {"queue": out})
    wait_for(3, 0)
    database.execute("DROP TABLE queen.inbox_lost")
    finish(5, "pay")
    wait_for(4, 0)


@pytest.mark.parametrize("name", ["order-7", "0f8fad5b-d9cb-469f-a165-70866f626f78"])
def test_lost_work_that_a_producer_pushes_under_another_id_is_a_conflict(
    app, broker, database, queue, name
):
    """The second name is that of an outbox row."""
    original = {"transactionId": name, "messageUuid": "01a2d3f4-7046-70b2-8519-c2e232e281cb"}
    broker.configure(queue, dedupWindowSeconds=0)
    app.worker(queue, book_payload, group='é: "g"')
    broker.push(queue, ["pay"], **original)
    eventually(lambda: database.value("SELECT count(*) FROM ledger"))
    # Loading a dump writes all rows in one transaction, including those of other messages.
    other_work = f"INSERT INTO queen.inbox VALUES ('é: \"g\":{'f' * 19}#=content/', '1')"
    database.execute(f"UPDATE queen.inbox SET result = result; {other_work}")
    database.execute(list_lost_work("-infinity"))
    broker.push(queue, ["pay"])
    broker.push(queue, ["pay"], transactionId="1f8fad5b-d9cb-469f-a165-70866f626f78")
    broker.push(queue, ["pay"], **original)
    broker.push(queue, ["new"])
    eventually(lambda: database.execute("SELECT line FROM ledger") == [("pay",), ("new",)])
    errors = [letter["errorMessage"] for letter in broker.dead_letters(queue)]
    assert len(errors) == 2 and all("inbox conflict" in error for error in errors)


@pytest.mark.parametrize("second, listed", [("order-7", 2), (None, 0)])
def test_a_message_without_an_identity_is_listed_although_it_shares_a_transaction(
    app, broker, database, queue, second, listed
):
    outbox_row = "0f8fad5b-d9cb-469f-a165-000{}6f626f78".format
    app.worker(queue, book_payload)
    for name in outbox_row(1), second or outbox_row(2):
        broker.push(queue, ["pay"], transactionId=name)
    eventually(lambda: database.value("SELECT count(*) FROM ledger") == 2)
    database.execute("UPDATE queen.inbox SET created_at = now()")  # As if by one transaction.
    database.execute(list_lost_work("-infinity"))
    assert database.value("SELECT count(*) FROM queen.inbox_lost WHERE key !~ '#'") == listed


def test_an_override_is_listed_as_lost_work(app, broker, database, queue, out):
    def finish(job, data):
        name = f"0f8fad5b-d9cb-469f-a165-000{job}6f626f78"
        broker.push(queue, [data], "p", transactionId=name)

    def wait_for(*expected):
        count = "SELECT count(*) FROM ledger"
        eventually(lambda: (database.value(count), len(broker.dead_letters(out))) == expected)

    broker.configure(queue, dedupWindowSeconds=0)
    app.worker(queue, lambda step: step.push(out, step.data))
    app.worker(out, book_payload)
    finish(1, "first")
    finish(1, "pay")
    wait_for(1, 1)
    broker.api("dlq/replay", {"queue": out})
    wait_for(2, 0)
    moment = "-infinity"
    # Each round is a restore. Repeating one output must not take the other off the list.
    for conflicts, (repeated, moved) in enumerate([("first", "pay"), ("pay", "first")] * 2, 1):
        database.execute(list_lost_work(moment))
        moment = database.value("SELECT now()::text")
        finish(1, repeated)
        finish(2, moved)
        wait_for(2, conflicts)
        finish(1, moved)
        eventually(lambda: database.value("SELECT count(*) FROM queen.inbox_lost") == 0)


def book_and_react(step: Scope, reaction: str) -> object:
    """`reaction` says what the application does with an error of the inbox."""
    result = outcome(book_payload, step)
    if isinstance(result, Exception) and reaction != "ignore":
        if reaction == "replace":
            step.send("give_up")
        raise result
    return result


@pytest.mark.parametrize("reaction", ["ignore", "replace"])
def test_a_caught_conflict_is_a_dead_letter_without_a_hook(app, broker, queue, out, reaction):
    def handler(step):
        step.push(out, str(book_and_react(step, reaction)))

    for number in range(2):
        push_output(broker, queue, number, number)
    app.worker(queue, handler, lambda step: step.push(out, "compensated"))
    eventually(lambda: broker.dead_letters(queue) or len(broker.payloads(out)) == 2)
    assert broker.payloads(out) == ["0"]
    assert "inbox conflict" in broker.dead_letters(queue)[0]["errorMessage"]


class Compensation:
    """The handler fails, after its SQL if `books` is set. The hook books a line and pushes it."""

    def __init__(self, app, broker, database, queue, reaction="propagate"):
        self.broker, self.database, self.queue = broker, database, queue
        self.reaction, self.books, self.hook_runs = reaction, False, 0
        broker.configure(queue, retryLimit=0)
        app.worker(queue, self.handle, self.hook, backoff="1s")

    def handle(self, step):
        if self.books:
            book_payload(step)
        raise Throw("declined")

    def hook(self, step):
        self.hook_runs += 1
        step.data = "refund"
        line = book_and_react(step, self.reaction)
        step.push(f"{self.queue}.out", str(line))

    def expect(self, letters, refunds):
        """Returns the error of the newest dead letter."""
        broker, queue = self.broker, self.queue
        eventually(lambda: broker.advance(1000) and len(broker.dead_letters(queue)) == letters)
        assert broker.payloads(f"{queue}.out") == ["refund"] * refunds
        assert self.database.value("SELECT count(*) FROM ledger WHERE line = 'refund'") == refunds
        self.newest = broker.dead_letters(queue)[-1]
        return self.newest["errorMessage"]

    def replay(self):
        self.broker.api(f"dlq/{self.newest['id']}/replay", {"deliverTo": "group"})


@pytest.mark.parametrize("reaction", ["propagate", "ignore", "replace"])
def test_a_hook_waits_while_its_lost_work_is_listed(app, broker, database, queue, reaction):
    case = Compensation(app, broker, database, queue, reaction)
    broker.push(queue, ["lost"])
    case.expect(letters=1, refunds=1)
    database.execute(list_lost_work("-infinity"))
    broker.push(queue, ["unrelated"])
    eventually(lambda: broker.advance(1000) and case.hook_runs > 2)
    case.expect(letters=1, refunds=1)
    database.execute("DELETE FROM queen.inbox_lost")
    assert "conflict" not in case.expect(letters=2, refunds=2)


def test_an_operator_can_skip_the_sql_of_a_waiting_hook(app, broker, database, queue, out):
    def hook(step):
        step.data = "refund"
        results.append(result := outcome(book_payload, step))
        step.push(out, str(result))

    def fail(step):
        raise Throw("declined")

    results = []
    broker.configure(queue, retryLimit=0)
    broker.push(queue, ["refund"])
    app.worker(queue, fail, hook, backoff="1s")
    eventually(lambda: broker.dead_letters(queue))
    database.execute(list_lost_work("-infinity"))
    broker.push(queue, ["refund"])
    eventually(lambda: len(results) > 1)
    (key,) = re.findall(r'inbox key "(.*?)"', str(results[1]))
    database.execute("INSERT INTO queen.inbox (key, result) VALUES (%s, '\"skipped\"')", key)
    eventually(lambda: broker.advance(1000) and broker.payloads(out) == ["refund", "skipped"])
    assert database.value("SELECT count(*) FROM ledger") == 1


@pytest.mark.parametrize("reaction", ["propagate", "ignore", "replace"])
def test_the_dead_letter_names_a_conflict_of_its_hook_and_how_to_apply_it(
    app, broker, database, queue, reaction
):
    case = Compensation(app, broker, database, queue, reaction)
    push_output(broker, queue, 0, "first")
    case.expect(letters=1, refunds=1)
    push_output(broker, queue, 1, "second")
    error = case.expect(letters=2, refunds=1)
    assert error.startswith("inbox conflict in the dead-letter hook") and "declined" in error
    case.replay()
    assert case.expect(letters=2, refunds=1) == error
    (key,) = re.findall(r'"(consent#.*?)"', error)
    database.execute("INSERT INTO queen.inbox (key, result) VALUES (%s, 'true')", key)
    case.replay()
    assert "conflict" not in case.expect(letters=2, refunds=2)


def test_consent_for_a_hook_does_not_override_the_handlers_conflict(app, broker, database, queue):
    case = Compensation(app, broker, database, queue)
    case.books = True
    push_output(broker, queue, 0, "first")
    case.expect(letters=1, refunds=1)
    case.books = False
    push_output(broker, queue, 1, "second")
    (key,) = re.findall(r'"(consent#.*?)"', case.expect(letters=2, refunds=1))
    database.execute("INSERT INTO queen.inbox (key, result) VALUES (%s, 'true')", key)
    case.books = True
    case.replay()
    assert case.expect(letters=2, refunds=1).startswith("inbox conflict: an earlier step")
    assert database.value("SELECT count(*) FROM ledger WHERE line = 'second'") == 0


def test_consent_for_a_handler_does_not_override_the_hooks_conflict(app, broker, database, queue):
    case = Compensation(app, broker, database, queue)
    case.books = True
    push_output(broker, queue, 0, "first")
    case.expect(letters=1, refunds=1)
    push_output(broker, queue, 1, "second")
    assert case.expect(letters=2, refunds=1).startswith("inbox conflict: an earlier step")
    case.replay()
    assert case.expect(letters=2, refunds=1).startswith("inbox conflict in the dead-letter hook")
    assert database.value("SELECT count(*) FROM ledger WHERE line = 'second'") == 1


def test_an_undo_keeps_listed_the_message_that_had_its_position(app, broker, database, queue, out):
    """A step emits a and b, of which only a is applied. Its repeat emits b first, which fails."""
    outputs, turns = iter(["ab", "ba"]), iter(["apply", "omit", "fail", "apply", "apply"])

    def emit(step):
        for line in next(outputs):
            step.push(out, line)

    def handle(step):
        if (turn := next(turns)) != "omit":
            book_payload(step)
        if turn == "fail":
            raise Throw("declined")
        step.push(f"{out}.done", turn)

    def undo(step):
        step.inbox(lambda sql: sql.query("DELETE FROM ledger WHERE line = 'b'"), undo=True)

    broker.configure(queue, dedupWindowSeconds=0)
    broker.configure(out, retryLimit=0)
    app.worker(queue, emit)
    app.worker(out, handle, undo)
    for done in 2, 3:
        broker.push(queue, [1], transactionId="0f8fad5b-d9cb-469f-a165-70866f626f78")
        eventually(lambda: len(broker.payloads(f"{out}.done")) == done)
    assert database.execute("SELECT line FROM ledger") == [("a",)]
    database.execute(list_lost_work("-infinity"))
    assert database.value("SELECT count(*) FROM queen.inbox_lost WHERE key ~ '#'") == 1
    database.execute("DROP TABLE queen.inbox_lost")
    broker.api("dlq/replay", {"queue": out})
    eventually(lambda: database.value("SELECT count(*) FROM ledger") == 2)


def test_the_identity_header_has_its_own_allowance(broker, queue):
    full = {f"h{index:02}": "x" * 125 for index in range(64)}
    for size, accepted in (512, True), (513, False):
        item = {"queue": queue, "payload": 1, "headers": {**full, "x-queen-identity": "x" * size}}
        status, _ = broker.request("POST", "push", {"items": [item]})
        assert status == (201 if accepted else 400)
