"""The frozen releases. Each has a folder that holds only what it added or changed."""

from pathlib import Path

ROOT = Path(__file__).parent
RELEASES = ["ae4b688", "81fff62", "9f6035b"]  # oldest first


def scripts_of(release, name):
    """The script `name` of this release and of each earlier one, newest first."""
    return [ROOT / each / name for each in RELEASES[RELEASES.index(release) :: -1]]
