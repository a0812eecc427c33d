"""An operator who knows only `queenctl needs`, and pastes what it prints into a terminal."""

import contextlib
import json
import os
import re
import select
import shlex
import subprocess

from books import LEDGER, names_stage
from queen_testing import DEADLINE_S, Json
from system import System

# These describe the test's machine, or only the past.
IGNORED_RULES = "manual-clock", "disk-today", "disk-soon", "restored"
SUGGESTION = re.compile(r"^ +([^:\n]+):  ((?:queenctl|curl) .*)$", re.M)
AFTER_SEEK = re.compile(r'^Error: "(.*)"\. Last failure.* after a seek .* Check each dead letter')


class OnCall:
    def __init__(self, system: System) -> None:
        self.system = system

    def alerts(self) -> list[Json]:
        alerts = self.system.broker.api("needs")["needs"]
        return [alert for alert in alerts if alert["rule"] not in IGNORED_RULES]

    def paste(self, command: str) -> tuple[int, str]:
        """Confirms if the command asks. Returns its exit status and output."""
        variables = self.system.environment() | {"QUEEN_TOKEN": self.system.broker.token}
        keyboard, terminal = os.openpty()
        shell = subprocess.Popen(
            ["bash", "-c", command],
            env=variables | {"NO_COLOR": "1"},
            stdin=terminal,
            stdout=terminal,
            stderr=terminal,
        )
        self.system.processes.callback(shell.kill)
        os.close(terminal)
        output = b""
        with contextlib.suppress(OSError):  # The command has closed the terminal.
            while select.select([keyboard], [], [], DEADLINE_S)[0]:
                output += os.read(keyboard, 1 << 16)
                if output.endswith(b"[y/N]\r\n"):
                    os.write(keyboard, b"y\n")
        status = shell.wait(DEADLINE_S)
        os.close(keyboard)
        text = output.decode().replace("\r", "")
        with open(self.system.processes.folder / "terminal.log", "a") as log:
            log.write(f"$ {command}\n{text}\n")
        return status, text

    def run(self, command: str) -> str:
        status, output = self.paste(command)
        assert status == 0, f"`{command}` exited with {status}: {output}"
        return output

    def follow_suggestions(self) -> list[str]:
        """Returns the failures."""
        failures = []
        for _, command in SUGGESTION.findall(self.paste("queenctl needs")[1]):
            status, output = self.paste(command)
            is_warning = status == 1 and command.startswith("queenctl outbox status")
            if status != 0 and not is_warning:
                failures.append(f"`{command}` exited with {status}: {output.strip()}")
        for alert in self.alerts():
            if names_stage(alert, LEDGER) and (asked := AFTER_SEEK.search(alert["why"])):
                self.check_dead_payments(signature=asked[1])
        return failures

    def check_dead_payments(self, signature: str) -> None:
        """After a seek, only the application knows which dead letters still need a replay."""
        selection = f"--queue={LEDGER.queue} --cg={LEDGER.group} "
        selection += f"--signature={shlex.quote(signature)}"
        listing = f"queenctl dlq list {selection} -o json 2>/dev/null"
        status, listed = self.paste(f"set -o pipefail; {listing} | cat")
        assert status in (0, 4), f"`{listing}` exited with {status}"  # 4: it found none.
        letters = json.loads(listed or "[]")
        seeks = self.system.broker.api("events", queue=LEDGER.queue, kind="moved")["events"]
        assert not letters or any(
            seek["group"] == LEDGER.group and seek["at"] >= letter["failedAt"]
            for seek in seeks
            for letter in letters
        ), "an alert blames a seek, but the group has not moved since these messages failed"
        books = self.system.read_books()
        finished = books.receipts | books.mails
        for letter in reversed(letters):
            if letter["data"]["id"] not in finished:
                finished.add(letter["data"]["id"])
                self.run(f"queenctl dlq retry {letter['id']} --yes")
        self.paste(f"queenctl dlq drain {selection} --yes")  # Fails if none is left.
