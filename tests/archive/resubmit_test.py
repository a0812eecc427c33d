"""Every kind of write, lost by a restore and then repeated or reported by `archive resubmit`.

A scenario has its own queue and three parts: before the restored moment, after it, and after the
command. Its second `yield` has a phrase for each line that the command must print about it.
"""

import itertools
import json
from datetime import date

import pytest
from queen_testing import eventually, token
from queen_testing.archive import Archive
from queen_testing.processes import Processes

HOUR_MS = 3_600_000
SOON_MS = 500  # The lost history's manual clock never gets this far.
UUID = "01a2d3f4-7046-70b2-8519-c2e232e281cb"
SCENARIOS = {}


def scenario(function):
    SCENARIOS[function.__name__] = function
    return function


class Subject:
    """A queue, first on the lost node and then on the restored one."""

    def __init__(self, node, name):
        self.node, self.name = node, name

    def configure(self, **options):
        self.node.configure(self.name, **options)

    def push(self, payload, **fields):
        return self.node.push(self.name, [payload], "p", **fields)[0]["status"]

    def pop(self, **query):
        return self.node.pop(self.name, **query)

    def drain(self, **query):
        batches = iter(lambda: self.pop(autoAck="true", **query), [])
        return [message["data"] for batch in batches for message in batch]

    def timer_operation(self, **fields):
        names = {"queue": self.name, "partition": "p", "timerKey": "p/j", "txn": "j"}
        if fields.get("op") == "cancel":
            return names | {name: fields[name] for name in fields.keys() & {"op", *names}}
        return {"op": "schedule", "data": "timer", "delayMs": HOUR_MS} | names | fields

    def schedule(self, **fields):
        self.node.api("timers", {"operations": [self.timer_operation(**fields)]})

    def timer(self):
        return self.node.api(f"timers/{self.name}/p/j")

    def fire(self):
        count = len(self.node.records(self.name, "p"))
        self.node.advance(10)
        eventually(lambda: len(self.node.records(self.name, "p")) > count, "the timer fires")

    def cancel(self, kind):
        assert self.node.request("DELETE", f"{kind}/{self.name}/p/j")[1]["status"] == "cancelled"

    def commit(self, *acks, **rest):
        push = {"type": "push", "queue": self.name, "partition": "p", "payload": "output"}
        operations = [*({**ack, "type": "ack"} for ack in acks), push | {"transactionId": "j"}]
        assert self.node.api("transaction", {"operations": operations, **rest})["success"]


@scenario
def a_restored_timer_fires_once(queue):
    queue.schedule(delayMs=1)
    yield
    queue.fire()
    yield []
    assert queue.drain() == ["timer"]


@scenario
def messages_keep_their_order_ids_and_contents(queue):
    yield
    queue.push(2**70, transactionId="j", messageUuid=UUID, traceId=UUID, headers={"h": "v"})
    queue.node.push(queue.name, [None, *range(600)], "p")
    yield []
    [first] = queue.pop(batch=1, autoAck="true")
    fields = [first[name] for name in ("data", "transactionId", "id", "traceId", "headers")]
    assert fields == [2**70, "j", UUID, UUID, {"h": "v"}]
    assert queue.drain() == [None, *range(600)]


@scenario
def a_new_queue_keeps_its_options_and_job_names(queue):
    yield
    queue.configure(unordered=True, retryDelay=0)
    queue.push(1, transactionId="a/b")
    options = queue.node.api(f"resources/queues/{queue.name}")["options"]
    yield []
    assert queue.node.api(f"resources/queues/{queue.name}")["options"] == options
    assert queue.push(1, transactionId="a/b") == "duplicate"
    assert queue.drain() == [1]


@scenario
def a_cancelled_job_stays_cancelled(queue):
    queue.configure()
    yield
    queue.configure(unordered=True)
    queue.push(1, transactionId="j")
    queue.cancel("jobs")
    yield ["options"]  # `unordered` also changed idlePartitionSeconds.
    assert queue.drain() == []


@scenario
def a_cancellation_covers_only_earlier_jobs_of_its_name(queue):
    queue.configure(unordered=True)
    yield
    queue.configure(dedupWindowSeconds=0)
    for number in 1, 2:
        queue.push(number, transactionId="j")
    queue.cancel("jobs")
    queue.push(3, transactionId="j")
    yield ["options", "suffix", "suffix"]
    assert queue.drain() == [3]


@scenario
def the_cancelled_job_of_a_step_is_reported(queue):
    queue.configure(unordered=True)
    queue.push("input")
    yield
    queue.commit(*queue.pop())
    queue.cancel("jobs")
    yield ["if a step pushes it"]


@scenario
def a_reused_id_loses_no_message(queue):
    queue.configure()
    yield
    queue.configure(dedupWindowSeconds=0)
    for number in range(3):
        queue.push(number, transactionId="j")
    yield ["options", "suffix", "suffix"]
    assert queue.drain() == [0, 1, 2]


