"""config/scripts/fail-on-warning, on objects that the compiler cache already has."""

import os
import subprocess

import pytest
from queen_testing import SOURCE


@pytest.mark.parametrize("body, status", [("", 0), ("int unused;", 1), ("undeclared();", 1)])
def test_a_cached_warning_fails_the_build(tmp_path, body, status):
    (tmp_path / "unit.cpp").write_text(f"void function() {{ {body} }}")
    command = ["ccache", "g++", "-Wall", "-c", "unit.cpp"]
    environment = {"PATH": os.environ["PATH"], "CCACHE_DIR": str(tmp_path / "cache")}
    options = {"cwd": tmp_path, "env": environment, "capture_output": True}
    first = subprocess.run(command, **options)
    second = subprocess.run([SOURCE / "config/scripts/fail-on-warning", *command], **options)
    assert second.returncode == status and first.stderr in second.stderr
