"""Restores from the frozen archive (record.py), intact and damaged."""

import hashlib
import os
import re
import shutil
import struct
import subprocess

import pytest
from payments import TENANCY, TENANT
from queen_testing import MIB, Broker, Processes
from queen_testing.archive import Archive
from record import SETTINGS

OTHER_CLUSTER = "0198c0de-0000-7000-8000-000000000001"


@pytest.fixture(scope="module")
def rounds():
    """The lines of the history, by group and round."""
    with Processes(in_memory=True) as processes:
        lines = Archive.frozen(processes).history("--entity", "round")
    return {(line["group"], line["keys"][0]["after"]): line for line in lines}


def file_of(archive, line):
    files = archive.files(line["group"])
    return next(file for file in files if int(file.name.split("-")[1]) >= line["entry"])


def copy_of(file):
    return shutil.copy(file, file.with_name(file.name.replace("-1.", "-2.")))


def rewrite(file, change):
    """With a valid checksum."""
    content = change(file.read_bytes()[:-64])
    file.write_bytes(content + hashlib.sha256(content).hexdigest().encode())


def ends(log):
    return [int(index) for index in re.findall(r"ends with entry (\d+)", log)]


def contents(archive):
    return {path: path.is_file() and path.read_bytes() for path in archive.path.rglob("*")}


def test_a_restore_stops_at_its_target_and_only_reads(frozen, rounds):
    before = contents(frozen)
    assert frozen.queenctl("verify").returncode == 0
    for flags, expected in [
        ([], (6, 6)),
        (["--until", rounds[0, 2]["at"]], (2, 2)),
        (["--before-entry", f"0:{rounds[0, 5]['entry']}"], (4, 5)),
        ([f"--before-entry=1:{rounds[1, 3]['entry']}"], (2, 2)),
    ]:
        node = frozen.restore(*flags, **SETTINGS, **TENANCY)
        first = node.value("values", "round")
        node.connection.headers["x-queen-tenant"] = TENANT
        assert (first, node.value("values", "round")) == expected
        assert rounds[0, 1]["cluster"] not in (frozen.restored / "FORMAT").read_text()
        node.kill()
    assert contents(frozen) == before


def test_another_copy_and_an_older_base_replace_damaged_ones(frozen, rounds):
    file = file_of(frozen, rounds[0, 2])
    copy_of(file)
    os.truncate(file, 90)
    next(frozen.bases()[1].rglob("*.sst")).unlink()
    (file.parent / "notes.txt").touch()
    (frozen.path / "notes.txt").touch()
    log = frozen.run("--restore").stderr
    assert ends(log) == [rounds[group, 6]["entry"] for group in (0, 1)]
    assert f"skipping a file: {file}" in log and "skipping a base" in log
    assert f"unknown files ignored in {frozen.path}: 2" in log
    assert frozen.queenctl("verify").returncode == 2


@pytest.mark.parametrize("damage", ["missing", "truncated", "reordered", "group", "cluster"])
def test_an_unusable_file_is_a_gap(frozen, rounds, damage):
    line, reachable = rounds[0, 5], rounds[0, 4]
    file = file_of(frozen, line)
    if damage == "missing":
        file.unlink()
    elif damage == "truncated":
        os.truncate(file, file.stat().st_size - 1)
    elif damage == "cluster":
        rewrite(file, lambda old: old.replace(line["cluster"].encode(), OTHER_CLUSTER.encode()))
    else:
        shutil.copy(file_of(frozen, rounds[(1, 5) if damage == "group" else (0, 6)]), file)
    log = frozen.refusal()
    assert f"entries {reachable['entry'] + 1} to {line['entry']} of group 0 are missing" in log
    assert f"0:{reachable['entry']} at {reachable['at']}" in log
    assert frozen.queenctl("verify").returncode == 2


