"""Logs a warning that a workflow's worker would otherwise repeat in every turn."""

import logging
from functools import lru_cache


@lru_cache(maxsize=1024)
def warn_once(text: str) -> None:
    """Logs a warning, unless this process has logged it before."""
    logging.getLogger("queen_sdk").warning(text)
