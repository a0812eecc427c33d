"""A run that ends or restarts says which work, requests and cancellations it drops."""

import pytest
from harness.driver import SdkError, Throw
from harness.workflows import DAY_MS, HOUR_MS, raising, receive, run, seq, signal_message

FAILING = run("book", raising(Throw("down")), backoff="1h")


@pytest.fixture
def logged(deploy, broker, connect):
    def deploy_logged(program, **options):
        return deploy(program, client=connect(broker, own_process=True), **options)

    return deploy_logged


def request_error(flow, key):
    with pytest.raises(SdkError) as raised:
        flow.call("request", "r", "ask", None, key=key, timeout="2m")
    return str(raised.value)


@pytest.mark.parametrize("stop", ["cancel", "terminate"])
def test_a_caller_learns_whether_the_code_had_received_its_request(deploy, stop):
    flow = deploy(["answer", "ask", FAILING])
    flow.start()
    flow.push(*({**signal_message("ask"), "replyTo": key} for key in ("received", "waiting")))
    flow.settle()
    flow.push({"type": stop})
    assert flow.state()[0] == "cancelled"
    assert "may have acted" in request_error(flow, "received")
    error = request_error(flow, "waiting")
    assert "ended without a reply" in error and "may have acted" not in error


def test_a_restart_tells_a_caller_that_the_code_had_received_its_request(deploy):
    flow = deploy(["restart", receive("ask")])
    flow.start()
    assert "may have acted" in request_error(flow, "received")
    assert "receivedRequests" not in flow.record()


def test_a_function_that_the_end_drops_is_logged(logged, capfd):
    flow = logged(["either", FAILING, receive("go")])
    flow.start()
    flow.signal("go")
    assert flow.state() == ("completed", None)
    assert "ends without waiting for run:book#1" in capfd.readouterr().err


@pytest.mark.parametrize("is_handler", [True, False])
def test_a_restart_reports_the_function_of_a_signal_handler(logged, capfd, is_handler):
    day = ["sleep", "day", "1m"]
    if is_handler:
        program = ["catch", ["all", seq(receive("go"), FAILING), seq(day, ["throw", "subclass"])]]
    else:
        program = seq(receive("go"), ["either", FAILING, day])
    flow = logged(["restart", program])
    flow.start()
    flow.signal("go")
    flow.advance(60_010)
    assert "restarts without waiting for run:book#1" in capfd.readouterr().err
    assert ("missed/r" in flow.keys(".index")) == is_handler


def test_a_restart_that_forgets_a_cancellation_is_logged(logged, capfd):
    flow = logged(["restart", ["catch", receive("never")]])
    flow.start()
    flow.call("cancel", "r")
    assert flow.state() == ("running", None)
    assert "restarts although it was cancelled" in capfd.readouterr().err


def test_a_cancellation_that_a_restart_carries_over_leaves_patches_true(deploy):
    calls, pause = [], ["sleep", "s", "1d", {"cancellable": False}]
    mark = run("mark", lambda step: calls.append(step.key), cancellable=False)
    flow = deploy(["restart", seq(["patched", "new", mark], pause)])
    flow.start()
    flow.settle()
    flow.call("cancel", "r")
    flow.advance(DAY_MS + 10)
    assert len(calls) == 2


def test_a_stop_before_the_start_is_logged(logged, capfd):
    flow = logged(receive("go"))
    flow.call("cancel", "r")
    flow.settle()
    assert "a cancel was ignored, because the run has not started" in capfd.readouterr().err


@pytest.mark.parametrize("is_handler", [True, False])
@pytest.mark.parametrize(
    "wait, op",
    [
        (["sleep", "cool", "1d"], "sleep:cool#"),
        (receive("cool"), "receive:cool#"),
        (receive("go"), "receive:go#"),
    ],
)
def test_a_restart_logs_the_wait_of_a_signal_handler(logged, capfd, wait, op, is_handler):
    day = ["sleep", "day", "1m"]
    if is_handler:
        program = ["catch", ["all", seq(receive("go"), wait), seq(day, ["throw", "subclass"])]]
    else:
        program = seq(receive("go"), ["either", wait, seq(wait), day])
    flow = logged(["restart", program])
    flow.start()
    flow.signal("go")
    flow.advance(60_010)
    assert flow.record()["uid"].endswith(".1")
    assert (f"the restart drops {op}" in capfd.readouterr().err) == is_handler


def test_a_restart_reports_a_handler_that_has_one_of_two_signals(deploy):
    pair = ["all", receive("go"), receive("go")]
    day = seq(["sleep", "day", "1m"], ["throw", "subclass"])
    flow = deploy(["restart", ["catch", ["all", seq(pair, run("ship")), day]]])
    flow.start()
    flow.signal("go")
    flow.advance(60_010)
    assert flow.record()["uid"].endswith(".1") and "missed/r" in flow.keys(".index")


def test_a_restart_reports_a_function_that_a_signal_led_to_and_nothing_awaits(deploy):
    flow = deploy(["restart", seq(receive("go"), ["detach", FAILING])])
    flow.start()
    flow.signal("go")
    assert flow.record()["uid"].endswith(".1") and "missed/r" in flow.keys(".index")


def test_signals_that_a_completed_run_has_not_read_are_logged(logged, capfd):
    flow = logged(receive("go"))
    flow.start()
    flow.push(*map(signal_message, ("early", "go", "late")))
    assert flow.state() == ("completed", None)
    log = capfd.readouterr().err.replace("\\", "")
    assert 'without reading signals named "early",' in log
    assert 'the signal "late" was ignored, because the run is completed' in log


@pytest.mark.parametrize("form", ["race", "either"])
def test_a_loser_that_starts_after_its_deadline_is_logged(logged, broker, capfd, form):
    flow = logged(seq([form, run("charge"), ["sleep", "limit", "30s"]], run("tell")), work=None)
    flow.start()
    broker.advance(2 * HOUR_MS)
    assert flow.work().state() == ("completed", None)
    is_logged = "run:charge#1 may start although sleep:limit#1 is over" in capfd.readouterr().err
    assert is_logged == (form == "either")