@scenario
def an_id_that_the_restored_queue_has_is_reported(queue):
    queue.push(1, transactionId="j")
    yield
    queue.configure(dedupWindowSeconds=0)
    queue.push(2, transactionId="j")
    queue.push(3)
    yield ["options", "already has"]
    assert queue.drain() == [1, 3]


@scenario
def a_cancelled_timer_is_cancelled_again(queue):
    queue.schedule()
    yield
    queue.cancel("timers")
    queue.schedule()
    queue.cancel("timers")
    yield []
    assert not queue.timer()["found"]


@scenario
def a_cancelled_job_that_fires_at_startup_does_not_run(queue):
    queue.configure(unordered=True)
    queue.schedule(delayMs=SOON_MS)
    yield
    queue.cancel("jobs")
    yield []
    assert queue.drain() == []


@scenario
def a_cancelled_message_that_fires_at_startup_is_reported(queue):
    queue.schedule(delayMs=SOON_MS, messageUuid=UUID)
    yield
    queue.cancel("timers")
    yield ["came due"]
    assert [message["id"] for message in queue.pop()] == [UUID]


@scenario
def a_postponed_job_that_fires_at_startup_runs_once(queue):
    queue.configure(unordered=True)
    queue.schedule(delayMs=SOON_MS)
    yield
    queue.schedule(delayMs=SOON_MS + 1, data="new")
    yield ["same txn", "set with the suffix"]
    eventually(lambda: not queue.timer()["found"], "the replacement fires")
    assert queue.drain() == ["new"]


@scenario
def a_timer_that_fires_at_startup_does_not_suppress_its_fired_replacement(queue):
    queue.schedule(delayMs=SOON_MS)
    yield
    queue.schedule(delayMs=1, data="new")
    queue.fire()
    yield ["came due", "same txn", "pushed with the suffix"]
    assert queue.drain() == ["timer", "new"]


@scenario
def a_timeout_that_fires_before_its_step_cancels_it_is_reported(queue):
    queue.schedule(delayMs=SOON_MS)
    yield
    queue.push("input")
    queue.commit(*queue.pop(), timers=[queue.timer_operation(op="cancel")])
    yield ["before that step"]
    assert queue.drain() == ["timer", "input"]


@scenario
def a_pending_timeout_is_left_to_the_step_that_cancels_it(queue):
    queue.schedule()
    yield
    queue.push("input")
    queue.commit(*queue.pop(), timers=[queue.timer_operation(op="cancel")])
    yield []
    assert queue.timer()["found"]


@scenario
def a_replaced_timer_is_not_early(queue):
    queue.schedule()
    yield
    queue.schedule(delayMs=2 * HOUR_MS, messageUuid=UUID)
    due = queue.timer()["deliverAt"]
    yield []
    assert queue.timer()["messageId"] == UUID and queue.timer()["deliverAt"] >= due
    assert queue.timer()["txn"] == "j"


@scenario
def a_lost_timer_that_fired_keeps_its_place(queue):
    yield
    queue.schedule(delayMs=1)
    queue.fire()
    queue.push("later")
    yield []
    assert queue.drain() == ["timer", "later"] and not queue.timer()["found"]


@scenario
def an_interval_keeps_its_remaining_runs(queue):
    yield
    queue.schedule(delayMs=1, every=HOUR_MS, count=3, catchUp="all")
    queue.fire()
    yield ["restarts at run 1"]
    assert queue.drain() == ["timer"]
    assert [queue.timer()[name] for name in ("every", "count", "catchUp")] == [HOUR_MS, 2, "all"]


@scenario
def the_lost_run_of_a_cancelled_interval_is_reported(queue):
    queue.schedule(delayMs=100, every=HOUR_MS)
    yield
    queue.node.advance(100)
    eventually(lambda: queue.node.records(queue.name, "p"), "the timer fires")
    queue.cancel("timers")
    yield ["after this run"]
    assert not queue.timer()["found"]


@scenario
def a_firing_between_two_steps_is_reported_unless_the_second_handles_it(queue):
    def step(source):
        acks = [{**each, "type": "ack"} for each in queue.node.pop(source, batch=1)]
        timers = [queue.timer_operation(delayMs=1)]
        assert queue.node.api("transaction", {"operations": acks, "timers": timers})["success"]
        queue.fire()

    queue.configure(dedupWindowSeconds=0)
    queue.node.push("two-inputs", [1, 2])
    yield
    for source in "two-inputs", queue.name, "two-inputs":
        step(source)
    yield ["between two steps"]


@scenario
def the_overdue_deadline_of_a_run_is_reported(queue):
    deadline = {"queue": f"wf.{queue.name}", "delayMs": SOON_MS}
    queue.schedule(**deadline)
    yield
    queue.push("input")
    queue.commit(*queue.pop(), timers=[queue.timer_operation(op="cancel", **deadline)])
    yield ["may now time out"]


