"""`queenctl archive list` and `verify` on changed copies of the frozen archive."""

import hashlib
import json
import shutil

import pytest
from queen_testing.archive import Archive

SUCCESSOR = "0198c0de-0000-7000-8000-000000000001"


@pytest.fixture
def frozen(processes):
    return Archive.frozen(processes)


def listed(archive, *flags):
    return json.loads(archive.queenctl("list", "-o", "json", *flags).stdout)


def test_a_list_has_the_bases_ranges_and_gaps_of_each_group(frozen):
    for group, index in (0, 5), (0, 9), (1, 7):
        next(frozen.path.glob(f"*/log/{group}/{index:016}-*")).unlink()
    rows = listed(frozen)
    assert [(row["group"], row["kind"], row["first"], row["last"]) for row in rows] == [
        (0, "base", 3, 3),
        (0, "base", 7, 7),
        (0, "restorable", 3, 4),
        (0, "gap", 5, 7),
        (0, "restorable", 7, 8),
        (0, "gap", 9, 10),
        (1, "base", 2, 2),
        (1, "base", 5, 5),
        (1, "restorable", 2, 6),
        (1, "gap", 7, 8),
    ]
    assert [row["base"] for row in rows[:2]] == [base.name for base in frozen.bases()]
    assert rows[0]["until"] == rows[2]["from"] < rows[2]["until"] < rows[1]["from"]


@pytest.mark.parametrize("years, code", [([2100], 0), ([2020, 2100], 2)])
def test_a_cluster_needs_no_base_if_another_began_after_its_end(frozen, years, code):
    (former,) = frozen.path.iterdir()
    (frozen.path / SUCCESSOR).mkdir()
    shutil.move(former / "base", frozen.path / SUCCESSOR)
    for base in frozen.bases()[len(years) :]:
        shutil.rmtree(base)
    for base, year in zip(frozen.bases(), years):
        body, separator, _ = (base / "MANIFEST.json").read_text().rpartition(',\n    "sha256": "')
        body = body.replace(former.name, SUCCESSOR).replace('"at": "2026', f'"at": "{year}')
        checksum = hashlib.sha256(body.encode()).hexdigest()
        (base / "MANIFEST.json").write_text(f'{body}{separator}{checksum}"\n}}\n')
    result = frozen.queenctl("verify")
    assert (result.returncode, "has no base left" in result.stderr) == (code, code == 0), result
    assert f"{former.name} has no complete base" in frozen.queenctl("list").stderr
    assert frozen.queenctl("list", "--cluster", SUCCESSOR).stderr == ""
    assert {row["cluster"] for row in listed(frozen, "--cluster", SUCCESSOR)} == {SUCCESSOR}
