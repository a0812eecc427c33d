"""The wheel, installed into an empty project."""

import os
import re
import shutil
import subprocess
import sys
import tomllib

import pytest
from support import ROOT

README = (ROOT / "net/sdk/python/README.md").read_text()
TYPED = """
from typing import Any
from queen_sdk import AsyncQueen, AsyncStep, Message, Queen, Queue, Step
counts: Queue[int] = Queue("counts")
def handler(message: Message[int], step: Step[int]) -> None:
    step.push(counts, message.data)
    step.push(counts, "text")  # wrong
    step.state = "text"  # wrong
found: bool = Queen("").kv.get("ns", "key").found
Queen("").queue(counts).push("text")  # wrong
Queen("").queue("untyped").push("text")
Queen("").transaction().timer("untyped").payload(1).schedule().queue(counts).push([1]).commit()
@AsyncQueen("").worker("untyped", group="g")
async def untyped(message: Message[Any], step: AsyncStep[Any]) -> None:
    step.push("untyped", await step.once("key", ttl="1d"))
async def main() -> bool:
    AsyncQueen("").kv.get("ns", "key").found  # wrong
    return (await AsyncQueen("").kv.get("ns", "key")).found
"""


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    directory = tmp_path_factory.mktemp("project")
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}

    def run(*arguments, python=directory / "venv/bin/python", check=True):
        result = subprocess.run(
            [python, *arguments], cwd=directory, env=environment, capture_output=True, text=True
        )
        assert not check or result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    shutil.copytree(ROOT / "net/sdk/python", directory / "source")
    run("-m", "venv", "--system-site-packages", "--without-pip", "venv", python=sys.executable)
    run(
        "-m", "build", "--wheel", "--no-isolation", "--outdir", ".", "source", python=sys.executable
    )
    shutil.rmtree(directory / "source")
    run("-m", "pip", "install", "--no-index", "--no-compile", *directory.glob("*.whl"))
    return directory, run


def test_the_package_has_the_version_of_the_broker():
    package = tomllib.loads((ROOT / "net/sdk/python/pyproject.toml").read_text())["project"]
    assert f"project(queen VERSION {package['version']} " in (ROOT / "CMakeLists.txt").read_text()


def test_the_installed_package_runs_the_readme(project):
    directory, run = project
    for name, code in re.findall(r"```python\n# (\w+\.py)\n(.*?)```", README, re.S):
        (directory / name).write_text(code)
    tests = ["test_meter.py", "test_async.py", "test_jobs.py", "test_workflow.py"]
    assert "4 passed" in run("-m", "pytest", "-q", *tests)


def test_wrong_types_fail_type_checking(project):
    directory, run = project
    (directory / "typed.py").write_text(TYPED)
    output = run("-m", "mypy", "--strict", "typed.py", check=False)
    wrong = {number for number, line in enumerate(TYPED.split("\n"), 1) if "# wrong" in line}
    assert set(map(int, re.findall(r"typed.py:(\d+): error", output))) == wrong, output
