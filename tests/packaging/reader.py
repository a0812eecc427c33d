"""A reader of the manual, who types its commands in an empty project."""

import contextlib
import os
import re
import shutil
import signal
import subprocess

from queen_testing import DEADLINE_S, SOURCE, eventually, free_port
from queen_testing.processes import Program


def blocks_of(page, kind):
    return re.findall(rf"```{kind}\n(.*?)```", (SOURCE / "docs" / page).read_text(), re.S)


class Reader:
    def __init__(self, processes, language):
        self.processes, self.language, self.port = processes, language, free_port()
        self.project = processes.folder / "my-project"
        self.project.mkdir()
        url = f"http://127.0.0.1:{self.port}"
        environment = {name: value for name, value in os.environ.items() if "QUEEN" not in name}
        environment |= {"PORT": str(self.port), "QUEEN_URL": url, "QUEEN_SERVER": url}
        environment |= {"QUEEN_RAFT_DISK_HIGH_PCT": "100", "npm_config_audit": "false"}
        environment["QUEEN_CONFIG"] = str(self.project / "queenctl.yaml")
        # Debian's Python comes first, but not an older Node beside it.
        node = processes.folder / "node-programs"
        node.mkdir()
        for program in "node", "npm", "npx":
            (node / program).symlink_to(shutil.which(program))
        environment["PATH"] = f"{node}:/usr/bin:{environment['PATH']}"
        self.options = {"cwd": self.project, "env": environment}

    def run(self, command):
        return subprocess.check_output(
            ["bash", "-ec", command], text=True, timeout=3 * DEADLINE_S, **self.options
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

    def save(self, program):
        """Its first line is a comment with its name."""
        (self.project / program.split()[1]).write_text(program)
