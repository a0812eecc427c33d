"""The point in an archive at which a test broker starts."""

import os
from dataclasses import KW_ONLY, dataclass
from datetime import datetime


@dataclass(frozen=True)
class Fork:
    """Production's state, from a local copy of its archive.

    `before_entry` is an index or "GROUP:INDEX", and `until` a time with a zone. Without either,
    the fork has all entries. `cluster` is needed if the archive has several.
    """

    archive: str | os.PathLike[str]
    _: KW_ONLY
    before_entry: int | str | None = None
    until: datetime | str | None = None
    cluster: str | None = None


def fork_arguments(fork: Fork) -> list[str]:
    """The command line of `queend` for this fork."""
    until = fork.until.isoformat() if isinstance(fork.until, datetime) else fork.until
    options = {"before-entry": fork.before_entry, "until": until, "cluster": fork.cluster}
    flags = [f"--{name}={value}" for name, value in options.items() if value is not None]
    return ["--fork", os.fspath(fork.archive), *flags]