def test_a_gap_ends_the_history_and_only_refuses_targets_that_need_it(frozen, rounds):
    file_of(frozen, rounds[0, 2]).unlink()
    assert [row["first"] for row in frozen.rows("gap")] == [rounds[0, 2]["entry"]]
    assert "are missing" in frozen.refusal("--until", rounds[0, 2]["at"])
    for line in rounds[0, 1], rounds[0, 4]:
        assert ends(frozen.run("--restore", "--until", line["at"]).stderr)[0] == line["entry"]
    history = frozen.run("--history", status=1)
    assert rounds[0, 1]["at"] in history.stdout.splitlines()[-1] and "are missing" in history.stderr


def test_a_group_whose_last_files_are_missing_is_not_taken_for_idle(frozen, rounds):
    file_of(frozen, rounds[1, 6]).unlink()
    assert "of group 1 are missing" in frozen.refusal("--until", rounds[0, 6]["at"])
    assert ends(frozen.run("--restore").stderr) == [rounds[0, 6]["entry"], rounds[1, 5]["entry"]]
    for mode in "--restore", "--history":
        assert "of group 1 were committed, but are missing" in frozen.run(mode).stderr


def test_files_that_differ_are_both_named(frozen, rounds):
    def rename_key(content):
        start = content.index(b"\x28\xb5\x2f\xfd")
        body = subprocess.check_output(["zstd", "-d"], input=content[start:])
        changed = body.replace(b"round", b"other")
        return content[:start] + subprocess.check_output(["zstd"], input=changed)

    file = file_of(frozen, rounds[0, 5])
    rewrite(other := copy_of(file), rename_key)
    message = f"{file} and {other} differ at entry 0:{rounds[0, 5]['entry']}"
    verified = frozen.queenctl("verify")
    assert message in frozen.refusal() and message in verified.stderr and verified.returncode == 2


@pytest.mark.parametrize(
    "flag",
    ["until=2001-01-01T00:00:00Z", "until=2201-01-01T00:00:00Z", "until=2027-01-04T09:00:00"]
    + [f"before-entry={entry}" for entry in ("0:0", "0:1", "0:9999", "7:5", "-1", "")],
)
def test_a_bad_target_names_the_restorable_range(frozen, rounds, flag):
    assert f"to 0:{rounds[0, 6]['entry']} ({rounds[0, 6]['at']})" in frozen.refusal(f"--{flag}")


def test_an_entry_needs_its_group_if_there_are_several(frozen, rounds):
    entry = rounds[1, 3]["entry"]
    assert "GROUP:INDEX" in frozen.refusal("--before-entry", entry)
    assert "GROUP:INDEX" in frozen.run("--history", "--after-entry", entry, status=1).stderr


def test_the_directory_of_a_cluster_is_not_taken_for_an_unfinished_backup(frozen):
    [frozen.path] = frozen.path.iterdir()
    assert "name the directory above it" in frozen.refusal()


def test_a_restore_and_a_history_start_after_expired_objects(frozen, rounds):
    (frozen.bases()[0] / "MANIFEST.json").unlink()
    file_of(frozen, rounds[0, 2]).unlink()
    assert frozen.queenctl("verify").returncode == 0
    assert ends(frozen.run("--restore").stderr) == [rounds[group, 6]["entry"] for group in (0, 1)]
    assert frozen.history("--entity", "round")[0] == rounds[1, 4]


def test_a_history_can_start_where_a_restorable_range_does(frozen, rounds):
    file_of(frozen, rounds[1, 2]).unlink()
    file_of(frozen, rounds[0, 2]).unlink()
    starts = {row["group"]: row["from"] for row in frozen.rows("restorable")}
    assert rounds[0, 6] in frozen.history("--entity", "round", "--from", max(starts.values()))


def test_one_of_several_clusters_must_be_named(frozen, rounds):
    cluster = rounds[0, 1]["cluster"]
    shutil.copytree(frozen.path / cluster, frozen.path / OTHER_CLUSTER)
    assert ", ".join(sorted([cluster, OTHER_CLUSTER])) in frozen.refusal()
    assert "belongs to another cluster" in frozen.refusal("--cluster", OTHER_CLUSTER)
    frozen.run("--restore", "--cluster", cluster)


