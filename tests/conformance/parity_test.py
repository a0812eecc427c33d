"""The SDKs offer the same features, except for what differences.py explains."""

import fnmatch

import pytest
from differences import LACKING_IN, ONLY_IN, SPELLINGS, features, find_reason
from harness import surfaces

SDKS = ["typescript", "python", "cpp", "go"]


@pytest.fixture(scope="session")
def names(checkout, typescript_sdk):
    return {
        "typescript": surfaces.typescript(typescript_sdk),
        "python": surfaces.python(checkout),
        "cpp": surfaces.cpp(checkout),
        "go": surfaces.go(checkout),
    }


@pytest.fixture(scope="session")
def offered(names):
    """Each SDK's features, by their common names."""
    return {
        sdk: {feature for name in own for feature in features(SPELLINGS[sdk].get(name, name))}
        for sdk, own in names.items()
    }


def unexplained(offered, sdk):
    return sorted(
        f"{feature} of {other}"
        for other in SDKS
        for feature in offered[other] - offered[sdk]
        if not find_reason(ONLY_IN[other], feature) and not find_reason(LACKING_IN[sdk], feature)
    )


@pytest.mark.parametrize("sdk", SDKS)
def test_an_sdk_lacks_no_feature_without_a_listed_reason(offered, sdk):
    assert unexplained(offered, sdk) == []


@pytest.mark.parametrize("sdk", SDKS)
def test_a_new_feature_of_one_sdk_is_reported_for_the_others(offered, sdk):
    extended = {**offered, sdk: offered[sdk] | {"step.novelty"}}
    for other in set(SDKS) - {sdk}:
        assert f"step.novelty of {sdk}" in unexplained(extended, other)


@pytest.mark.parametrize("sdk", SDKS)
def test_every_listed_difference_still_exists(names, offered, sdk):
    def stale(table, differing):
        patterns = [pattern for text in table.values() for pattern in features(text)]
        return [pattern for pattern in patterns if not fnmatch.filter(differing, pattern)]

    others = set().union(*(offered[other] for other in SDKS if other != sdk))
    assert stale(ONLY_IN[sdk], offered[sdk] - others) == []
    assert stale(LACKING_IN[sdk], others - offered[sdk]) == []
    assert SPELLINGS[sdk].keys() - names[sdk] == set()
