"""The database, and the provider of payments and mail."""

import json
import os
from urllib.request import Request, urlopen

DATABASE_URL = os.environ["DATABASE_URL"]
PROVIDER_URL = os.environ.get("PROVIDER_URL", "http://127.0.0.1:8081")


def call_provider(path: str, key: str, body: object) -> None:
    """`key` is a business id, because `step.key` can change when the broker is restored."""
    headers = {"Content-Type": "application/json", "Idempotency-Key": key}
    urlopen(Request(PROVIDER_URL + path, json.dumps(body).encode(), headers), timeout=30).close()
