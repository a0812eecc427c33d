"""The parts through which a worker's partitions reach the broker."""

from dataclasses import dataclass

from .claims import Claims
from .committer import Committer
from .reader import Reader


@dataclass(frozen=True, slots=True)
class Services:
    """One of each per worker, so that its partitions share requests and what they learn."""

    reader: Reader
    committer: Committer
    claims: Claims
