"""config/scripts/install-packages, with a scripted apt-get."""

import os
import subprocess

from queen_testing import SOURCE

LOCKED = "echo 'E: Could not get lock /var/lib/apt/lists/lock.' >&2; exit 100"


def install(folder, apt_get):
    """Returns the script's result, and the apt-get commands that it ran."""
    mocks = {"apt-get": f'echo "$1" >>calls; {apt_get}', "dpkg-query": "false", "id": "echo 0"}
    for name, body in {**mocks, "sleep": "true"}.items():
        (folder / name).write_text(f"#!/bin/sh\n{body}\n")
        (folder / name).chmod(0o755)
    environment = {"PATH": f"{folder}:{os.environ['PATH']}", "CODENAME": "bookworm"}
    script = SOURCE / "config/scripts/install-packages"
    result = subprocess.run(script, cwd=folder, env=environment, capture_output=True, text=True)
    return result, (folder / "calls").read_text().split()


def test_update_and_install_wait_for_another_apt(tmp_path):
    result, calls = install(tmp_path, f'[ -e "$1.tried" ] || {{ touch "$1.tried"; {LOCKED}; }}')
    assert (result.returncode, result.stderr) == (0, "")
    assert calls == ["update", "update", "install", "install"]
    assert "waiting for another apt" in result.stdout


def test_another_error_is_reported_without_a_retry(tmp_path):
    result, calls = install(tmp_path, "echo 'E: no space' >&2; exit 100")
    assert (result.returncode, result.stderr, calls) == (100, "E: no space\n", ["update"])