@scenario
def a_calendar_keeps_its_schedule(queue):
    yield
    queue.schedule(cron="0 9 * * *", timeZone="Europe/Berlin", until="2099-01-01T00:00:00Z")
    lost = queue.timer()
    yield []
    for name in "cron", "timeZone", "until", "txn", "deliverAt":
        assert queue.timer()[name] == lost[name]


@scenario
def a_calendar_beyond_the_longest_delay_is_set(queue):
    yield
    queue.schedule(cron=f"0 0 1 {(date.today().month + 5) % 12 + 1} *", delayMs=None)
    due = queue.timer()["deliverAt"]
    yield []
    assert queue.timer()["deliverAt"] == due


@scenario
def an_id_like_that_of_a_replay_is_pushed(queue):
    yield
    queue.push(1, transactionId=f"dlq:{UUID}")
    yield []
    assert queue.drain() == [1]


@scenario
def the_expired_key_of_a_step_is_reported(queue):
    queue.node.kv("put", "values", queue.name, value=1, ttlSeconds=1)
    queue.push("input")
    yield
    put = {"op": "put", "ns": "values", "key": queue.name, "value": 2, "ttlSeconds": 1}
    queue.commit(*queue.pop(), kv=[put])
    yield ["expire"]


@scenario
def a_redeclared_timer_is_reported(queue):
    queue.schedule()
    yield
    queue.schedule(op="ensure", data="new", txn="no job")
    yield ["declared again"]


@scenario
def an_overdue_timeout_that_a_step_cancelled_does_not_fire(queue):
    yield
    queue.push("input")
    queue.schedule(delayMs=100)
    queue.commit(*queue.pop(), timers=[queue.timer_operation(op="cancel")])
    yield ["now overdue"]
    assert queue.drain() == ["input"] and not queue.timer()["found"]


@scenario
def the_cancelled_timer_of_a_step_is_reported(queue):
    queue.push("input")
    yield
    queue.commit(*queue.pop(), timers=[queue.timer_operation()])
    queue.cancel("timers")
    yield ["after that step"]
    assert queue.drain() == ["input"]


@scenario
def a_step_without_a_lease_is_left_to_its_worker(queue):
    queue.push("input")
    yield
    [message] = queue.pop()
    queue.node.api("ack", {**message, "status": "retry"})
    queue.commit({name: message[name] for name in ("partitionId", "transactionId")})
    yield ["acked without a lease"]
    assert queue.drain() == ["input"]


def give_up(queue, status):
    queue.configure(unordered=True, retryDelay=HOUR_MS)
    yield
    queue.push(1)
    [job] = queue.pop()
    queue.node.api("ack", {**job, "status": "failed"})
    ack = {name: job[name] for name in ("partitionId", "transactionId")}
    assert queue.node.api("ack", ack | {"status": status})[0]["success"]
    yield ["if an operator had given up"]


@scenario
def a_job_that_an_operator_completed_is_reported(queue):
    yield from give_up(queue, "completed")


@scenario
def a_leased_job_that_an_operator_completed_is_reported(queue):
    queue.configure(unordered=True)
    yield
    queue.push(1)
    [job] = queue.pop()
    ack = {name: job[name] for name in ("partitionId", "transactionId")}
    assert queue.node.api("ack", ack)[0]["leaseReleased"]
    yield ["acked without a leaseId"]


@scenario
def a_job_that_an_operator_dead_lettered_is_reported(queue):
    yield from give_up(queue, "dlq")


@scenario
def a_cancelled_timer_that_a_step_had_declared_is_reported(queue):
    queue.schedule()
    queue.push("input")
    yield
    queue.commit(*queue.pop(), timers=[queue.timer_operation(op="ensure")])
    queue.cancel("timers")
    yield ["after that step"]
    assert not queue.timer()["found"]


@scenario
def a_retry_across_a_deletion_is_reported(queue):
    queue.configure(dedupWindowSeconds=0)
    queue.push(1, transactionId="j")
    yield
    queue.node.request("DELETE", f"resources/queues/{queue.name}")
    queue.push(2, transactionId="other")
    queue.push(1, transactionId="j")
    yield ["destroy the messages", "a retry of it"]


@scenario
def a_restored_timer_with_the_id_of_a_lost_message_is_reported(queue):
    queue.schedule()
    yield
    queue.push(1, transactionId="j")
    yield ["may drop the timer's message"]


@scenario
def a_pending_timer_keeps_its_dedup_id(queue):
    yield
    queue.schedule(dedupId=UUID)
    yield []
    queue.cancel("timers")
    queue.schedule(dedupId=UUID)
    assert not queue.timer()["found"]


@scenario
def the_dedup_id_of_a_cancelled_timer_is_reported(queue):
    yield
    queue.schedule(dedupId=UUID)
    queue.cancel("timers")
    yield ["dedupId is lost"]


def only(*values):
    return json.dumps([{"field": "data", "op": "in", "value": values}])


