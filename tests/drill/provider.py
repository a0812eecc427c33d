"""The provider of payments and mail, which applies each idempotency key once."""

from typing import Any

from queen_testing.endpoints import Endpoint, Response


class Provider(Endpoint):
    def __init__(self) -> None:
        super().__init__(self.respond)
        self.cents: dict[str, dict[str, int]] = {"/charges": {}, "/transfers": {}, "/mails": {}}
        self.unavailable_paths: set[str] = set()
        self.loses_responses = False

    def respond(self, request: Any) -> Response | None:
        if request.path in self.unavailable_paths:
            return 503, {}, {}
        key = request.headers["Idempotency-Key"]
        self.cents[request.path].setdefault(key, request.json["cents"])
        return None if self.loses_responses else (200, {}, {})
