"""Every command and program of docs/guides/postgres.md runs as printed."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from application import PYTHON_SDK, TYPESCRIPT_SDK
from harness.brokers import ManualBroker
from harness.waiting import DEADLINE_S, eventually
from queen_testing import SOURCE
from queen_testing.processes import TOOLS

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
class Entry(models.Model):
    entry = models.AutoField(primary_key=True)
    account, cents = models.TextField(), models.IntegerField()
    class Meta:
        db_table = "ledger"
""",
}
PRISMA_SCHEMA = """
generator client {
  provider = "prisma-client"
  output = "generated"
  moduleFormat = "esm"
  generatedFileExtension = "mts"
  importFileExtension = "mjs"
}
datasource db {
  provider = "postgresql"
}
model orders {
  id Int @id
  status String
}
"""


def blocks(language):
    return re.findall(rf"^```{language}\n(.*?)^```", GUIDE, re.S | re.M)


# Each starts with a comment that names its file.
PROGRAMS = {code.split()[1]: code for code in blocks("ts") + blocks("python")}
PRODUCERS = [name for name in PROGRAMS if name.startswith("with")]


def with_inbox(name):
    """The recipe, changed to push a delayed job inside an inbox, and to print the result."""
    if name.endswith(".mts"):
        head = "import { TransactionInbox } from 'queen-sdk/postgres'\n"
        call = (
            "console.log(await new TransactionInbox().once("
            r"{ key: 'k', signal: new AbortController().signal }, \2, () => outbox(\2).push("
            "{ name: 'jobs', options: { unordered: true } }, 'é', "
            "{ headers: { a: 'b' }, delay: '1h', serialize: true })))"
        )
    else:
        head = (
            "from queen_sdk import Queue, abort, postgres\n"
            "class Step: key, signal = 'k', abort.AbortSignal()\n"
        )
        call = (
            r"print(\1postgres.TransactionInbox().once(Step(), \2, lambda: outbox(\2).push("
            "Queue('jobs', unordered=True), 'é', headers={'a': 'b'}, delay='1h', serialize=True)))"
        )
    return head + re.sub(r"(await )?outbox\((.*)\)\.push.*", call, PROGRAMS[name])


INBOXES = {f"inbox_{name}": with_inbox(name) for name in PRODUCERS if "kysely" not in name}


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    for name, code in {
        **PROGRAMS,
        **INBOXES,
        **DJANGO_PROJECT,
        "schema.prisma": PRISMA_SCHEMA,
    }.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(code)
    # A copy can keep its bytecode, which makes each start cheaper.
    shutil.copytree(PYTHON_SDK / "queen_sdk", folder / "queen_sdk")
    installed, modules = TYPESCRIPT_SDK / "node_modules", folder / "node_modules"
    modules.mkdir()
    (modules / "queen-sdk").symlink_to(TYPESCRIPT_SDK)
    for package in "pg", "kysely", "@types":
        (modules / package).symlink_to(installed / package)
    libraries = TOOLS / "postgres-libraries"
    subprocess.run([Path(__file__).with_name("libraries") / "install", libraries], check=True)
    for package in "postgres", "drizzle-orm", "@prisma":
        (modules / package).symlink_to(libraries / "node_modules" / package)
    # Prisma would otherwise check for updates, and download an engine that it does not need here.
    offline = {"CHECKPOINT_DISABLE": "1", "PRISMA_SCHEMA_ENGINE_BINARY": "/bin/true"}
    environment = {**offline, "HOME": str(folder), "PATH": os.environ["PATH"]}
    generate = [libraries / "node_modules/.bin/prisma", "generate", "--no-hints"]
    subprocess.run(generate, cwd=folder, env=environment, check=True)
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
        command = [sys.executable, project / name]
        if name.endswith(".mts"):
            command = ["node", (project / name).with_suffix(".mjs")]
        elif "django" in name:
            command[1:] = [
                "-m",
                "django",
                "shell",
                "--settings=settings",
                "-c",
                f"import {name[:-3]}",
            ]
        variables.update(DATABASE_URL=database.url, PYTHONPATH=str(project))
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


@pytest.mark.parametrize("name", INBOXES)
def test_the_library_of_a_recipe_supports_the_inbox_and_all_options(start, database, name):
    for _ in range(2):
        program = start(name)
        assert program.exit_code() == 0
        ((uid, *row),) = database.execute(
            """SELECT uid::text, payload, headers->>'a', queue_options,
            to_timestamp((headers->>'queen-deliver-at')::bigint / 1000.0) > created_at + '59 min'
            FROM queen.outbox"""
        )
        assert (program.lines(), row) == ([uid], ["é", "b", {"unordered": True}, True])
