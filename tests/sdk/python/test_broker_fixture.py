"""`queen_sdk.testing`, with scripted responses in place of its broker."""

import itertools
import os
import socket
import threading
from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock, Mock

import pytest

from queen_sdk import Queue
from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.testing import Broker, Fork, process
from queen_sdk.testing.crashes import GROUP, CrashPlan
from queen_sdk.testing.proxy import FaultProxy, _without_next


def broker_with(**members):
    broker = Broker.__new__(Broker)
    vars(broker).update(members, _relays=[])
    return broker


def at(seconds):
    return f"2026-01-01T00:00:{seconds:09.6f}Z"


@pytest.mark.parametrize("read, time", [("messages", "createdAt"), ("dead_letters", "failedAt")])
def test_every_page_is_read_and_sorted_by_time_partition_and_offset(read, time):
    keys = list(itertools.product("12", "ab", (0, 9, 10)))
    rows = [{time: key[0], "partition": key[1], "offset": key[2]} for key in keys]
    if read == "dead_letters":
        rows[0]["offset"] = None
    pages = [{"messages": rows[::-1][start : start + 5]} for start in range(0, 20, 5)]
    broker = broker_with(_get=Mock(side_effect=pages))
    assert getattr(broker, read)(Queue("q")) == rows
    queries = [call.args[1] for call in broker._get.call_args_list]
    assert [query["offset"] for query in queries] == [0, 5, 10, 12]
    assert (queries[-1]["queue"], "from" in queries[-1]) == ("q", read == "messages")


def test_advance_stops_at_the_earliest_timer_or_token():
    limits = [{"state": "rate limit", "until": until} for until in (None, at(3), at(2))]
    for due, rows, expected in [
        (None, [], [5000]),
        (9, [], [5000]),
        (0, [], [1, 4999]),
        (4.999, [], [4999, 1]),
        (1.0001, limits, [1001, 3999]),
        (4, [{"state": "retry delay", "until": at(1)}, *limits], [2000, 3000]),
    ]:
        first = {"now": at(0), "next": None if due is None else {"at": at(due)}}
        broker = broker_with(settle=Mock(), _workers=lambda: "ab")
        broker._move_clock = Mock(side_effect=[first, None, {"now": at(0), "next": None}, None])
        broker._explain = Mock(side_effect=[[], rows, [], []])
        broker.advance("5s")
        assert [call.args[0] for call in broker._move_clock.call_args_list[1::2]] == expected
        assert broker.settle.call_count == len(expected) + 1


def test_a_broker_is_settled_only_if_no_worker_has_or_can_get_work():
    idle = Fake(subscribed=True, busy_partitions=[])
    for status, states, leased, expected in [
        (idle, ["retry delay"], 1, None),
        (Fake(subscribed=False), [], 0, "not polled"),
        (Fake(subscribed=True, busy_partitions=["p"]), [], 0, "is handling"),
        *((idle, ["paused", s], 0, s) for s in ("ready", "leased", "concurrency limit")),
        (idle, ["paused", "rate limit"], 0, None),
        (idle, ["paused", "rate limit"], 1, "pop is in progress"),
    ]:
        workers, admin = [Mock(status=idle), Mock(status=status)], Mock()
        admin.admin.get_flow.return_value = {"leased": leased}
        rows = {workers[0]: [], workers[1]: [{"partition": "p", "state": s} for s in states]}
        work = broker_with(_workers=lambda: workers, _explain=rows.get, _admin=admin)._find_work()
        assert expected in work if expected else work is None
    admin.admin.get_flow.return_value = {"leased": 0}
    explain = Mock(side_effect=[[{"partition": "p", "state": s}] for s in ("rate limit", "ready")])
    assert "ready" in broker_with(_explain=explain, _admin=admin)._find_deliverable(Mock())
    changing = Mock(side_effect=[[], [Mock(status=idle)]])
    assert "keep receiving" in broker_with(_workers=changing)._find_work()


def test_settle_reports_what_is_still_busy(monkeypatch):
    times = Mock(side_effect=[Fake(elapsed=seconds) for seconds in (10, 11, 13)])
    monkeypatch.setattr("queen_sdk.testing.broker.os", Fake(times=times))
    broker = broker_with(settle_timeout="2s", _process=Mock(), _find_work=Mock(side_effect="ab"))
    with pytest.raises(TimeoutError, match="after 2s: b$"):
        broker.settle()
    assert broker._process.check_running.call_count == 2


def test_each_fault_applies_once_and_a_lease_is_expired_until_it_is_gone():
    broker = broker_with(_crash_plan=None, _move_clock=Mock())
    broker._leases_to_lose, broker._answers_to_lose = threading.Semaphore(0), threading.Semaphore(0)
    broker._post = Mock(side_effect=[{"success": each} for each in (True, True, False)])
    broker.lose_next_lease()
    broker.lose_next_answer()
    bodies = b"{}", b'{"steps":[{"requiredLeases":["a"]},{}]}', b'{"requiredLeases":["b"]}'
    assert list(map(broker._inject_faults, bodies)) == [True, False, False]
    assert broker._post.call_args.args == ("/api/v1/lease/a/extend", {"seconds": 1})
    assert [call.args for call in broker._move_clock.call_args_list] == [(1000,)] * 3


