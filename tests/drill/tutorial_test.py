"""docs/billing-tutorial.md as printed. Only the ports differ, and the clock skips the waits."""

import os
import re
import signal
import subprocess
from pathlib import Path

import pytest
from queen_testing import DEADLINE_S, SOURCE, Broker, Connection, eventually, free_port
from queen_testing.postgres import Installation, Postgres
from queen_testing.processes import Program

BLOCKS = re.findall(r"```(\w+)\n(.*?)```", (SOURCE / "docs/billing-tutorial.md").read_text(), re.S)


@pytest.fixture(scope="module")
def postgres():
    with Installation() as installation:
        yield Postgres(installation)


@pytest.mark.parametrize(
    "kind, pattern", [("ts", "typescript/src/billing/*.ts"), ("python", "python/billing/*.py")]
)
def test_the_code_is_that_of_the_application(kind, pattern):
    def without_layout(code):
        return re.sub(r"[\s,]", "", code)

    files = SOURCE.glob(f"docs/examples/{pattern}")
    application = without_layout("".join(file.read_text() for file in files))
    excerpts = [code for name, code in BLOCKS if name == kind]
    assert excerpts and [code for code in excerpts if without_layout(code) not in application] == []


@pytest.mark.parametrize("language", ["TypeScript", "Python"])
def test_the_commands_repair_a_payment_outage(language, processes, postgres):
    api_port, provider_port = free_port(), free_port()
    create_tables, api, relay, workers, order, needs, provider, retry, read_ledger = (
        code.replace(":8080", f":{api_port}")
        for kind, code in BLOCKS
        if kind == "bash" and (code.startswith(f"# {language}\n") or code[0] != "#")
    )
    accepted, alert, entry = (code.strip() for kind, code in BLOCKS if kind == "text")
    broker = Broker(processes, QUEEN_CLOCK="manual")
    (processes.folder / "python3").symlink_to("/usr/bin/python3")
    (processes.folder / "queenctl").symlink_to(os.environ["QUEENCTL"])
    (processes.folder / "psql").symlink_to(max(postgres.installation.folder.glob("usr/**/psql")))
    variables = {"QUEEN_URL": broker.url, "QUEEN_SERVER": broker.url, "API_PORT": str(api_port)}
    variables["PROVIDER_URL"] = f"http://127.0.0.1:{provider_port}"
    variables["DATABASE_URL"] = postgres.create_database(with_schema=False).url
    variables |= {
        "PATH": f"{processes.folder}:{os.environ['PATH']}",
        "PYTHONDONTWRITEBYTECODE": "1",
    }
    environment = processes.environment(variables)

    def run(command):
        options = {"cwd": SOURCE, "env": environment, "timeout": DEADLINE_S}
        return subprocess.check_output(["bash", "-ec", command], text=True, **options).strip()

    def serve(command):
        built = Path(os.environ.get("QUEEN_TYPESCRIPT_TREE", SOURCE))
        options = {"cwd": built if "node " in command else SOURCE, "env": environment}
        output = processes.folder / f"terminal{hash(command)}"
        terminal = Program(["bash", "-ec", command], output, start_new_session=True, **options)
        processes.callback(terminal.wait)
        processes.callback(os.killpg, terminal.pid, signal.SIGKILL)
        return terminal

    def wait_until(condition):
        eventually(lambda: broker.advance(1000) and condition(), pause_max_s=0.5)

    run(create_tables)
    for command in api, relay, workers:
        serve(command)
    eventually(lambda: Connection(api_port).attempt("/orders", {})[0] == 400)
    assert run(order) == accepted
    wait_until(lambda: "workflow-failed" in str(broker.api("needs")))
    # A relay that seems silent after a skipped wait would change the exit status.
    assert alert in run(f"{needs.strip()} || true")
    requests = serve(provider)
    eventually(lambda: Connection(provider_port).attempt("/")[0])
    run(retry)
    wait_until(lambda: "/mails" in requests.output.read_text())
    assert [line.split()[0] for line in requests.lines() if "anna" in line] == [
        "/charges",
        "/mails",
    ]
    assert run(read_ledger) == entry
