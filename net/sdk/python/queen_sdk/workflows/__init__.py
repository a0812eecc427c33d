"""Durable functions on top of the worker. docs/api/workflows.md has the stored formats."""
