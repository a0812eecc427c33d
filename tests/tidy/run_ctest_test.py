"""config/scripts/run-ctest, on a build directory of trivial suites."""

import os
import re
import subprocess
from pathlib import Path

import pytest

RUN_CTEST = Path(__file__).parent / "../../config/scripts/run-ctest"
SUITES = """
add_test(passes true)
add_test(computes timeout 600 /usr/bin/python3 -c
  "import time\\nwhile time.process_time() < 0.3: 0")
add_test(crashes sh -c "kill -9 $$")
add_test(fails false)
add_test(partial echo "SKIPPED [1] sky_test.py:3: needs a star")
add_test(in_node echo "\ufe63 the sky is dark (0.1ms) # needs a night")
add_test(skips sh -c "echo 'skipped: needs a moon'; exit 77")
set_tests_properties(skips PROPERTIES SKIP_RETURN_CODE 77)
"""


@pytest.fixture
def run(tmp_path):
    (tmp_path / "CTestTestfile.cmake").write_text(SUITES)

    def run_suites(pattern, fail_on_skip, *options):
        environment = {"PATH": os.environ["PATH"], "QUEEN_FAIL_ON_SKIP": fail_on_skip}
        command = [RUN_CTEST, tmp_path, "-R", pattern, *options]
        return subprocess.run(command, env=environment, stdout=subprocess.PIPE, text=True)

    return run_suites


def test_a_skipped_suite_is_named_with_its_reason_before_the_summary(run):
    output = run("passes|skips", "").stdout
    assert "Skipped suites:\n  skips: needs a moon\n\n100% tests passed" in output


def test_a_test_that_lacks_a_tool_is_named_although_its_suite_passes(run):
    assert "Skipped tests:\n  sky_test.py:3: needs a star\n" in run("partial", "").stdout
    assert "  the sky is dark (0.1ms) # needs a night\n" in run("in_node", "").stdout


@pytest.mark.parametrize(
    "pattern, fail_on_skip, succeeds",
    [
        ("passes", "1", True),
        ("passes|skips", "", True),
        ("passes|skips", "1", False),
        ("partial", "1", True),
        ("partial", "tests", False),
        ("in_node", "tests", False),
        ("passes|skips", "tests", False),
        ("passes", "tests", True),
        ("fails|skips", "", False),
        ("crashes", "", False),
        ("misspelled", "", False),
    ],
)
def test_a_skip_fails_the_run_only_on_request(run, pattern, fail_on_skip, succeeds):
    assert (run(pattern, fail_on_skip).returncode == 0) == succeeds


def test_a_run_without_a_summary_cannot_rule_out_skips(run):
    assert run("passes", "", "--quiet").returncode == 0
    result = run("passes|skips", "1", "--quiet")
    assert result.returncode == 1 and "no summary" in result.stdout


def test_the_cpu_time_of_a_suite_includes_its_children(run):
    rows = re.findall(r"^ +([\d.]+)  (.+)", run("passes|computes", "").stdout, re.M)
    seconds = {name: float(number) for number, name in rows}
    assert seconds["passes"] < 0.3 <= seconds["computes"] <= seconds["total"]
