"""config/scripts/verify, in a repository whose parts `ci` and `mutations` are trivial."""

import shutil
import subprocess
from pathlib import Path

import pytest

VERIFY = "config/scripts/verify"


def commit(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        (root / name).chmod(0o755)
    git = ["git", "-C", root, "-c", "user.name=test", "-c", "user.email=test@localhost"]
    for arguments in (["init"], ["add", "."], ["commit", "--no-gpg-sign", "-m", "change"]):
        subprocess.run(git + arguments, check=True, capture_output=True)


def verify(root, *arguments):
    return subprocess.run([root / VERIFY, *arguments], capture_output=True, text=True)


@pytest.fixture
def root(tmp_path):
    (tmp_path / VERIFY).parent.mkdir(parents=True)
    shutil.copy(Path(__file__).parents[2] / VERIFY, tmp_path / VERIFY)
    parts = {".ci/run": "echo ci >>build/runs", "tests/sim/mutations/run": "test -e build/fixed"}
    commit(tmp_path, {".gitignore": "build", **parts})
    return tmp_path


def test_a_second_run_repeats_only_what_has_not_passed(root):
    first = verify(root, "ci", "mutations")
    assert first.returncode == 1 and "1 of 2 parts" in first.stdout
    (root / "build/fixed").touch()
    assert verify(root, "ci", "mutations").returncode == 0
    assert (root / "build/runs").read_text() == "ci\n"


def test_results_belong_to_one_commit(root):
    assert verify(root, "ci").returncode == verify(root, "--status", "ci").returncode == 0
    commit(root, {"source": "edited"})
    assert "not run" in verify(root, "--status", "ci").stdout


def test_a_part_during_which_the_sources_changed_is_not_recorded(root):
    commit(root, {".ci/run": "touch source"})
    assert "commit or stash" in verify(root, "ci").stderr
    assert "not run" in verify(root, "--status", "ci").stdout


def test_an_unknown_part_is_an_error(root):
    assert 'no part starts with "sead"' in verify(root, "sead").stderr
