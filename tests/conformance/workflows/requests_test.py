"""Progress and replies."""

import pytest
from harness.driver import SdkError
from harness.proxy import DROP
from harness.workflows import HOUR_MS, receive, seq, signal_message


def request(flow, name, value=None, **options):
    return flow.call("request", "r", name, value, **{"timeout": "2m", **options})


def test_an_open_run_adopts_progress_which_needs_no_worker_to_read(deploy):
    flow = deploy(seq(receive("a"), receive("b")))
    flow.start()
    flow.settle()
    flow.stop()
    flow = deploy(seq(["progress", 0], receive("a"), ["progress", {"done": 1}], receive("b")))
    flow.signal("a")
    assert flow.record()["format"] == 1
    flow.stop()
    assert flow.call("status", "r")["progress"] == {"done": 1}


def test_too_much_progress_blocks_the_run(deploy):
    flow = deploy(["progress", "x" * 4096])
    flow.start()
    assert "limit is 4096" in flow.record()["error"]["message"]


def test_a_repeated_key_applies_once_and_a_reply_lasts_an_hour(deploy):
    flow = deploy(["serve", 3])
    flow.start(data=0)
    assert request(flow, "ask", "a", key="k") == request(flow, "ask", "b", key="k") == ["a", 1]
    flow.advance(HOUR_MS + 1000)
    flow.signal("ask")
    assert request(flow, "ask", "c", key="last") == ["c", 3]
    assert flow.keys(".replies") == ["1/r/last"]
    with pytest.raises(SdkError, match="ended without a reply"):
        request(flow, "ask")


def test_a_request_is_rejected_times_out_or_ends_with_a_restart(deploy):
    flow = deploy(["restart", seq(["refuse", "bad"], receive("ignored"))])
    flow.start()
    with pytest.raises(SdkError, match="refused"):
        request(flow, "bad")
    with pytest.raises(SdkError, match="has not replied after 10 ms"):
        request(flow, "bad", key="carried", timeout="10ms")
    with pytest.raises(SdkError, match="ended without a reply"):
        request(flow, "ignored")
    with pytest.raises(SdkError, match="refused"):
        request(flow, "bad", key="carried")


def test_a_run_stores_all_replies_before_it_ends(deploy):
    flow = deploy(["last", receive("go"), ["serve", 90]])
    flow.start(data=0)
    flow.push(*({**signal_message("ask", n), "replyTo": str(n)} for n in range(90)))
    flow.signal("go")
    assert flow.result() == len(flow.keys(".replies")) == 90


def test_a_run_that_replaces_another_has_its_own_request_keys(deploy):
    flow, key = deploy(["serve", 1]), "k" * 200
    for value in "abc":
        assert flow.call("start", "r", 0, again=True)["started"]
        assert request(flow, "ask", value, key=key) == request(flow, "ask", key=key) == [value, 1]


def test_callers_that_wait_together_get_their_own_results(deploy):
    flow = deploy(receive("go"))
    ids = [*map(str, range(10)), "0"]
    results = [flow.begin("result", run_id, timeout="100s") for run_id in ids]
    for run_id in ids[:-1]:
        flow.push({"type": "start"}, signal_message("go", run_id), run_id=run_id)
    assert [each.wait()["value"] for each in results] == ids


def test_execute_outlasts_an_outage_that_exhausts_the_retries_of_its_start(deploy, proxy):
    flow, failures = deploy(["input"]), iter([DROP] * 7)
    proxy.rule = lambda request: next(failures, None) if b'"queued"' in request.body else None
    assert flow.call("execute", "r", 7, timeout="100s") == 7
    assert not list(failures)


@pytest.mark.parametrize("form", ["added", "moved"])
def test_a_reply_that_corrected_code_gives_to_an_earlier_request_is_stored(deploy, form):
    def answer(value):
        return ["answer", "ask", ["value", value]]

    flow = deploy(seq(receive("ask"), answer("bob"), receive("end")))
    flow.start()
    flow.push(*({**signal_message("ask"), "replyTo": key} for key in ("ann", "bob")))
    flow.advance(HOUR_MS + 1000)
    flow.stop()
    flow = deploy(
        seq(answer("ann"), answer("bob") if form == "added" else receive("ask"), receive("end"))
    )
    assert request(flow, "ask", key="ann") == "ann"
    assert flow.keys(".replies") == ["1/r/ann"]
