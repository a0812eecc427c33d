"""Every command and program of docs/guides/postgres.md runs as printed."""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from application import PYTHON_SDK, TYPESCRIPT_SDK
from harness.brokers import ManualBroker
from harness.waiting import DEADLINE_S, eventually
from queen_testing import SOURCE

GUIDE = (SOURCE / "docs/guides/postgres.md").read_text()
DJANGO_PROJECT = {
    "settings.py": """
import os, urllib.parse
url = urllib.parse.urlsplit(os.environ["DATABASE_URL"])
SECRET_KEY, INSTALLED_APPS = "test", ["orders"]
DATABASES = {"default": dict(ENGINE="django.db.backends.postgresql", NAME=url.path[1:],
    USER=url.username, PASSWORD=url.password, HOST=url.hostname, PORT=url.port)}
""",
    "orders/__init__.py": "",
    "orders/models.py": """
from django.db import models
class Order(models.Model):
    status = models.TextField()
    class Meta:
        db_table = "orders"
""",
}


def blocks(language):
    return re.findall(rf"^```{language}\n(.*?)^```", GUIDE, re.S | re.M)


# Each starts with a comment that names its file.
PROGRAMS = {code.split()[1]: code for code in blocks("ts") + blocks("python")}
PRODUCERS = [name for name in PROGRAMS if name.startswith("with")]


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    for name, code in {**PROGRAMS, **DJANGO_PROJECT}.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(code)
    installed, modules = TYPESCRIPT_SDK / "node_modules", folder / "node_modules"
    modules.mkdir()
    (modules / "queen-sdk").symlink_to(TYPESCRIPT_SDK)
    for package in "pg", "kysely", "@types":
        (modules / package).symlink_to(installed / package)
    options = "--strict --skipLibCheck --module node16 --target es2022 --lib es2022 --types node"
    command = [installed / ".bin/tsc", *options.split(), *folder.glob("*.mts")]
    subprocess.run(command, cwd=folder, check=True)
    return folder


@pytest.fixture(autouse=True)
def tables(database):
    (script,) = blocks("sql")
    database.execute(script)


@pytest.fixture
def start(processes, project, database):
    def start_program(name, **variables):
        command = [sys.executable, "-B", project / name]
        if name.endswith(".mts"):
            command = ["node", (project / name).with_suffix(".mjs")]
        elif "django" in name:
            command[2:] = ["-m", "django", "shell", "--settings=settings", "-c", PROGRAMS[name]]
        variables.update(DATABASE_URL=database.url, PYTHONPATH=f"{PYTHON_SDK}:{project}")
        return processes.start(*command, **variables)

    return start_program


def test_the_commands_lead_to_a_first_message(processes, cleanup, postgres, database, tmp_path):
    def shell(script, **options):
        command = ["bash", "-euo", "pipefail", "-c", script]
        return subprocess.Popen(command, cwd=tmp_path, env=environment, **options)

    (tmp_path / "queenctl").symlink_to(Path(os.environ["QUEENCTL"]).resolve())
    (tmp_path / "psql").symlink_to(max(postgres.installation.folder.glob("usr/lib/**/bin/psql")))
    environment = {
        "HOME": str(tmp_path),
        "PATH": f"{tmp_path}:{os.environ['PATH']}",
        "DATABASE_URL": database.url,
        "QUEEN_SERVER": ManualBroker(processes).url,
    }
    database.execute("DROP SCHEMA queen CASCADE")
    migrate, run_relay, publish = blocks("bash")
    assert shell(migrate).wait(DEADLINE_S) == 0
    relay = cleanup.enter_context(shell(run_relay, start_new_session=True))
    cleanup.callback(os.killpg, relay.pid, signal.SIGKILL)
    output, _ = shell(publish, stdout=subprocess.PIPE).communicate(timeout=DEADLINE_S)
    message = json.loads(output.splitlines()[-1])
    assert (message["partition"], message["data"]) == ("order-7", {"cents": 1250})


@pytest.mark.parametrize("name", PRODUCERS)
def test_a_recipe_updates_and_then_publishes_in_one_transaction(start, database, name):
    assert start(name).exit_code() == 0
    assert (
        database.execute(
            """SELECT status, queue, partition, payload FROM orders JOIN queen.outbox
        ON orders.xmin = outbox.xmin AND orders.cmin::text::int < outbox.cmin::text::int"""
        )
        == [("paid", "payments", "order-7", {"cents": 1250})]
    )


@pytest.mark.parametrize("name", sorted(PROGRAMS.keys() - PRODUCERS))
def test_the_ledger_books_a_redelivered_payment_once(start, processes, database, name):
    broker = ManualBroker(processes)
    start(name, QUEEN_URL=broker.url)
    broker.push("payments", [{"cents": 1250}])
    eventually(lambda: broker.payloads("receipts"))
    broker.api("consumer-groups/ledger/queues/payments/partitions/p/seek", {"offset": 0})
    eventually(lambda: broker.payloads("receipts") == [{"entry": 1}] * 2)
    assert database.execute("TABLE ledger") == [(1, "p", 1250)]
