"""The Go example of the guide to web applications, taken from the page."""

import os
import signal

import pytest
from queen_testing import SOURCE, Processes, eventually, free_port
from reader import Reader, blocks_of

PAGE = "guides/web-applications.md"
QUEEND, QUEENCTL = os.environ["QUEEND"], os.environ["QUEENCTL"]
SHOP, MAIN, TEST = blocks_of(PAGE, "go")
(COMMANDS,) = (code for code in blocks_of(PAGE, "bash") if code.startswith("# Go\n"))
*SETUP, RELOADER = COMMANDS.replace("/path/to/queen", str(SOURCE)).splitlines()

# This handler is still running for a while after the reloader's signal.
SLOW_SHOP = SHOP.replace('"log"', '"log"; "os/signal"; "syscall"; "time"').replace(
    "return confirmations",
    """terminated, _ := signal.NotifyContext(ctx, syscall.SIGTERM)
    log.Print("handler started")
    <-terminated.Done()
    time.Sleep(3 * time.Second)
    return confirmations""",
)


@pytest.fixture
def reader():
    with Processes() as processes:
        reader = Reader(processes, "Go")
        reader.options["env"]["PATH"] = os.environ["PATH"]  # /usr/bin may have an older Go
        for program in SHOP, MAIN, TEST:
            reader.save(program)
        reader.run("\n".join(SETUP))
        yield reader


def test_the_application_passes_the_linters_and_its_test(reader):
    assert reader.run("gofmt -s -d . && go vet") == ""
    assert "--- PASS" in reader.run(f"QUEEND={QUEEND} go test -v")


def test_a_reload_lets_the_running_handler_commit_and_starts_the_new_code(reader):
    def order(order_id):
        url = f"127.0.0.1:{port}/orders/{order_id}"
        return reader.run(f"curl -s -w '%{{http_code}}' -X POST {url} || true") == "202"

    def confirmations():
        return reader.run(f"{QUEENCTL} pop confirmations --auto-ack || true")

    port = free_port()
    reader.save(MAIN.replace("8000", str(port)))
    reader.save(SLOW_SHOP)
    reader.open_terminal("broker", str(QUEEND), until="listens on")
    # The server is in a process group of its own, so entr must stop it before entr is killed.
    # The trap makes the shell wait for that.
    web = reader.open_terminal("web", f"trap : TERM; {RELOADER}", until="")
    reader.processes.callback(web.exit_code)
    reader.processes.callback(os.killpg, web.pid, signal.SIGTERM)

    eventually(lambda: order(1), "the server accepts an order")
    eventually(lambda: "handler started" in web.output.read_text(), "the handler starts")
    reader.save(SHOP.replace("Thank you", "Reloaded"))
    eventually(lambda: "Thank you for 1" in confirmations(), "the old handler commits")
    eventually(lambda: order(2) and "Reloaded for 2" in confirmations(), "the new code runs")
