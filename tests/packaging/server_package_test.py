"""The npm and pip packages of the broker in $ARTIFACTS, in a new project."""

import re
import socket
from pathlib import Path

import pytest
from queen_testing import Processes, eventually, free_port
from reader import Reader

INSTALL_AND_SERVE = {
    "TypeScript": 'npm init -y; npm i "$ARTIFACTS"/queen-{sdk,server}-*.tgz; npx queen-server',
    "Python": """python3 -m venv .venv
        .venv/bin/pip install "$ARTIFACTS"/queen_{sdk,server}-*.whl
        .venv/bin/queen-server""",
}
QUEENCTL = {"TypeScript": "node_modules/.bin/queenctl", "Python": ".venv/bin/queenctl"}
START_TEST_BROKER = {
    "TypeScript": """node -e "require('queen-sdk/testing').startBroker().then(b => b.stop())" """,
    "Python": ".venv/bin/python -c 'from queen_sdk.testing import Broker; Broker().close()'",
}


@pytest.fixture(scope="module", params=["TypeScript", "Python"])
def reader(request):
    with Processes() as processes:
        reader = Reader(processes, request.param)
        reader.open_terminal("broker", INSTALL_AND_SERVE[request.param], until="listens on")
        yield reader


def test_queen_server_listens_only_on_loopback(reader):
    listening = rf"(\w+):{reader.port:04X} \S+ 0A"
    assert set(re.findall(listening, Path("/proc/net/tcp").read_text())) == {"0100007F"}


def test_the_test_broker_finds_the_package_unless_queend_is_set(reader):
    command = START_TEST_BROKER[reader.language]
    reader.run(command)
    assert "./missing" in reader.run(f"! QUEEND=./missing {command} 2>&1")


def test_queenctl_runs_the_queend_of_the_package(reader):
    (reader.project / "queen.env").write_text("QUEEN_CORES=many\n")
    check = f"! {QUEENCTL[reader.language]} server check --offline --settings queen.env 2>&1"
    assert "QUEEN_CORES" in reader.run(check)


def test_queen_server_names_its_console_and_ends_with_its_launcher(reader):
    def is_listening():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    port = free_port()
    launcher = "npx queen-server" if reader.language == "TypeScript" else ".venv/bin/queen-server"
    command = f"PORT={port} QUEEN_RAFT_DIR=second exec {launcher}"
    terminal = reader.open_terminal("second", command, until=f"at http://127.0.0.1:{port}/")
    eventually(is_listening)
    terminal.terminate()
    eventually(lambda: not is_listening())


def test_the_lock_file_installs_on_another_platform():
    with Processes() as processes:
        reader = Reader(processes, "TypeScript")
        reader.run('npm init -y; npm install --save-dev "$ARTIFACTS"/queen-server-*.tgz')
        reader.save("// mac.cjs\nObject.defineProperty(process, 'platform', { value: 'darwin' })")
        assert "added 1 package" in reader.run("NODE_OPTIONS='-r ./mac.cjs' npm ci")
