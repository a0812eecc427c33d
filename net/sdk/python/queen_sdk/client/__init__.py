"""The client, which maps the HTTP API."""