@scenario
def a_changed_filter_applies_to_the_same_messages(queue):
    queue.configure()
    queue.pop(consumerGroup="g", where=only(1))
    yield
    queue.push(2)
    assert queue.drain(consumerGroup="g") == []  # The skip needs no review.
    queue.node.api("consumer-groups/g/subscription", {"queue": queue.name, "where": only(2, 3)})
    queue.push(3)
    yield ["filter change is repeated"]
    assert queue.drain(consumerGroup="g") == [3]


@scenario
def recreated_groups_get_their_new_filters_or_are_reported(queue):
    queue.configure()
    filters = {"changed": (only(1), only(2)), "added": ("", only(2)), "removed": (only(1), "")}
    for group, (old, _) in filters.items():
        queue.pop(consumerGroup=group, where=old or "none")
    yield
    queue.node.request("DELETE", f"resources/queues/{queue.name}")
    for group, (_, new) in filters.items():
        queue.node.request("DELETE", f"consumer-groups/{group}")
        queue.pop(consumerGroup=group, where=new or "none")
    queue.push(2)
    yield ["destroy the messages", "had another filter", "cannot get this filter", "had no filter"]
    assert queue.drain(consumerGroup="changed") == [2]


@scenario
def a_recreated_group_that_conflates_is_reported(queue):
    queue.configure()
    queue.pop(consumerGroup="latest")
    yield
    queue.node.request("DELETE", f"resources/queues/{queue.name}")
    queue.node.request("DELETE", "consumer-groups/latest")
    queue.pop(consumerGroup="latest", conflation="true")
    queue.push(2)
    yield ["destroy the messages", "does not conflate"]
    assert queue.drain(consumerGroup="latest") == [2]


@scenario
def a_new_queue_with_retention_is_reported(queue):
    yield
    queue.configure(retentionEnabled=True, retentionSeconds=3600)
    queue.push(1)
    yield ["QUEEN_RETENTION_HOLD"]


@scenario
def a_task_is_left_to_its_worker(queue):
    queue.node.kv("put", "wf.pay.tasks", "permit", value=1, forever=True)
    yield
    queue.schedule(queue="wf.pay", data={"type": "retry", "task": "token"})
    queue.commit(kv=[{"op": "delete", "ns": "wf.pay.tasks", "key": "permit"}])
    yield []
    assert queue.drain() == [] and not queue.node.api("timers/wf.pay/p/j")["found"]


@scenario
def the_record_of_a_started_run_is_left_to_its_worker(queue):
    workflow = f"wf.{queue.name}"
    runs = {"new": ("start", {}), "reused": ("start", {"again": True}), "failed": ("retry", {})}
    yield
    for run, (kind, fields) in runs.items():
        push = {"type": "push", "queue": workflow, "partition": run, "payload": {"type": kind}}
        record = {"op": "put", "ns": workflow, "key": run, "forever": True}
        record["value"] = {"status": "queued", **fields}
        assert queue.node.api("transaction", {"operations": [push], "kv": [record]})["success"]
    yield ["do not write its record", "do not write its record", "this key"]
    assert [len(queue.node.records(workflow, run)) for run in runs] == [1, 1, 1]


@scenario
def the_key_of_a_producer_is_reported(queue):
    yield
    key = {"op": "put", "ns": "values", "key": queue.name, "value": 1, "forever": True}
    queue.commit(kv=[key], timers=[queue.timer_operation()])
    lock = {"op": "acquire", "name": queue.name, "owner": "o", "ttlSeconds": 60}
    queue.node.api("locks", {"operations": [lock]})
    yield ["this key", "this timer's txn"]
    assert queue.drain() == ["output"] and queue.timer()["found"]


@scenario
def replayed_dead_letters_are_reported(queue):
    yield
    node = queue.node
    queue.push(1)
    for path in "dlq/replay", "dlq/{id}/replay", "messages/{partitionId}/{transactionId}/retry":
        node.api("ack", {**queue.pop()[0], "status": "dlq"})
        body = {"queue": queue.name} if path == "dlq/replay" else {}
        node.api(path.format(**node.dead_letters(queue.name)[0]), body)
    replay = ["became a dead letter", "administrative", "replayed dead letter"]
    yield [*replay, "administrative", *replay, *replay]  # A bulk replay also records its end.
    assert queue.drain() == [1]


@scenario
def new_groups_start_where_they_did(queue):
    yield
    where = json.dumps([{"field": "data", "op": "in", "value": [1, 3]}])
    queue.pop(consumerGroup="first")
    queue.push(1)
    queue.pop(consumerGroup="second", subscriptionMode="new")
    queue.pop(consumerGroup="filtered", subscriptionMode="new", where=where)
    queue.pop(consumerGroup="conflated", subscriptionMode="new", conflation="true")
    queue.node.api("pop", namespace=queue.name, consumerGroup="labelled", subscriptionMode="new")
    queue.push(2)
    queue.push(3)
    yield ["before it started"]  # The label may match the queues of other scenarios' steps.
    assert queue.drain(consumerGroup="first") == [1, 2, 3]
    assert queue.drain(consumerGroup="second") == queue.drain(consumerGroup="labelled") == [2, 3]
    assert queue.drain(consumerGroup="filtered", where=where) == [3]
    assert [each["data"] for each in queue.pop(consumerGroup="conflated")] == [3]


