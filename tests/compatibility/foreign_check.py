"""Data that the build in $QUEEN_TEST_FOREIGN writes gives that build's responses in $QUEEND.

tests/packaging/on-emulated-arm runs this file by name, with a build for another processor.
"""

import os

import frozen
import pytest
import record
from queen_testing import Broker
from scripts import changes


@pytest.mark.parametrize("kind", frozen.DIRECTORIES)
def test_the_data_of_another_build_gives_its_responses(processes, kind):
    foreign, packed = os.environ["QUEEN_TEST_FOREIGN"], processes.folder / "data.tar.zst"
    item = frozen.Item([*frozen.LEVELS][-1], kind)
    values = record.write_node(processes, item, packed, foreign)
    answers = record.stable_answers(processes, item, packed, values, foreign)
    node = Broker(processes, frozen_data=packed, **item.settings)
    node.restart()
    responses = frozen.ask(node.wait_until_healthy(), item.questions(values), values)
    assert [changes(*pair, {}) for pair in zip(answers, responses)] == [[]] * len(answers)
