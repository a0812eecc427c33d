"""docs/quickstart.md as printed, in an empty project, with the packages in $ARTIFACTS."""

import contextlib
import json
import os
import re
import signal
import subprocess
from pathlib import Path

import pytest
from queen_testing import DEADLINE_S, SOURCE, Processes, eventually, free_port
from queen_testing.processes import Program

BLOCKS = re.findall(r"```(\w+)\n(.*?)```", (SOURCE / "docs/quickstart.md").read_text(), re.S)
START_TEST_BROKER = {
    "TypeScript": """node -e "require('queen-sdk/testing').startBroker().then(b => b.stop())" """,
    "Python": ".venv/bin/python -c 'from queen_sdk.testing import Broker; Broker().close()'",
}


class Reader:
    """Types the page's commands for one language. Only the port and `~` differ from the page."""

    def __init__(self, processes, language):
        self.processes, self.language, self.port = processes, language, free_port()
        self.project = processes.folder / "my-project"
        self.project.mkdir()
        self.install_and_serve, self.work, self.kill, self.read_balance = (
            code.replace("~/queen-release", '"$ARTIFACTS"')
            for kind, code in BLOCKS
            if kind == "bash" and (code.startswith(f"# {language}\n") or code[0] != "#")
        )
        self.queenctl = re.search(r".*queenctl", self.read_balance)[0]
        url = f"http://127.0.0.1:{self.port}"
        environment = {name: value for name, value in os.environ.items() if "QUEEN" not in name}
        environment |= {"PORT": str(self.port), "QUEEN_URL": url, "QUEEN_SERVER": url}
        environment |= {"QUEEN_RAFT_DISK_HIGH_PCT": "100", "npm_config_audit": "false"}
        environment["QUEEN_CONFIG"] = str(self.project / "queenctl.yaml")
        self.options = {"cwd": self.project, "env": environment}

    def run(self, command):
        return subprocess.check_output(
            ["bash", "-ec", command], text=True, timeout=DEADLINE_S, **self.options
        )

    def open_terminal(self, name, command, until):
        """Returns the running command once it has printed `until`."""
        options = {**self.options, "stderr": subprocess.STDOUT, "start_new_session": True}
        terminal = Program(["bash", "-ec", command], self.processes.folder / name, **options)

        @self.processes.callback
        def close():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(terminal.pid, signal.SIGKILL)
            terminal.wait()

        def has_printed():
            assert terminal.poll() is None, terminal.output.read_text()
            return until in terminal.output.read_text()

        eventually(has_printed, f"{name} prints {until}", 3 * DEADLINE_S)
        return terminal


@pytest.fixture(scope="module", params=["TypeScript", "Python"])
def reader(request):
    with Processes() as processes:
        reader = Reader(processes, request.param)
        reader.open_terminal("broker", reader.install_and_serve, until="listens on")
        yield reader


def test_a_killed_worker_books_every_payment_once(reader):
    program = dict(BLOCKS)["ts" if reader.language == "TypeScript" else "python"]
    (reader.project / program.split()[1]).write_text(program)
    before, after, balance = (code.splitlines() for kind, code in BLOCKS if kind == "text")

    first = reader.open_terminal("first", reader.work, until=before[-1])
    reader.run(reader.kill)
    assert first.exit_code() != 0
    second = reader.open_terminal("second", reader.work, until=after[-1])
    eventually(lambda: reader.run(reader.read_balance).split() == balance)

    assert before[0] in first.lines() and before[0] not in second.lines()
    for queue in "payments", "receipts":
        popped = reader.run(f"{reader.queenctl} pop {queue} --cg audit --from-mode all -n 100")
        assert [json.loads(line)["data"]["id"] for line in popped.splitlines()] == [*range(1, 21)]


def test_queen_server_listens_only_on_loopback(reader):
    listening = rf"(\w+):{reader.port:04X} \S+ 0A"
    assert set(re.findall(listening, Path("/proc/net/tcp").read_text())) == {"0100007F"}


def test_the_test_broker_finds_the_package_unless_queend_is_set(reader):
    command = START_TEST_BROKER[reader.language]
    reader.run(command)
    assert "./missing" in reader.run(f"! QUEEND=./missing {command} 2>&1")


def test_queenctl_runs_the_queend_of_the_package(reader):
    (reader.project / "queen.env").write_text("QUEEN_CORES=many\n")
    check = f"! {reader.queenctl} server check --offline --settings queen.env 2>&1"
    assert "QUEEN_CORES" in reader.run(check)
