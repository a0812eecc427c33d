"""Test handlers against a real broker on a manual clock."""

from .broker import Broker

__all__ = ["Broker"]