@scenario
def a_recreated_queue_and_group_keep_their_backlog(queue):
    queue.pop(consumerGroup="g")
    queue.node.api("pop", namespace=queue.name, consumerGroup="by-label")
    queue.push(1)
    yield
    queue.node.request("DELETE", "consumer-groups/by-label")
    queue.node.request("DELETE", f"resources/queues/{queue.name}")
    queue.configure(leaseTime=7)
    queue.pop(consumerGroup="g")
    queue.node.api("pop", namespace=queue.name, consumerGroup="by-label", subscriptionMode="new")
    queue.push(2)
    yield ["destroy the messages", "before it started", "other options"]
    assert queue.drain(consumerGroup="g") == queue.drain(consumerGroup="by-label") == [1, 2]


@scenario
def seeks_and_pauses_are_reported(queue):
    queue.pop(consumerGroup="g")
    queue.push(1)
    yield
    queue.node.api(f"consumer-groups/g/queues/{queue.name}/seek", {"toEnd": True})
    queue.node.api(f"consumer-groups/g/queues/{queue.name}/pause", {"paused": True})
    yield ["seek again", "administrative"]


def mark_moment(node):
    node.kv("put", "values", "moment", value=1, forever=True)


def restore(archive, node, **settings):
    """Returns the node as it was before `mark_moment`, and the history that it has lost."""
    node.stop()
    [moment] = archive.history("--entity", "moment")
    lost = archive.run("--history", "--after-entry", moment["entry"]).stdout
    return archive.restore("--before-entry", moment["entry"], secure=True, **settings), lost


def resubmit(processes, node, lost, *flags, **claims):
    access = {"QUEEN_TOKEN": token("admin", **claims), "SSL_CERT_FILE": processes.certificate[0]}
    command = "archive", "resubmit", "-", "--cancellations=repeat", *flags
    return processes.queenctl(node, *command, stdin=lost, **access)


@pytest.fixture(scope="module")
def outcome():
    with Processes() as processes:
        archive = Archive(processes)
        node = archive.start_node(secure=True, QUEEN_CLOCK="manual")
        queues = [Subject(node, name) for name in SCENARIOS]
        runs = {queue.name: SCENARIOS[queue.name](queue) for queue in queues}
        for run in runs.values():
            next(run)
        mark_moment(node)
        phrases = {name: next(run) for name, run in runs.items()}
        node, lost = restore(archive, node)
        for queue in queues:
            queue.node = node
        overdue = [queue for queue in queues if "fires" in queue.name]
        eventually(lambda: not any(queue.timer()["found"] for queue in overdue), "timers fire")
        first, second = (resubmit(processes, node, lost, "--push-rest") for _ in range(2))
        assert first.returncode == 2 and "finished" in first.stderr, first.stderr
        assert "finished after 0 writes" in second.stderr
        yield runs, phrases, first.stdout.splitlines()


@pytest.mark.parametrize("name", SCENARIOS)
def test_after_a_resubmission(outcome, name):
    runs, phrases, lines = outcome
    reasons = [json.loads(line)["reason"] for line in lines if name in line]
    assert len(reasons) == len(phrases[name]), reasons
    assert all(phrase in reason for phrase, reason in zip(phrases[name], reasons)), reasons
    next(runs[name], None)


