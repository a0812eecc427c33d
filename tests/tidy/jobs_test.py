"""The decisions of config/scripts/checks, and its table of jobs."""

import dataclasses
import json
import os
import re
import subprocess
import sys

import pytest
from queen_testing import SOURCE

sys.path.append(str(SOURCE / "config/scripts"))
from checks import jobs, table  # noqa: E402
from checks.jobs import Job, Lane, Result, State  # noqa: E402

BUILD = Job("build", Lane.BUILD, "make")
TEST = Job("test", Lane.NODES, "check", ("net", "!net/sdk", "net/sdk/go"), (BUILD,))
SEEDS = Job("seeds", Lane.COMPUTE, "simulate")
LATENCY = Job("latency", Lane.ALONE, "measure")
BUILT = {"build": State.PASSED}


def all_jobs():
    return jobs.with_builds([*table.release_parts(), *table.soak_jobs()])


def test_the_longest_pattern_decides_whether_a_path_is_an_input():
    paths = "net/a", "net/sdk/a", "net/sdk/go/a", "network", "docs/net"
    assert [path for path in paths if jobs.is_input(path, TEST.inputs)] == ["net/a", "net/sdk/go/a"]
    assert [path for path in paths if jobs.is_input(path, ["", "!net"])] == ["network", "docs/net"]


def test_a_key_depends_on_inputs_commands_and_toolchain_only():
    key = jobs.key_of(TEST, {"net/a": "1"}, "gcc 16")
    assert key == jobs.key_of(TEST, {"net/a": "1", "docs/a": "2"}, "gcc 16")
    other_build = dataclasses.replace(BUILD, command="ninja")
    assert key not in [
        jobs.key_of(TEST, {"net/a": "2"}, "gcc 16"),
        jobs.key_of(TEST, {"net/b": "1"}, "gcc 16"),
        jobs.key_of(TEST, {"net/a": "1"}, "gcc 17"),
        jobs.key_of(dataclasses.replace(TEST, command="skip"), {"net/a": "1"}, "gcc 16"),
        jobs.key_of(dataclasses.replace(TEST, builds=(other_build,)), {"net/a": "1"}, "gcc 16"),
    ]


@pytest.mark.parametrize(
    "waiting, running, states, expected",
    [
        ([TEST, SEEDS], [BUILD], {}, SEEDS),
        ([TEST, SEEDS], [], BUILT, TEST),
        ([TEST], [], {"build": State.FAILED}, None),
        ([TEST, SEEDS], [TEST, TEST], BUILT, SEEDS),
        ([BUILD], [BUILD], {}, None),
        ([LATENCY, SEEDS], [BUILD], {}, SEEDS),
        ([LATENCY, SEEDS], [], {}, LATENCY),
        ([SEEDS], [LATENCY], {}, None),
    ],
)
def test_a_job_starts_after_its_builds_if_its_lane_has_a_slot(waiting, running, states, expected):
    assert jobs.next_job(waiting, running, states, cores=2) == expected


def test_a_soak_begins_with_failures_and_then_the_jobs_that_waited_longest():
    latest = {
        "build": Result(State.PASSED, ended_at=2),
        "test": Result(State.PASSED, ended_at=1),
        "latency": Result(State.FAILED, ended_at=3),
    }
    assert jobs.soak_order([BUILD, TEST, SEEDS, LATENCY], latest) == [LATENCY, SEEDS, TEST, BUILD]


def test_an_unfinished_job_loses_its_turn_only_if_it_had_most_of_the_budget():
    late, long = Result(State.UNFINISHED, wall_s=10), Result(State.UNFINISHED, wall_s=90)
    assert not jobs.uses_up_turn(late, None, budget_s=100)
    assert jobs.uses_up_turn(long, None, budget_s=100)
    assert not jobs.uses_up_turn(long, Result(State.FAILED), budget_s=100)


def test_a_duration_needs_a_unit():
    assert [jobs.parse_duration_s(text) for text in ("90s", "20m", "1.5h")] == [90, 1200, 5400]
    for text in "60", "0s", "-1h", "1d":
        with pytest.raises(ValueError, match="not a duration"):
            jobs.parse_duration_s(text)


@pytest.mark.parametrize("list_jobs", [table.release_parts, table.soak_jobs])
def test_names_are_unique(list_jobs):
    names = [job.name for job in jobs.with_builds(list_jobs())]
    assert len(names) == len(set(names))


def test_every_input_and_every_source_in_a_command_exists():
    paths = {pattern.removeprefix("!") for job in all_jobs() for pattern in job.inputs}
    for job in all_jobs():
        paths |= set(re.findall(r"(?:^| )((?:config|tests)/\S+)", job.command))
    assert [path for path in paths if not (SOURCE / path).exists()] == []


def test_an_edit_of_the_manual_repeats_only_the_parts_that_package_it():
    parts = table.release_parts()
    readers = [part.name for part in parts if jobs.is_input("docs/hacking.md", part.inputs)]
    assert readers == ["packages", "arm64"]
    assert all(jobs.is_input("raft/CMakeLists.txt", part.inputs) for part in parts)


@pytest.mark.skipif("QUEEN_BUILD" not in os.environ, reason="ctest names the build folder")
def test_every_named_suite_exists_and_the_soak_runs_all_that_ci_leaves_out():
    def suites(*selection):
        command = ["ctest", "--test-dir", os.environ["QUEEN_BUILD"], "--show-only=json-v1"]
        listing = subprocess.check_output([*command, "-FA", ".", *selection])
        return {test["name"] for test in json.loads(listing)["tests"]}

    def named_by(some_jobs):
        return {name for job in some_jobs for name in re.findall(r"-R \^(\w+)\$", job.command)}

    assert named_by(all_jobs()) <= suites()
    assert suites("-L", "^verify$") <= named_by(table.soak_jobs())
