"""verify, soak and record-ci, in a repository whose table of jobs is trivial."""

import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from queen_testing import SOURCE, eventually

TABLE = """
from .jobs import Job, Lane

def job(name, *builds, lane=Lane.COMPUTE):
    command = f"echo {name} $SEED >>build/runs && sh {name}"
    return Job(name, lane, command, (name,), builds)

CI = Job("ci", Lane.ALONE, "sh ci", ("",))
COMPILE = job("compile", lane=Lane.BUILD)
release_parts = lambda: [job("first", COMPILE), job("second")]
soak_jobs = lambda: [job(name, lane=Lane.ALONE) for name in ("first", "second")]
"""
# Its child leaves the process group, and ignores the request to end.
HANGS = "setsid sh -c 'trap \"\" INT; echo $$ >build/child; exec sleep 600' & wait"


class Repository:
    def __init__(self, folder):
        self.root = folder / "checkout"
        self.environment = {**os.environ, "XDG_CACHE_HOME": str(folder / "cache")}
        shutil.copytree(SOURCE / "config/scripts", self.root / "config/scripts")
        self.git("init")
        files = dict.fromkeys(["ci", "compile", "first", "second", "manual"], "true")
        self.commit(**files, **{".gitignore": "build", "config/scripts/checks/table.py": TABLE})

    def git(self, *arguments):
        git = ["git", "-C", self.root, "-c", "user.name=test", "-c", "user.email=test@localhost"]
        subprocess.run([*git, *arguments], check=True, capture_output=True)

    def commit(self, **files):
        for name, text in files.items():
            (self.root / name).write_text(text)
        self.git("add", ".")
        self.git("commit", "--no-gpg-sign", "-m", "change")

    def start(self, script, *arguments):
        command = [self.root / "config/scripts" / script, *arguments]
        output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        return subprocess.Popen(command, env=self.environment, **output)

    def run(self, script, *arguments):
        process = self.start(script, *arguments)
        output = process.communicate()[0]
        return process.returncode, output

    def take_runs(self):
        """The name and seed of each job that has started since the last call."""
        log = self.root / "build/runs"
        runs = [tuple(line.split()) for line in log.read_text().splitlines()]
        log.write_text("")
        return runs

    def take_names(self):
        return sorted(name for name, _ in self.take_runs())

    def hanging_child(self):
        file = self.root / "build/child"
        return Path("/proc", eventually(lambda: file.exists() and file.read_text().strip()))


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)


def test_the_check_needs_a_passed_ci_on_the_same_sources(repository):
    refusal = 1, "verify: CI has not passed on these sources; run .ci/run\n"
    assert repository.run("verify") == refusal
    assert repository.run("record-ci")[0] == repository.run("verify")[0] == 0
    repository.commit(manual="edited")
    assert repository.run("verify") == refusal
    assert repository.run("verify", "--status")[0] == 1


@pytest.mark.parametrize("command, status", [("false", 1), ("echo edited >manual", 0)])
def test_a_ci_that_failed_or_saw_an_edit_does_not_count(repository, command, status):
    repository.commit(ci=command)
    assert repository.run("record-ci")[0] == status
    assert "run .ci/run" in repository.run("verify")[1]


def test_a_failed_part_stops_no_other_and_only_it_runs_again(repository):
    repository.commit(second="test -e build/fixed")
    repository.run("record-ci")
    status, output = repository.run("verify")
    assert status == 1 and "1 of 2 parts" in output
    seed = dict(repository.take_runs())["second"]
    assert f"  SEED={seed}; echo second" in output
    (repository.root / "build/fixed").touch()
    assert repository.run("verify")[0] == 0
    assert repository.take_runs() == [("second", seed)]


def test_only_a_change_of_its_inputs_repeats_a_part_with_a_new_seed(repository):
    assert repository.run("verify", "first", "second")[0] == 0
    seeds = dict(repository.take_runs())
    repository.commit(manual="edited")
    (repository.root / "second").write_text("true # not committed")
    assert repository.run("verify", "first", "second")[0] == 0
    ((name, seed),) = repository.take_runs()
    assert name == "second" and seed != seeds["second"]


