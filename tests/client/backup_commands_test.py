"""The backup and archive commands that read local files."""

import hashlib
import json

import pytest

FILE = {"name": "data", "bytes": 3, "sha256": hashlib.sha256(b"abc").hexdigest()}


def write_backup(path, day, state="complete", cluster="c", index=1):
    (path / "group-0").mkdir(parents=True)
    (path / "group-0/data").write_text("abc")
    fields = {"queen": "0.11.0", "level": 1, "reader": "0.1.0", "node": 2, "cluster": cluster}
    fields |= {"at": f"2020-01-0{day}T00:00:00Z"}
    body = json.dumps(fields | {"groups": [{"group": 0, "index": index, "files": [FILE]}]})[:-1]
    checksum = "" if state == "corrupt" else hashlib.sha256(body.encode()).hexdigest()
    name = "INCOMPLETE.json" if state == "unfinished" else "MANIFEST.json"
    (path / name).write_text(f'{body},\n    "sha256": "{checksum}"\n}}\n')


def scheduled(day):
    return f"queen-2020010{day}T000000Z-node2"


@pytest.mark.parametrize(
    "states, day, code",
    [
        ("complete complete", 2, 0),
        ("complete unfinished", 1, 0),
        ("complete corrupt", 2, 2),
        ("corrupt complete", 2, 0),
        ("complete corrupt unfinished", 2, 2),
        ("unfinished", None, 4),
    ],
)
def test_verify_chooses_the_newest_finished_backup(scripted, tmp_path, states, day, code):
    for number, state in enumerate(states.split(), 1):
        write_backup(tmp_path / scheduled(number), number, state)
    result = scripted("backup verify", (503, {}, {}), code=code, QUEEN_BACKUP_DIR=str(tmp_path))
    assert "may belong to another cluster" in result.stderr
    assert (scheduled(day) if day else "no complete backup") in result.stdout + result.stderr


@pytest.mark.parametrize("state, code", [("complete", 0), ("corrupt", 2)])
def test_verify_looks_beyond_an_old_backup_with_a_later_date(scripted, tmp_path, state, code):
    write_backup(tmp_path / scheduled(9), 9, index=1)
    write_backup(tmp_path / scheduled(1), 1, index=2)
    write_backup(tmp_path / scheduled(2), 2, state, index=3)
    result = scripted("backup verify", (503, {}, {}), code=code, QUEEN_BACKUP_DIR=str(tmp_path))
    assert scheduled(2) in result.stdout + result.stderr


@pytest.mark.parametrize("corrupt_day", [None, 1, 2])
def test_verify_checks_both_backups_if_dates_and_indexes_disagree(scripted, tmp_path, corrupt_day):
    write_backup(tmp_path / scheduled(1), 1, index=9)  # as before a rollback
    write_backup(tmp_path / scheduled(2), 2, index=3)
    if corrupt_day:
        (tmp_path / scheduled(corrupt_day) / "group-0/data").write_text("abd")
    code = 2 if corrupt_day else 0
    result = scripted("backup verify", (503, {}, {}), code=code, QUEEN_BACKUP_DIR=str(tmp_path))
    assert scheduled(corrupt_day or 1) in result.stderr
    assert corrupt_day or scheduled(2) in result.stdout


@pytest.mark.parametrize("with_setting", [False, True])
def test_verify_passes_over_the_backups_of_another_cluster(scripted, tmp_path, with_setting):
    write_backup(tmp_path / scheduled(1), 1)
    write_backup(tmp_path / scheduled(2), 2, cluster="other")
    rows = [{"name": scheduled(1), "foreign": False}, {"name": scheduled(2), "foreign": True}]
    responses = [{"directory": str(tmp_path), "backups": rows}] * (1 if with_setting else 2)
    settings = {"QUEEN_BACKUP_DIR": str(tmp_path)} if with_setting else {}
    assert scheduled(1) in scripted("backup verify", *responses, **settings).stdout


def test_other_names_are_ordered_by_time_and_ignored_if_unreadable(scripted, tmp_path):
    for name, day in ("a", 2), ("b", 1):
        write_backup(tmp_path / name, day)
    for name in "queen-copy", "zZ-node":
        write_backup(tmp_path / name, 3, "corrupt")
    schedule = {"directory": str(tmp_path), "backups": [{"name": "a"}, {"name": "b"}]}
    newest = scripted("backup verify", schedule, schedule)
    assert newest.stdout.startswith(f"{tmp_path}/a is intact")
    assert scripted("backup verify b", schedule).stdout.startswith(f"{tmp_path}/b is intact")
    assert "no MANIFEST.json" in scripted(f"backup verify {tmp_path}", code=2).stderr
    absent = {"directory": str(tmp_path / "absent")}
    assert "does not exist here" in scripted("backup verify", absent, code=2).stderr


def test_a_list_describes_complete_and_unfinished_backups(scripted, tmp_path):
    write_backup(tmp_path / "a", 1)
    write_backup(tmp_path / "b", 2, "unfinished")
    complete, unfinished = rows = json.loads(scripted(f"backup list {tmp_path}").stdout)
    expected = {"name": "a", "complete": True, "at": "2020-01-01T00:00:00Z", "node": 2}
    assert complete == expected | {"version": "0.11.0", "bytes": 3, "cluster": "c"}
    assert (unfinished["complete"], unfinished["cluster"]) == (False, "c")
    assert "did not finish" in unfinished["error"]
    assert json.loads(scripted("backup list", {"directory": "d", "backups": rows}).stdout) == rows
    assert "no QUEEN_BACKUP_DIR" in scripted("backup list", {}, code=1).stderr


def test_history_prints_each_field_of_a_change(scripted):
    names = "kind action outcome ns queue key partition timerKey deliverAt consumerGroup from to"
    item = {name: name for name in f"{names} text error".split()} | {"offset": 3, "data": [1]}
    keys = [{"after": 1, "uncertain": True}, {"before": 2, "deleted": True}]
    lines = [
        {"at": "t", "group": 0, "entry": 7, "who": "ada", "events": [item]},
        {"at": "u", "group": 1, "entry": 8, "keys": keys},
        {"end": []},
    ]
    text = "\n".join(map(json.dumps, lines))
    assert scripted("archive history", stdin=text).stdout.splitlines() == [
        "t  entry 0:7  by ada",
        "  events kind action outcome ns queue/key/partition #3 timerKey due deliverAt "
        "group consumerGroup from from to to: text: error [1]",
        "u  entry 1:8",
        "  keys   (absent) -> 1 (uncertain)",
        "  keys   2 -> (absent) (deleted)",
    ]
    assert "line 4 is not" in scripted("archive history", stdin=text + "\n{}", code=1).stderr
    scripted("archive history", stdin=f"{text}\n{json.dumps(lines[0])}", code=2)
