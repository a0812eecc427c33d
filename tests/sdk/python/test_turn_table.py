"""The engine and the manual agree with the golden table of turns."""

import itertools
import json
import re
from pathlib import Path
from typing import get_args

from queen_sdk.workflows.turn_table import MessageKind, Phase, choose_action

ROOT = Path(__file__).parents[3]
ROWS = json.loads((ROOT / "tests/conformance/golden/workflows/turns.json").read_text())
GOLDEN = {(row["phase"], row["message"]): row["byStop"] for row in ROWS}


def test_every_combination_has_the_golden_action():
    assert GOLDEN == {
        cell: {stop or "none": choose_action(*cell, stop) for stop in (None, "cancel", "terminate")}
        for cell in itertools.product(get_args(Phase), get_args(MessageKind))
    }


def test_the_manual_shows_the_golden_actions():
    page = (ROOT / "docs/api/workflows.md").read_text()
    lines = re.search(r"\| message \| unstarted.*?\n\n", page, re.DOTALL)[0].strip().split("\n")
    header, _, *rows = ([cell.strip(" `") for cell in line.split("|")[1:-1]] for line in lines)
    shown = {
        (phase, message): action or "ignore"
        for message, *actions in rows
        for phase, action in zip(header[1:], actions)
    }
    assert shown == {cell: actions["none"] for cell, actions in GOLDEN.items()}