def test_a_scenario_is_crashed_at_each_commit_and_must_keep_its_result():
    def play(commits, *results):
        async def scenario(run_id):
            ack = {"consumerGroup": GROUP, "leaseId": "l"}
            broker._crash_plan.lease_to_lose([{"operations": [ack]}] * commits)
            runs[run_id] = broker._crash_plan.at_commit
            result = results[len(runs) - 1]
            return result() if callable(result) else result

        broker, runs = broker_with(settle_async=AsyncMock(), _run_numbers=itertools.count()), {}
        result = run_to_end(broker.crash_at_every_operation(scenario))
        return result, list(runs.values()), broker._crash_plan

    assert play(2, *"aaaa") == ("a", [0, 1, 2, 3], None)
    with pytest.raises(AssertionError, match="from 'a' to 'b'") as raised:
        play(2, *"aab")
    assert raised.value.__notes__ == ["after a crash at commit 2"]
    charges = []
    with pytest.raises(AssertionError, match=r"from \{'card': \[5\]\} to \{'card': \[5, 5\]\}"):
        play(1, *[lambda: charges.append(5) or {"card": charges}] * 3)
    # Neither has a copy that equals it.
    for result in object(), [threading.Lock()]:
        assert play(1, *[result] * 3)[0] == result
    with pytest.raises(ValueError, match="no workflow"):
        play(0, "a")
    steps = [{"operations": [{"consumerGroup": GROUP, "leaseId": name}]} for name in "ab"]
    assert [CrashPlan(n).lease_to_lose([{}, *steps]) for n in range(4)] == [None, "a", "b", None]


def test_close_stops_the_workers_and_removes_the_node_although_a_client_fails():
    parts = Mock()
    parts.first.close.side_effect = OSError
    broker = broker_with(_clients=[parts.first, parts.second], _urls=set(), _proxy=parts.proxy)
    broker._process, broker._workers = parts.process, lambda: [parts.worker]
    with pytest.raises(OSError):
        broker.close()
    expected = "worker.begin_close second.close first.close proxy.close process.remove"
    assert [call[0] for call in parts.mock_calls] == expected.split()


def test_the_proxy_inspects_only_commits_and_strips_the_pop_of_a_lost_one():
    def request(target, body):
        return b"POST /api/v1/%b HTTP/1.1\r\nContent-Length: %d\r\n\r\n%b" % (
            target,
            len(body),
            body,
        )

    steps, pop = b'{"steps":[{"a":[],"next":{"queue":1}}', b'],"next":{"queue":"q"}}'
    kept = request(b"transaction?dryRun=true", b"1") + request(b"transaction", b"2")
    proxy, upstream, lose = Fake(_on_transaction=Mock(side_effect=[0, 1])), Mock(), Mock()
    writer, reader = socket.socketpair()
    with reader:
        with writer:
            writer.sendall(kept + request(b"steps", steps + pop) + request(b"push", b"cut")[:-1])
        FaultProxy._forward_requests(proxy, reader, upstream, lose)
    forwarded = b"".join(call.args[0] for call in upstream.sendall.call_args_list)
    assert (forwarded, lose.set.call_count) == (kept + request(b"steps", steps + b"]}"), 1)
    assert _without_next(b'{"operations":[' + pop) == b'{"operations":[' + pop


def test_a_node_gets_the_tests_settings_and_none_of_the_developers(tmp_path, monkeypatch):
    names = "QUEEN_A", "JWT_A", "DEFAULT_A", "LOG_LEVEL", "METRICS_FLUSH_MS", "OTHER_A"
    script = f'echo "$* ${"$".join(names)} $QUEEN_RAFT_DISK_HIGH_PCT"'
    # The temporary directory may forbid execution, so the shell gets the script as an argument.
    monkeypatch.setenv("QUEEND", "/bin/sh")
    arguments = ["-c", f"{script}; exit 3", "sh"]
    monkeypatch.setattr(process, "fork_arguments", lambda fork: [*arguments, fork.archive])
    for name in names:
        monkeypatch.setenv(name, name)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with pytest.raises(RuntimeError, match="status 3:\ndir OTHER_A 9\n"):
        process.BrokerProcess({"QUEEN_RAFT_DISK_HIGH_PCT": "9"}, Fork("dir"))
    assert os.listdir(tmp_path) == []


def test_the_program_comes_from_the_variable_the_package_or_the_path(tmp_path, monkeypatch):
    package = Fake(origin=str(tmp_path / "__init__.py"))
    monkeypatch.setattr(process, "importlib", Fake(util=Fake(find_spec=lambda name: package)))
    monkeypatch.setattr(process, "shutil", Fake(which=Mock(side_effect=[None, "on path"])))
    monkeypatch.setenv("QUEEND", "")
    with pytest.raises(FileNotFoundError, match="set QUEEND"):
        process._find_broker()
    assert process._find_broker() == "on path"
    (tmp_path / "bin/queend").mkdir(parents=True)
    assert process._find_broker() == str(tmp_path / "bin/queend")
    monkeypatch.setenv("QUEEND", "configured")
    assert process._find_broker() == "configured"
