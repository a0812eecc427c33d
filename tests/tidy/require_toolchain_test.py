"""config/scripts/require-toolchain, with programs that only print a version."""

import os
import subprocess

import pytest
from queen_testing import SOURCE

CURRENT = {"c++": "echo 16.2.0", "cmake": "echo cmake version 4.4.4", "node": "echo v26.1.0"}


@pytest.mark.parametrize(
    "program, script, complaint",
    [
        ("c++", "echo 16", None),
        ("cmake", "echo cmake version 4.10.0", None),
        ("node", "echo v100.0.0", None),
        ("c++", "echo 12", "GCC 16 or later, and this system has 12."),
        ("cmake", "echo cmake version 4.3.9", "CMake 4.4 or later, and this system has 4.3.9."),
        ("node", "echo v20.20.2", "Node.js 26 or later, and this system has 20.20.2."),
        ("node", "exit 127", "Node.js 26 or later, and this system has none."),
    ],
)
def test_only_an_old_or_missing_program_is_refused(tmp_path, program, script, complaint):
    for name, body in {**CURRENT, program: script}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name).chmod(0o755)
    result = subprocess.run(
        SOURCE / "config/scripts/require-toolchain",
        env={"PATH": f"{tmp_path}:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
    )
    expected = (1, [f"Queen needs {complaint}"]) if complaint else (0, [])
    assert (result.returncode, result.stderr.splitlines()[:-1]) == expected