def test_held_timers_end_as_they_did_in_the_lost_history(archive, processes):
    """Crosses whether a restored timer had fired, who changed it next, and how."""
    node = archive.start_node(secure=True, QUEEN_CLOCK="manual")
    changes = {"cancel": {"op": "cancel"}, "replace": {"data": "new", "delayMs": SOON_MS}}
    cases = itertools.product(("fired", "pending"), ("client", "step", "nobody"), changes)
    queues = {case: Subject(node, "-".join(case)) for case in cases}

    def change_timers(actor):
        for (_, who, how), queue in queues.items():
            if who == actor == "client":
                queue.schedule(**changes[how])
            elif who == actor:
                acks = [{**each, "type": "ack"} for each in queue.node.pop(f"{queue.name}.in")]
                step = {"operations": acks, "timers": [queue.timer_operation(**changes[how])]}
                assert acks and queue.node.api("transaction", step)["success"]

    def waiting_timers():
        run = resubmit(processes, node, lost, "--held-timers")
        assert run.returncode == (2 if run.stdout else 0), run.stderr
        return [json.loads(line)["change"]["queue"] for line in run.stdout.splitlines()]

    for (state, *_), queue in queues.items():
        queue.configure(dedupWindowSeconds=0)
        queue.schedule(delayMs=1 if state == "fired" else SOON_MS)
        node.push(f"{queue.name}.in", [1])
    mark_moment(node)
    for queue in queues.values():
        queue.push("before")
    node.advance(10)
    fired = [queue for case, queue in queues.items() if "fired" in case]
    eventually(lambda: not any(queue.timer()["found"] for queue in fired), "timers fire")
    change_timers("client")
    change_timers("step")
    for queue in queues.values():
        queue.push("after")
    node, lost = restore(archive, node, QUEEN_TIMER_HOLD="true", QUEEN_CLOCK="manual")
    node.advance(HOUR_MS)
    for queue in queues.values():
        queue.node = node
    run = resubmit(processes, node, lost, "--push-rest")
    assert "finished" in run.stderr and "suffix" not in run.stdout, run.stderr
    assert waiting_timers() == ["pending-step-cancel", "pending-step-replace"]
    change_timers("step")
    assert waiting_timers() == []
    node.restart(QUEEN_TIMER_HOLD="false")
    node.wait_until_healthy()
    node.advance(2 * HOUR_MS)
    eventually(lambda: not any(queue.timer()["found"] for queue in queues.values()), "timers fire")
    for (state, who, how), queue in queues.items():
        expected = ["before", "timer", "after"] if state == "fired" else ["before", "after"]
        if who != "nobody" and how == "replace":
            expected.append("new")
        if who == "nobody" and state == "pending":
            expected.append("timer")
        assert queue.drain() == expected, queue.name


def test_what_expires_or_comes_due_during_the_restore_is_reported(archive, processes):
    node = archive.start_node(secure=True, QUEEN_CLOCK="manual")
    overtaken, doors = Subject(node, "overtaken"), Subject(node, "doors")
    overtaken.schedule(timerKey="restored", txn="restored", delayMs=5000)
    doors.configure(maxWaitTimeSeconds=60)
    node.kv("put", "prices", "tea", value=1, ttlSeconds=3600)
    mark_moment(node)
    overtaken.schedule(timerKey="alone", partition="other", delayMs=4000)
    overtaken.schedule(delayMs=4000)
    doors.push("unlock")
    node, lost = restore(archive, node, QUEEN_TIMER_HOLD="true", QUEEN_CLOCK="manual")
    log = archive.run("--restore", LOG_LEVEL="info").stderr
    assert "prices: 0 expired since the restored moment, and 1 will expire" in log
    node.advance(HOUR_MS)
    review = map(json.loads, resubmit(processes, node, lost).stdout.splitlines())
    assert [line["change"]["queue"] for line in review] == ["doors", "overtaken"]


def test_a_declared_timer_pushes_its_last_contents_once(archive, processes):
    node = archive.start_node(secure=True, QUEEN_CLOCK="manual")
    by_client, by_step = queues = Subject(node, "client"), Subject(node, "step")

    def step():
        acks = [{**each, "type": "ack"} for each in by_step.node.pop("input")]
        timers = [by_step.timer_operation(op="ensure", data="new", txn="no job")]
        assert by_step.node.api("transaction", {"operations": acks, "timers": timers})["success"]

    def wait_for_timers():
        eventually(lambda: not any(queue.timer()["found"] for queue in queues), "timers fire")

    for queue in queues:
        queue.schedule(delayMs=SOON_MS)
    node.push("input", [1])
    mark_moment(node)
    by_client.schedule(op="ensure", data="new", txn="no job")
    step()
    node.advance(SOON_MS)
    wait_for_timers()
    node, lost = restore(archive, node, QUEEN_TIMER_HOLD="true")
    by_client.node = by_step.node = node
    assert resubmit(processes, node, lost).returncode == 0
    step()
    node.restart(QUEEN_TIMER_HOLD="false")
    node.wait_until_healthy()
    wait_for_timers()
    assert [queue.drain() for queue in queues] == [["new"], ["new"]]


def test_acks_that_may_hide_an_operator_or_a_step_are_reported(archive, processes):
    node = archive.start_node(secure=True, QUEEN_CLOCK="manual")
    expired, leased, batch = (Subject(node, name) for name in ("expired", "leased", "batch"))
    for queue in expired, leased, batch, batch, batch:
        queue.push("input")
    mark_moment(node)
    messages = [queue.pop(leaseSeconds=1)[0] for queue in (expired, leased)]
    node.advance(2000)
    assert leased.pop()
    for message, status in zip(messages, ("completed", "dlq")):
        ack = {name: message[name] for name in ("partitionId", "transactionId")}
        node.api("ack", ack | {"status": status})
    _, second, _ = batch.pop(batch=3)
    node.api("ack", second | {"through": True})
    batch.commit()  # Below level 11, a step that also acks the first message looks like this.
    node, lost = restore(archive, node)
    review = map(json.loads, resubmit(processes, node, lost, "--push-rest").stdout.splitlines())
    assert [line["change"]["queue"] for line in review] == ["expired", "leased", "batch"]


