"""Reads the checkout and the toolchain, and stores results."""

import dataclasses
import fcntl
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path

from .jobs import Job, Result, State

ROOT = Path(__file__).resolve().parents[3]
# All clones on a machine share the results.
RESULTS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "queen-checks"
# install-packages pins the other compilers.
VERSIONS = """uname -m; ${CXX:-c++} --version; cmake --version; node --version; /usr/bin/python3 -V
dpkg-query -W $(config/scripts/install-packages --list-libraries)"""


def git(*arguments: str, **variables: str) -> str:
    environment = {**os.environ, **variables}
    return subprocess.check_output(["git", *arguments], cwd=ROOT, env=environment, text=True)


def why_sources_are_unknown() -> str | None:
    if not (ROOT / ".git").exists():
        return "this is not a Git checkout"
    if untracked := git("ls-files", "--others", "--exclude-standard").splitlines():
        return f"Git does not track {untracked[0]}; add or remove it"
    return None


def read_blobs() -> dict[str, str]:
    """The mode and Git's id of each tracked file as it is on disk, whether committed or not."""
    with tempfile.TemporaryDirectory() as folder:
        index = str(shutil.copy2(ROOT / git("rev-parse", "--git-path", "index").strip(), folder))
        git("add", "--update", GIT_INDEX_FILE=index)
        entries = git("ls-files", "--stage", "-z", GIT_INDEX_FILE=index).split("\0")[:-1]
    return {path: blob for blob, _, path in (entry.partition("\t") for entry in entries)}


def read_toolchain() -> str:
    environment = {**os.environ, "LC_ALL": "C"}
    return subprocess.run(
        VERSIONS, shell=True, cwd=ROOT, env=environment, capture_output=True, text=True
    ).stdout


def enter_exclusively() -> None:
    """Changes to the root, and locks its build folders until this process ends."""
    os.chdir(ROOT)
    os.makedirs("build", exist_ok=True)
    try:
        lock = os.open("build/checks.lock", os.O_WRONLY | os.O_CREAT, 0o644)
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit(f"verify or soak is already running in {ROOT}; wait for it, or use another clone")


def load(key: str) -> Result | None:
    try:
        fields = json.loads((RESULTS / key).read_text())
    except FileNotFoundError:
        return None
    fields["state"] = State(fields["state"])
    return Result(**fields)


def save(key: str, result: Result) -> None:
    RESULTS.mkdir(parents=True, exist_ok=True)
    draft = RESULTS / f"draft-{os.getpid()}"
    draft.write_text(json.dumps(dataclasses.asdict(result)))
    draft.replace(RESULTS / key)


def soak_key(job: Job) -> str:
    """It does not depend on the sources, so that an edit neither restarts nor clears a soak."""
    return f"soak-{job.name}"


def verify_key(job: Job) -> str:
    """It does not depend on the sources, so that an edit does not replace a failed seed."""
    return f"verify-{job.name}"


def load_soak(jobs: Iterable[Job]) -> dict[str, Result]:
    return {job.name: result for job in jobs if (result := load(soak_key(job)))}
