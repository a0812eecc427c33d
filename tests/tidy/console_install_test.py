"""net/console/install, with a scripted npm."""

import os
import subprocess

from queen_testing import SOURCE

STALL = "exec sleep 600"


def install(folder, npm, seconds):
    """Returns the script's result, and how often it started npm."""
    (folder / "npm").write_text(f"#!/bin/sh\necho >>calls\n{npm}\n")
    (folder / "npm").chmod(0o755)
    result = subprocess.run(
        [SOURCE / "net/console/install", "./npm"],
        cwd=folder,
        env={**os.environ, "QUEEN_DOWNLOAD_SECONDS": str(seconds)},
        capture_output=True,
        text=True,
        timeout=120,
    )
    return result, len((folder / "calls").read_text())


def test_a_stalled_download_is_restarted(tmp_path):
    result, _ = install(tmp_path, f"[ -e tried ] || {{ : >tried; {STALL}; }}", seconds=2)
    assert result.returncode == 0
    assert "did not finish within 2 s" in result.stderr


def test_a_download_that_always_stalls_fails_with_advice(tmp_path):
    result, _ = install(tmp_path, STALL, seconds=1)
    assert result.returncode == 1
    assert "QUEEN_DOWNLOAD_SECONDS=8" in result.stderr
    assert "QUEEN_CONSOLE_HTML" in result.stderr


def test_an_error_is_reported_without_a_retry(tmp_path):
    result, calls = install(tmp_path, "echo 'no space' >&2; exit 1", seconds=60)
    assert (result.returncode, calls) == (1, 1)
    assert result.stderr.startswith("no space\n")