def test_a_restored_timer_of_a_deleted_queue_yields_to_later_changes(archive, processes):
    queue = Subject(archive.start_node(secure=True), "reminders")
    queue.configure()
    queue.schedule()
    mark_moment(queue.node)
    queue.node.request("DELETE", "resources/queues/reminders")
    queue.schedule()
    queue.cancel("timers")
    queue.node, lost = restore(archive, queue.node)
    assert "finished" in resubmit(processes, queue.node, lost).stderr
    assert not queue.timer()["found"]


def test_a_timer_that_was_set_after_the_restore_is_kept(archive, processes):
    queue = Subject(archive.start_node(secure=True), "reminders")
    mark_moment(queue.node)
    queue.schedule()
    queue.cancel("timers")
    queue.node, lost = restore(archive, queue.node)
    queue.schedule()
    assert "set after the restore" in resubmit(processes, queue.node, lost).stdout
    assert queue.timer()["found"]


def test_a_held_series_that_had_ended_gives_way_to_the_next_timer(archive, processes):
    node = archive.start_node(secure=True, QUEEN_CLOCK="manual")
    queue = Subject(node, "reminders")
    queue.schedule(delayMs=1, every=HOUR_MS, count=1)
    mark_moment(node)
    queue.fire()
    queue.schedule(messageUuid=UUID)
    queue.node, lost = restore(archive, node, QUEEN_TIMER_HOLD="true")
    [line] = resubmit(processes, queue.node, lost).stdout.splitlines()
    assert "after this run" in line
    assert queue.timer()["messageId"] == UUID and queue.drain() == []


def test_a_held_series_is_listed_until_its_step_has_replaced_it(archive, processes):
    queue = Subject(archive.start_node(secure=True), "reminders")
    queue.schedule(delayMs=24 * HOUR_MS, every=24 * HOUR_MS)
    queue.push("input")
    hourly = [queue.timer_operation(every=HOUR_MS)]
    mark_moment(queue.node)
    queue.commit(*queue.pop(), timers=hourly)
    queue.node, lost = restore(archive, queue.node, QUEEN_TIMER_HOLD="true")
    assert "reminders" in resubmit(processes, queue.node, lost, "--held-timers").stdout
    queue.commit(*queue.pop(), timers=hourly)
    assert resubmit(processes, queue.node, lost, "--held-timers").returncode == 0


def test_a_cancelled_job_of_a_step_is_listed_under_its_new_name(archive, processes):
    queue = Subject(archive.start_node(secure=True), "charges")
    queue.push("input")
    old, new = (f"{prefix}-12ec-88f6-b5e8-505a2b2d6957" for prefix in ("01980000", "01990000"))

    def run_step(txn):
        queue.commit(*queue.pop(), timers=[queue.timer_operation(timerKey=f"p/{txn}", txn=txn)])

    mark_moment(queue.node)
    run_step(old)
    queue.schedule(op="cancel", timerKey=f"p/{old}")
    queue.node, lost = restore(archive, queue.node, QUEEN_TIMER_HOLD="true")
    assert "under a new name" in resubmit(processes, queue.node, lost).stdout
    run_step(new)
    assert f"p/{new}" in resubmit(processes, queue.node, lost, "--held-timers").stdout
    queue.schedule(op="cancel", timerKey=f"p/{new}")
    assert resubmit(processes, queue.node, lost, "--held-timers").returncode == 0


def test_the_commands_name_what_may_be_lost_or_repeated(archive, processes):
    node = archive.start_node(secure=True, QUEEN_CLOCK="manual")
    node.push("input", [1])
    until = node.advance(10)["now"]
    node.advance(10)
    Subject(node, "timeouts").schedule(delayMs=1)
    mark_moment(node)
    [message] = node.pop("input")
    node.push("output", [1])
    node.api("ack", {**message, "status": "completed"})
    node, lost = restore(archive, node)
    warnings = resubmit(processes, node, lost, "--dry-run").stderr
    assert "queen.inbox_lost" in warnings and "will push again" in warnings
    undecided = resubmit(processes, node, lost)
    assert undecided.returncode == 1 and "add --push-rest" in undecided.stderr
    assert resubmit(processes, node, lost, "--skip-queue=output").returncode == 2
    assert resubmit(processes, node, lost, "--push-rest").returncode == 0
    assert node.payloads("output", "output") == []
    log = archive.run("--restore", LOG_LEVEL="info").stderr
    assert "queen.inbox_lost" in log and "even if they were cancelled" in log
    assert "occurred twice" not in log and "QUEEN_RETENTION_HOLD" in log
    assert "occurred twice" in archive.run("--restore", "--until", until).stderr


