"""The responses of release ae4b688 that were wrong, and that later builds give differently.

Each entry exempts the locations that begin with `location` in one response. The current wire
scripts pin the corrected result. An entry needs a line in the upgrade notes.
"""

from typing import NamedTuple


class Correction(NamedTuple):
    script: str
    line: int  # of the request
    location: str
    reason: str


CORRECTIONS = []


def uncorrected(script, found):
    """Returns the differences (line, location, description) that no correction covers, and the
    script's corrections that cover nothing, so that the list cannot go stale."""
    own = [each for each in CORRECTIONS if each.script == script]

    def covers(correction, difference):
        return correction.line == difference[0] and difference[1].startswith(correction.location)

    problems = [
        "{}:{}: {}: {}".format(script, *difference)
        for difference in found
        if not any(covers(each, difference) for each in own)
    ]
    return problems + [
        f"unused: {each}" for each in own if not any(covers(each, other) for other in found)
    ]
