"""Payloads and their schemas. `run-pydantic2` runs this file with Pydantic 2 as well."""

import dataclasses
from datetime import datetime, timezone
from decimal import Decimal
from uuid import UUID

import pydantic
import pytest
from support import payloads

from queen_sdk import PayloadError, Queue, codec

NOW = datetime(2026, 1, 2, tzinfo=timezone.utc)
VERSION_2 = not pydantic.VERSION.startswith("1.")


class Line(pydantic.BaseModel):
    price: Decimal


class Order(pydantic.BaseModel):
    order_id: UUID = pydantic.Field(alias="orderId")
    placed: datetime
    lines: list[Line]
    counts: dict[int, int] = {}


class Login(pydantic.BaseModel):
    password: pydantic.SecretStr


@dataclasses.dataclass
class Visit:
    at: datetime


ORDER = Order(orderId=UUID(int=1), placed=NOW, lines=[Line(price=Decimal("1.10"))], counts={4: 2})
# Pairs of a schema and a payload.
RESTORED = [(Order, ORDER)]
REFUSED = [
    (Login, Login(password="secret")),
    (None, {"user": Login(password="secret")}),
    (Visit, Visit(NOW)),
    (Order, {"orderId": "no"}),
    (None, {"counts": {42: 1}}),
    (dict, {None: 1}),
    (None, {1, 2}),
]

if VERSION_2:

    class Strict(pydantic.BaseModel, strict=True):
        at: datetime
        id: UUID

    class Embedded(pydantic.BaseModel):
        document: pydantic.Json[list[int]]

    class Renamed(pydantic.BaseModel):
        count: int = pydantic.Field(0, serialization_alias="n")

    class Computed(pydantic.BaseModel):
        cents: int

        @pydantic.computed_field
        def euros(self) -> float:
            return self.cents / 100

    RESTORED += [(Strict, Strict(at=NOW, id=UUID(int=1))), (Embedded, Embedded(document="[1]"))]
    REFUSED += [(Renamed, Renamed(count=5))]

    def test_computed_fields_are_sent():
        assert Queue("q", schema=Computed).encode(Computed(cents=50)) == b'{"cents":50,"euros":0.5}'


@pytest.mark.parametrize("schema, payload", RESTORED)
def test_a_payload_comes_back_equal_through_its_schema(schema, payload):
    queue = Queue("q", schema=schema)
    assert queue.parse(codec.decode(queue.encode(payload))) == payload


@pytest.mark.parametrize("schema, payload", REFUSED)
def test_a_payload_that_would_come_back_changed_is_refused(schema, payload):
    with pytest.raises(PayloadError):
        Queue("q", schema=schema).encode(payload)


def test_the_input_of_a_schema_may_differ_from_its_result():
    fields = {"orderId": UUID(int=1), "placed": NOW, "lines": [], "counts": {4: 2}}
    assert codec.decode(Queue("q", schema=Order).encode(fields))["counts"] == {"4": 2}
    assert Queue("q", schema=str.strip).encode(" a ") == b'" a "'


def test_dates_and_dataclasses_without_a_schema_follow_json():
    encoded = Queue("q").encode({"1": (Visit(NOW),)})
    assert encoded == b'{"1":[{"at":"2026-01-02T00:00:00+00:00"}]}'


def test_a_worker_gets_models_and_dead_letters_an_invalid_payload_at_once(broker):
    queen, orders, seen = broker.client(), Queue("in", schema=Order), []

    @queen.worker(orders, group="g")
    def handle(message, step):
        seen.append(message.data)
        step.push("out", message.data.lines[0])

    queen.queue("in").push({"orderId": "no"})
    queen.queue(orders).push(ORDER)
    handle.start()
    broker.settle()
    assert seen == [ORDER] and float(payloads(broker.messages("out"))[0]["price"]) == 1.1
    assert "invalid payload" in broker.dead_letters("in")[0]["errorMessage"]
