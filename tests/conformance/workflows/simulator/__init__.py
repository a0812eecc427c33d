"""Generates workflows and their incidents, and checks the engines. README.md describes it."""