def test_a_resumed_run_judges_timers_by_the_cluster_clock(archive, processes):
    node = archive.start_node(secure=True)
    queue = Subject(node, "timeouts")
    queue.configure(dedupWindowSeconds=86_400)
    queue.schedule()
    mark_moment(node)
    queue.schedule(delayMs=3 * HOUR_MS, data="new")
    node.push("full", [1])
    node, lost = restore(archive, node, QUEEN_CLOCK="manual")
    queue.node = node
    node.kv("put", "queen-resubmit", "clock", value=0, forever=True)  # as an earlier run leaves it
    node.advance(2 * HOUR_MS)
    eventually(lambda: not queue.timer()["found"], "the restored timer fires")
    node.fill("full")
    assert "stopped at entry" in resubmit(processes, node, lost).stderr
    node.configure("full", maxStoredBytes=0)
    assert "set with the suffix" in resubmit(processes, node, lost).stdout
    assert queue.timer()["found"]
    node.advance(2 * HOUR_MS)
    eventually(lambda: not queue.timer()["found"], "the replacement fires")
    assert queue.drain() == ["timer", "new"]


def test_bad_input_writes_nothing_and_a_run_continues_after_a_full_queue(archive, processes):
    node = archive.start_node(secure=True)
    node.configure("free", dedupWindowSeconds=0)
    mark_moment(node)
    for queue in "free", "skipped", "full", "free":
        node.push(queue, [1])
    node, lost = restore(archive, node)
    lines = lost.splitlines(keepends=True)
    for problem, text in {
        "incomplete": "".join(lines[:-1]),
        "without repeats": lost + lost,
        "--no-values": archive.run("--history", "--no-values").stdout,
        "--tenant": lost.replace("-000000000001", "-000000000002"),
    }.items():
        refused = resubmit(processes, node, text)
        assert refused.returncode == 1 and problem in refused.stderr
    assert resubmit(processes, node, lost, "--skip-queue=typo").returncode == 1
    assert "free: 2 messages to push" in resubmit(processes, node, lost, "--dry-run").stderr
    assert node.payloads("free", "free") == []
    node.fill("full")
    stopped = resubmit(processes, node, lost, "--skip-queue=skipped")
    assert stopped.returncode == 2 and "raise the full queue's maxStoredBytes" in stopped.stderr
    node.configure("full", maxStoredBytes=0)
    shorter = "".join(line for line in lines if '"queue":"skipped"' not in line)
    assert "another file" in resubmit(processes, node, shorter).stderr
    assert resubmit(processes, node, lost).returncode == 0
    assert [node.payloads(each, each) for each in ("free", "full", "skipped")] == [[1, 1], [1], []]


@pytest.mark.parametrize("unordered", [False, True])
def test_a_history_that_begins_before_the_restored_moment_is_refused(archive, processes, unordered):
    node = archive.start_node(secure=True)
    queue = Subject(node, "orders")
    queue.configure(dedupWindowSeconds=0, unordered=unordered)
    queue.push("kept", transactionId="j")
    mark_moment(node)
    assert node.request("DELETE", "resources/queues/orders")[0] == 200
    queue.configure(dedupWindowSeconds=0, unordered=unordered)
    queue.push("lost", transactionId="j")
    queue.node, lost = restore(archive, node)
    refused = resubmit(processes, queue.node, archive.run("--history").stdout)
    assert refused.returncode == 1 and "has not lost entry" in refused.stderr
    assert "finished" in resubmit(processes, queue.node, lost).stderr
    assert queue.drain() == ["kept", "lost"]


def test_a_restored_timer_and_the_token_of_another_tenant_are_refused(archive, processes):
    node = archive.start_node(secure=True)
    Subject(node, "orders").schedule()
    mark_moment(node)
    node.push("orders", [1])
    node, lost = restore(archive, node)
    moment = archive.history("--entity", "moment")[0]["entry"]
    flag, mistake = f"--restored=0:{moment - 1}", f"--mistake=0:{moment}"
    whole = archive.run("--history").stdout
    for wrong, problem in {
        flag: "was restored",
        "--restored=1:5": "no entry of group 0",
        "--restored=5": "GROUP:INDEX",
    }.items():
        refused = resubmit(processes, node, whole, wrong)
        assert refused.returncode == 1 and problem in refused.stderr

    assert "omits entries 2 to" in resubmit(processes, node, lost, "--restored=0:1").stderr
    assert "name it with --mistake" in resubmit(processes, node, lost, flag).stderr

    default = "00000000-0000-0000-0000-000000000001"
    other = lost.replace(default, UUID), f"--tenant={UUID}"
    warnings = resubmit(processes, node, *other, "--dry-run").stderr
    assert "without --restored" in warnings and "cannot be checked" in warnings
    node.stop()
    node.start(JWT_TENANT_CLAIM="tenant")
    node.wait_until_healthy()
    for arguments, tenant in (other, default), ([lost], UUID):
        refused = resubmit(processes, node, *arguments, flag, mistake, tenant=tenant)
        assert refused.returncode == 1 and "the history's tenant" in refused.stderr
    accepted = resubmit(processes, node, *other, flag, mistake, tenant=UUID)
    assert accepted.returncode == 0 and "cannot" not in accepted.stderr, accepted.stderr