def test_a_failed_part_keeps_its_seed_through_edits_until_it_passes(repository):
    def verify(script):
        (repository.root / "second").write_text(script)
        return repository.run("verify", "second")[0], dict(repository.take_runs())["second"]

    verify("true")
    status, seed = verify("false")
    assert status == 1 and verify("false # edited") == (1, seed)
    # These sources have passed before, but with another seed.
    assert verify("true") == (0, seed)
    assert verify("true # edited")[1] != seed


def test_another_clone_has_the_same_results(repository, tmp_path):
    repository.run("verify", "first")
    repository.git("clone", ".", tmp_path / "clone")
    repository.root = tmp_path / "clone"
    assert repository.run("verify", "--status", "first")[0] == 0


def test_a_failed_build_blocks_only_the_parts_that_need_it(repository):
    repository.commit(compile="false")
    status, output = repository.run("verify", "first", "second")
    assert status == 1 and re.search(r"first +blocked.*\nsecond +passed", output)
    assert repository.take_names() == ["compile", "second"]


def test_a_part_whose_inputs_changed_while_it_ran_has_not_passed(repository):
    repository.commit(second="echo >>second")
    assert "outdated" in repository.run("verify", "second")[1]
    repository.git("checkout", "second")
    assert repository.run("verify", "--status", "second")[0] == 1


def test_an_untracked_file_or_an_unknown_part_is_refused(repository):
    assert 'no name starts with "frist"' in repository.run("verify", "frist")[1]
    (repository.root / "new.cpp").touch()
    assert "Git does not track new.cpp" in repository.run("verify", "first")[1]


def test_an_interrupt_ends_every_descendant(repository):
    repository.commit(second=HANGS)
    verify = repository.start("verify", "second")
    child = repository.hanging_child()
    assert "already running" in repository.run("soak", "1h")[1]
    verify.send_signal(signal.SIGTERM)
    assert "second unfinished" in verify.communicate()[0] and verify.returncode == 1
    assert not child.exists()


def test_a_soak_ends_at_its_deadline_without_a_failure(repository):
    repository.commit(first=HANGS)
    status, output = repository.run("soak", "1s")
    assert status == 0 and "failed" not in output


@pytest.mark.parametrize("command", ["verify first second", "soak 1h second"])
def test_a_job_that_exceeds_its_time_limit_is_killed_and_has_failed(repository, command):
    table = TABLE.replace("(name,), builds)", "(name,), builds, 1 if name == 'second' else 600)")
    # It passes once the other job's child has ended, which must not wait for the end of the run.
    first = "until [ -s build/child ] && [ ! -e /proc/$(cat build/child) ]; do sleep 0.1; done"
    has_two_slots = len(os.sched_getaffinity(0)) > 1
    files = {"config/scripts/checks/table.py": table, "first": first if has_two_slots else "true"}
    repository.commit(second=HANGS, **files)
    status, output = repository.run(*command.split())
    assert status == 1 and "second exceeded its time limit of 1 s" in output
    assert "second failed; see" in output and "first failed" not in output
    assert not repository.hanging_child().exists()


def test_a_soak_continues_where_the_last_one_stopped(repository):
    repository.commit(second=HANGS)
    for expected in ["first", "second"], ["second"]:
        soak = repository.start("soak", "1h")
        repository.hanging_child()
        soak.send_signal(signal.SIGINT)
        soak.communicate()
        (repository.root / "build/child").unlink()
        assert repository.take_names() == expected


def test_a_soak_failure_blocks_the_check_until_its_seed_passes(repository):
    repository.commit(first="false")
    status, output = repository.run("soak", "1h", "first")
    ((_, seed),) = repository.take_runs()
    assert status == 1 and f"  SEED={seed}; echo first" in output
    repository.commit(first="true")
    repository.run("record-ci")
    assert "first failed in a soak" in repository.run("verify")[1]
    soak = repository.start("soak", "1h", "first")
    eventually(lambda: (repository.root / "build/runs").read_text().count("\n") > 1)
    soak.send_signal(signal.SIGINT)
    soak.communicate()
    (_, repeated), (_, fresh), *_ = repository.take_runs()
    assert repeated == seed != fresh
    assert "soak" not in repository.run("verify", "--status")[1]
