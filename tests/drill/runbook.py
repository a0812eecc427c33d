"""The commands of docs/restore.md, and the shell in which an operator runs them."""

import json
import os
import re
import shlex

from on_call import OnCall
from queen_testing import SOURCE, Json
from system import System


def read_blocks() -> dict[int, list[str]]:
    """The bash blocks of each numbered step."""
    _, *parts = re.split(r"^## (\d+)\. ", (SOURCE / "docs/restore.md").read_text(), flags=re.M)
    return {
        int(step): re.findall(r"```bash\n(.*?)```", text, re.S)
        for step, text in zip(parts[::2], parts[1::2])
    }


class Runbook:
    """Shell variables and files last from one command to the next, as in one terminal."""

    def __init__(self, system: System, variables: dict[str, str]) -> None:
        self.on_call, self.remaining_blocks = OnCall(system), read_blocks()
        self.folder = system.processes.folder / "operator"
        self.folder.mkdir()
        programs = [os.path.dirname(os.environ[name]) for name in ("QUEEND", "QUEENCTL")]
        variables = variables | {"PATH": os.pathsep.join([*programs, variables["PATH"]])}
        variables["TMPDIR"] = str(self.folder)
        assignments = [f"{name}={shlex.quote(value)}\n" for name, value in variables.items()]
        (self.folder / "variables").write_text("".join(assignments))

    def run(self, commands: str, status: int = 0) -> str:
        """Stops at the first command that fails. Returns what the terminal shows."""
        prelude = f"cd {self.folder}; set -ae; . ./variables; trap 'export -p > variables' EXIT"
        actual, output = self.on_call.paste(f"{prelude}\n{commands}")
        assert actual == status, f"`{commands}` exited with {actual}:\n{output}"
        return output

    def next_block(self, step: int) -> str:
        return self.remaining_blocks[step].pop(0)

    def follow(self, step: int, status: int = 0) -> str:
        return self.run(self.next_block(step), status)

    def json_lines(self, name: str) -> list[Json]:
        return [json.loads(line) for line in (self.folder / name).read_text().splitlines()]
