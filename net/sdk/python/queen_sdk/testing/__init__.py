"""Test handlers against a real broker on a manual clock."""

from .broker import Broker
from .fork import Fork

__all__ = ["Broker", "Fork"]
