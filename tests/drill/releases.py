"""Releases of the billing application: the manual's code, with edits such as a bug."""

import os
import shutil
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from queen_testing import SOURCE

LANGUAGES = "typescript", "python"


@dataclass(frozen=True)
class Edit:
    """Each pair has a text of the module and its replacement, in which @ is that text."""

    module: str
    typescript: tuple[str, str]
    python: tuple[str, str]


REPORT_START = Edit(
    "workers",
    ("const workflows =", "console.log('started'); @"),
    ("workflows =", "print('started', flush=True); @"),
)
UVLOOP = Edit("workers", ("", ""), ("asyncio.run(", "__import__('uvloop').install(); @"))
WITHOUT_SCHEDULE = Edit(
    "workers",
    ("await queen.workflow(payout).schedule", "// @"),
    ("await queen.workflow(payout).schedule", "# @"),
)
ONE_CUSTOMER_FAILS = Edit(
    "workers",
    ("invoice.within", "if (data.customer === 'anna') data.address.city; @"),
    ("invoice.within", "message.partition == 'anna' and message.data['address']; @"),
)
NEW_STATE_FIELD = Edit(
    "workers",
    ("invoice.within", "step.state.orders += 1; @"),
    ("invoice.within", "step.state['orders'] += 1; @"),
)
FAILS_AFTER_SQL = Edit(
    "workers",
    ("step.push(receipts", "data.address.city; @"),
    ("step.push(receipts", "message.data['address']; @"),
)
WORKFLOW_THROWS = Edit(
    "workflows",
    ("await ctx.run('publish'", "order.address.city; @"),
    ('await ctx.run("publish"', "order['address']; @"),
)
# The broker refuses a second group of a job queue unless it says where it starts.
RENAMED_MAILER = Edit(
    "workers",
    ("group: 'mailer'", "group: 'sender', from: 'all'"),
    ('group="mailer"', 'group="sender", from_="all"'),
)
NEXT_VERSION = Edit("workflows", ("version: 1", "version: 2"), ("version=1", "version=2"))
PARTITION_TOO_LONG = Edit(
    "api",
    ("partition: order.customer", "@.repeat(2000)"),
    ('partition=order["customer"]', "@ * 2000"),
)


class Releases:
    """Writes releases below `folder`. The environment can name SDKs of another version."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        tree = Path(os.environ.get("QUEEN_TYPESCRIPT_TREE", SOURCE)).resolve()
        self.sources = {
            "typescript": tree / "docs/examples/typescript/dist/src/billing",
            "python": SOURCE / "docs/examples/python/billing",
        }
        sdk, modules = tree / "net/sdk/typescript", folder / "node_modules"
        modules.mkdir()
        (modules / "queen-sdk").symlink_to(os.environ.get("QUEEN_TYPESCRIPT_SDK", sdk))
        (modules / "pg").symlink_to(sdk / "node_modules/pg")
        (folder / "package.json").write_text('{"type": "module"}')
        # A copy can keep its bytecode, which makes each start cheaper.
        python_sdk = Path(os.environ.get("QUEEN_PYTHON_SDK", SOURCE / "net/sdk/python"))
        shutil.copytree(python_sdk / "queen_sdk", folder / "queen_sdk")
        self.count = 0

    def write(self, language: str, edits: Iterable[Edit], program: str) -> list[str]:
        """Returns the command that runs `program`, with `folder` as its working directory."""
        self.count += 1
        release = self.folder / f"release{self.count}"
        shutil.copytree(self.sources[language], release)
        is_python = language == "python"
        for edit in edits:
            file = release / (edit.module + (".py" if is_python else ".js"))
            old, new = edit.python if is_python else edit.typescript
            assert old in file.read_text(), f"{file.name} no longer contains {old!r}"
            file.write_text(file.read_text().replace(old, new.replace("@", old), 1))
        if is_python:
            return ["/usr/bin/python3", "-m", f"{release.name}.{program}"]
        # Optimizing would cost these short-lived processes more than it saves.
        return ["node", "--no-opt", "--no-maglev", "--liftoff-only", f"{release.name}/{program}.js"]
