"""The thresholds of `queenctl server check`, and how it reads a settings file."""

import json

import pytest

HEALTHY = {"status": "healthy"}
UP = {"reachable": True}
LEARNER = {"role": "learner"}


def disk(used, **fields):
    return [UP | {"host": {"disk": {"usedPct": used, "highPct": 90, **fields}}}]


def problems(result):
    rows = json.loads(result.stdout)
    return [f"{row['state']} {row['what']}" for row in rows if row["state"] != "ok"]


@pytest.mark.parametrize(
    "members, expected",
    [
        (disk(79), []),
        (disk(80), ["warning node : 80% used"]),
        (disk(90), ["wrong node : 90% used"]),
        (disk(1, writesRefused=True), ["wrong node : 1% used"]),
        ([UP | {"lagEntries": 1000}, UP | LEARNER], []),
        ([UP | {"lagEntries": 1001, "hostname": "h"}], ["warning h is 1001 entries behind"]),
        ([UP, UP, UP | {"lagging": True, "hostname": "h"}], ["wrong h lacks committed entries"]),
        ([UP] * 2, ["warning 2 voters tolerate"]),
        ([UP] * 4 + [{"nodeId": 5}], ["wrong node 5 is unreachable"]),
        ([UP, UP, {}, UP | LEARNER], ["wrong node ", "wrong 2 of 3 voters"]),
        ([UP] * 3 + [LEARNER], ["wrong node "]),
    ],
)
def test_members_are_judged_at_each_threshold(scripted, members, expected):
    code = int(any(text.startswith("wrong") for text in expected))
    result = scripted("server check", HEALTHY, {"members": members}, {}, {}, code=code)
    for found, start in zip(problems(result), expected, strict=True):
        assert found.startswith(start)


@pytest.mark.parametrize("rule, code", [("disk-stalled", 1), ("link-down", 1), ("behind", 0)])
def test_alerts_about_the_majority_fail_the_check(scripted, rule, code):
    needs = {"needs": [{"rule": rule, "title": "Node 3"}]}
    result = scripted("server check", HEALTHY, {"members": [UP] * 3}, {}, needs, code=code)
    assert problems(result) == ["wrong Node 3"] * code


@pytest.mark.parametrize("year, direction", [(2000, "behind"), (2200, "ahead of")])
def test_clock_skew_has_a_direction(scripted, year, direction):
    needs = {"checkedAt": f"{year}-01-01T00:00:00Z"}
    peers, clock = problems(scripted("server check", HEALTHY, (403, {}, {}), {}, needs, code=1))
    assert peers.startswith("warning not checked") and f"s {direction} the local" in clock


def test_each_mistake_in_a_settings_file_names_its_line(scripted):
    lines = {
        "# comment": None,
        "; comment": None,
        "export A=1": "warning line 3: systemd ignores",
        "export\tB=1": "warning line 4: systemd ignores",
        "C =1": "warning line 5: shells and containers reject",
        "D='a\nb #'": None,
        "E=1 # comment": "warning line 8: the comment becomes",
        "F=1\t# comment": "warning line 9: the comment becomes",
        "A=2": "warning line 10: A is set again",
        "G": "wrong line 11: expected NAME=value",
        "=1": "wrong line 12: expected NAME=value",
        "H-I=1": "wrong line 13: expected NAME=value",
        'J="a" b': "wrong line 14: the value of J does not end",
        'PORT="many"': "wrong PORT",
    }
    result = scripted("server check --offline --settings -", stdin="\n".join(lines), code=1)
    for found, start in zip(problems(result), filter(None, lines.values()), strict=True):
        assert found.startswith(start)


def test_a_report_has_each_finding_with_its_advice(scripted):
    health = {"status": "unhealthy", "reason": "no leader", "clock": "manual"}
    health |= {"raft": {"apply": {"failure": "bad entry"}}}
    members = {"members": [{"nodeId": 2, "error": "refused"}, *disk(5), UP, UP, UP]}
    result = scripted("server check -o table", (503, health, {}), members, {}, {}, code=1)
    lines = result.stdout.splitlines()
    assert [line for line in lines if not line.startswith(" ")] == [
        "WRONG   health: no leader",
        "WARNING clock: the manual test clock is enabled; time does not advance",
        "WRONG   log: the node has stopped applying the log: bad entry",
        "WRONG   peers: node 2 is unreachable: refused",
        "OK      disk: node : 5% used, writes stop at 90%",
        "OK      peers: 4 of 5 voters are reachable",
    ]
    assert lines[7] == "        Start the node, or remove it: queenctl cluster remove 2"
    assert (len(lines), result.stderr) == (10, "")


def test_queend_checks_the_settings_without_those_that_load_code(scripted, fake_queend, tmp_path):
    def check(code=0):
        text = f"QUEEN_RAFT_DIR={tmp_path}/new\nPORT=7\nTZ=UTC\n"
        text += "LD_A=1\nOPENSSL_A=2\nGCONV_PATH=3"
        result = scripted(
            "server check --offline --settings -", stdin=text, code=code, PATH="/absent"
        )
        assert f"{tmp_path}/new will be created" in result.stdout
        assert ("problems found" in result.stderr) == bool(code)
        assert [text.split()[1] for text in problems(result)[:3]] == [
            "GCONV_PATH",
            "LD_A",
            "OPENSSL_A",
        ]
        return problems(result)[3:]

    [unchecked] = check()
    assert unchecked.startswith("warning keys, certificates and peers were not checked")
    fake_queend('echo "warning: $1 $PORT$LD_A$OPENSSL_A$GCONV_PATH"; echo "error: e" >&2; exit 1')
    assert check(code=1) == ["warning --check 7", "wrong e"]