def test_a_newer_format_names_its_version(frozen):
    header = b"QLOG" + struct.pack("<3Q", 1, 99, 5) + b"7.0.0"
    rewrite(frozen.files()[-1], lambda old: header + old[len(header) :])
    assert "needs Queen 7.0.0" in frozen.refusal()


def test_nothing_is_written_inside_the_archive(frozen):
    for mode, setting in ("--restore", "QUEEN_RAFT_DIR"), ("--history", "TMPDIR"):
        log = frozen.run(mode, status=1, **{setting: str(frozen.path / "new")}).stderr
        assert setting in log and not (frozen.path / "new").exists()


def stall(frozen, mode):
    """Starts a command that blocks for good at a file of group 1."""
    file = frozen.files(1)[-2]  # The last file is read before the replay.
    file.unlink()
    os.mkfifo(file)
    process = subprocess.Popen(**frozen.command(mode), stderr=subprocess.PIPE, text=True)
    frozen.processes.callback(process.wait)
    frozen.processes.callback(process.kill)
    assert any("group 1: replaying" in line for line in process.stderr)
    return process


def test_an_interrupted_restore_does_not_boot(frozen, processes):
    restore = stall(frozen, "--restore")
    restore.kill()
    restore.wait()
    node = Broker(processes, wait=False, quiet=True, QUEEN_RAFT_DIR=str(frozen.restored))
    assert node.process.exit_code() == 1 and "incomplete restore" in node.process.output.read_text()


def test_a_history_removes_the_scratch_data_of_killed_runs_only(frozen):
    running = stall(frozen, "--history")
    [scratch] = frozen.scratch.iterdir()
    frozen.run("--history", *["--after-entry=0:5"] * 2, status=1)
    assert scratch.stat().st_mode & 0o777 == 0o700
    running.kill()
    running.wait()
    for file in frozen.files(1)[-2:]:
        file.unlink()
    assert frozen.history("--entity", "nobody") == []
    assert list(frozen.scratch.iterdir()) == []


def test_unknown_files_in_a_base_are_ignored(frozen):
    for base in frozen.bases():
        (base / ".DS_Store").touch()
        (base / "group-0/.DS_Store").touch()
    assert f"ignored in {frozen.path}: {2 * len(frozen.bases())}" in frozen.run("--restore").stderr
    assert frozen.queenctl("verify").returncode == 0


def test_a_half_shipped_base_is_not_listed_as_restorable(frozen):
    for base in frozen.bases():
        next(base.rglob("*.sst")).unlink()
    assert frozen.rows("partial") and frozen.rows("restorable") == []


def test_oversized_files_are_skipped_without_being_loaded(frozen, rounds):
    file = file_of(frozen, rounds[0, 5])
    copy_of(file)
    for oversized in file, frozen.bases()[1] / "MANIFEST.json":
        os.truncate(oversized, 200 * MIB)
    command = ["prlimit", f"--data={150 * MIB}", os.environ["QUEENCTL"], "archive", "verify"]
    log = subprocess.run([*command, frozen.path], capture_output=True, text=True).stderr
    assert f"{file}: the checksum" in log and "too large for a manifest" in log


def test_queenctl_restores_to_a_time_as_postgresql_prints_it(frozen, rounds):
    until = rounds[0, 2]["at"].replace("T", " ").replace("Z", "+00")
    environment = frozen.command("--restore")["env"]
    environment["PATH"] = os.path.dirname(os.environ["QUEEND"])
    command = [os.environ["QUEENCTL"], "restore", frozen.path, "--dir", frozen.restored]
    log = subprocess.run([*command, "--until", until], env=environment, capture_output=True).stderr
    assert ends(log.decode())[0] == rounds[0, 2]["entry"]
