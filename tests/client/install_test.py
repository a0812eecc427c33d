"""The example of net/client/README.md, built against the installed library."""

import os
import pathlib
import re
import subprocess

from processes import eventually

README = pathlib.Path(__file__).parents[2] / "net/client/README.md"


def first_block(language):
    return re.search(f"```{language}\n(.*?)```", README.read_text(), re.DOTALL).group(1)


def cmake(*arguments):
    subprocess.run(["cmake", *arguments], check=True, timeout=300)


def test_an_empty_project_builds_and_runs_the_example(processes, broker, tmp_path):
    prefix, build = tmp_path / "prefix", tmp_path / "build"
    cmake("--install", os.environ["QUEEN_BUILD"], "--component", "client", "--prefix", prefix)
    headers = list(prefix.glob("include/queen/*.hpp"))
    assert headers
    for header in headers:
        # Only standard headers and the library's own: neither has a folder.
        assert not re.search(r"#include .*/", header.read_text())
    (tmp_path / "CMakeLists.txt").write_text(first_block("cmake"))
    (tmp_path / "main.cpp").write_text(first_block("cpp"))
    cmake("-S", tmp_path, "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}")
    cmake("--build", build)
    broker.push("readings", [300, 300, -1], "meter-7")
    program = processes.start(build / "metering", broker.url)
    eventually(lambda: broker.dead_letters("readings"))
    assert broker.value("meters", "meter-7") == 600
    assert broker.payloads("alerts", "meter-7") == [{"kind": "high"}]
    program.terminate()
    assert program.exit_code() == 0
