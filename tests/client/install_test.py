"""The examples of net/sdk/cpp/README.md, against the installed library."""

import os
import pathlib
import re
import subprocess

import pytest
from queen_testing import Broker, eventually

README = pathlib.Path(__file__).parents[2] / "net/sdk/cpp/README.md"


def blocks(language):
    return re.findall(f"```{language}\n(.*?)```", README.read_text(), re.DOTALL)


def cmake(*arguments):
    subprocess.run(["cmake", *arguments], check=True, timeout=300)


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    folder = tmp_path_factory.mktemp("prefix")
    cmake("--install", os.environ["QUEEN_BUILD"], "--component", "client", "--prefix", folder)
    return folder


def test_installed_headers_include_only_standard_ones_and_each_other(prefix):
    headers = list(prefix.glob("include/queen/*.hpp"))
    assert headers
    for header in headers:
        assert not re.search(r"#include .*/", header.read_text())


def test_an_empty_project_builds_and_runs_the_examples(processes, prefix, tmp_path):
    """The first example is a program. The others are statements, which are only compiled."""
    program, *fragments = blocks("cpp")
    scopes = "".join(f"{{\n{fragment}}}\n" for fragment in fragments)
    helpers = 'std::string read_token() { return ""; }\n'
    helpers += "static_assert(_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT);\n"  # no wall-clock waits
    source = f"{program}{helpers}void fragments(client& broker) {{\n{scopes}}}\n"
    (tmp_path / "main.cpp").write_text(source)
    (tmp_path / "CMakeLists.txt").write_text(blocks("cmake")[0])
    build = tmp_path / "build"
    cmake("-S", tmp_path, "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}")
    cmake("--build", build)
    broker = Broker(processes)
    broker.push("readings", [300, 300, -1], "meter-7")
    metering = processes.start(build / "metering", broker.url)
    eventually(lambda: broker.dead_letters("readings"))
    assert broker.value("meters", "meter-7") == 600
    assert broker.payloads("alerts", "meter-7") == [{"kind": "high"}]
    metering.terminate()
    assert metering.exit_code() == 0
