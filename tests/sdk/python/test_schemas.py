"""Payloads and their schemas. `run-newest` runs this file with Pydantic 2 as well."""

import dataclasses
import typing
from collections import deque
from collections.abc import Iterable
from contextlib import closing
from datetime import datetime, timezone
from decimal import Decimal
from typing import Any, TypedDict
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import pydantic
import pytest
from support import done, payloads

from queen_sdk import PayloadError, Queue, codec, round_trip, workflow
from queen_sdk.workflows.formats import new_record
from queen_sdk.workflows.mailbox import Mailbox
from queen_sdk.workflows.replay import Replay
from queen_sdk.workflows.schemas import pin_defaults, stored_input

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


class Times(pydantic.BaseModel):
    at: datetime


class Loose(pydantic.BaseModel):
    values: dict[str, Any]


REFUSED += [(Loose, Loose(values={"a": [float(text)]})) for text in ("nan", "inf")]


@dataclasses.dataclass
class Priced:
    count: int
    cents: int = dataclasses.field(init=False)

    def __post_init__(self):
        self.cents = 50 * self.count


class Quoted(Priced):
    def __init__(self, count, cents):
        self.count, self.cents = count, cents


REPRICED = Priced(2)
REPRICED.cents = 1
RESTORED += [(Priced, Priced(2)), (Quoted, Quoted(2, 1))]
REFUSED += [(Priced, REPRICED), (Priced, {"count": 2, "unknown": 1})]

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

    class Discounted(Line):
        percent: int

    class Annotated(Line):
        note: str = pydantic.Field(exclude=True)

    def holding(annotation, value):
        return pydantic.create_model("Holder", held=(annotation, ...))(held=value)

    for container in (list, set, frozenset, deque):
        secrets = holding(container[pydantic.SecretStr], ["one", "two"])
        REFUSED += [(None, secrets), (type(secrets), secrets)]

    class Iban(pydantic.Secret[str]):
        def _display(self):
            return "****" + self.get_secret_value()[-4:]

    for masked in holding(Iban, "DE022051"), holding(dict[str, set[Iban]], {"a": ["DE022051"]}):
        REFUSED += [(None, masked), (type(masked), masked)]

    def test_a_secret_that_is_revealed_excluded_or_empty_is_sent():
        class Payout(pydantic.BaseModel):
            iban: Iban
            previous: Iban = pydantic.Field(exclude=True)
            pin: pydantic.SecretStr

            @pydantic.field_serializer("iban")
            def reveal(self, iban):
                return iban.get_secret_value()

        payout = Payout(iban="DE022051", previous="DE021000", pin="")
        assert Queue("q").encode(payout) == b'{"iban":"DE022051","pin":""}'

    SALE = Discounted(price=1, percent=5)

    class Connected(Line):
        connection: Any

    @pytest.mark.parametrize(
        "model",
        [
            holding(Line, SALE),
            holding(Line, Connected(price=1, connection=object())),
            holding(pydantic.BaseModel, SALE),
            holding(dict[int, list[Line]], {1: [SALE]}),
            pydantic.RootModel[list[Line]]([SALE]),
            Loose(values={"a": [float("nan")]}),
        ],
    )
    def test_a_model_whose_dump_would_omit_data_is_refused(model):
        with pytest.raises(PayloadError, match="would be stored as|would become null"):
            Queue("q").encode([model] * 2)

    @pytest.mark.parametrize(
        "model, stored",
        [
            (holding(pydantic.SerializeAsAny[Line], SALE), {"price": "1", "percent": 5}),
            (holding(Line | Discounted, SALE), {"price": "1", "percent": 5}),
            (holding(Line, Annotated(price=1, note="")), {"price": "1"}),
        ],
    )
    def test_a_subclass_that_loses_only_excluded_fields_is_sent(model, stored):
        assert codec.decode(Queue("q").encode(model)) == {"held": stored}

    class Charge(pydantic.BaseModel):
        cents: int

    class Credit(pydantic.BaseModel):
        cents: int

    class Doubled(pydantic.BaseModel):
        cents: pydantic.conint(ge=0)

        @pydantic.field_validator("cents")
        def double(cls, cents):
            return 2 * cents

    class Streamed(pydantic.BaseModel):
        numbers: Iterable[int]

    class Binary(pydantic.BaseModel):
        content: bytes

    class RenamedChild(Renamed):
        pass

    def adapter(annotation):
        return pydantic.TypeAdapter(annotation).validate_python

    REFUSED += [
        (adapter(Charge | Credit), Credit(cents=5)),
        (adapter(list[Charge | Credit]), [Charge(cents=5), Credit(cents=5)]),
        (adapter(list[Renamed]), [Renamed(count=5)]),
        (adapter(list[Doubled]), [Doubled(cents=5)]),
        (type(holding(Renamed, Renamed())), {"held": Renamed(count=5)}),
        (Renamed, RenamedChild(count=5)),
        (Binary, Binary(content=b"\xff")),
    ]

    @pytest.mark.parametrize(
        "schema, payload",
        [
            (Charge, Credit(cents=5)),
            (Line, SALE),
            (dict, {"a": Renamed(count=5)}),
            (adapter(list[Line]), [Annotated(price=1, note=""), SALE]),
            (adapter(list[Visit]), (Visit(NOW),)),
            (lambda each: [Visit(**each[0])], [Visit(NOW)]),
            (lambda each: adapter(list[Line])(each)[::-1], [Line(price=1), Line(price=2)]),
        ],
    )
    def test_a_schema_may_convert_and_move_the_models_of_its_input(schema, payload):
        assert Queue("q", schema=schema).encode(payload) == codec.encode(payload)

    def test_a_change_is_refused_if_the_schema_takes_only_json():
        with pytest.raises(PayloadError, match="plain JSON values.*would come back changed"):
            Queue("q", schema=lambda each: [Renamed(**each[0])]).encode([Renamed(count=5)])

    @pytest.mark.parametrize(
        "schema, value, refused",
        [
            (Renamed, Renamed(count=5), [True, True]),
            (Streamed, Streamed(numbers=[1]), [True, True]),
            (adapter(Charge | Credit), Credit(cents=5), [True, True]),
            (Doubled, Doubled(cents=5), [True, False]),
            (Visit, Visit(NOW), [False, False]),
            (Line, Annotated(price=1, note=""), [False, False]),
            (Charge, {"cents": "no"}, [False, False]),
        ],
    )
    def test_a_child_or_a_restart_is_refused_an_input_that_changes(schema, value, refused):
        queue = Queue("q", schema=schema)
        assert [
            bool(stored_input(queue, value, False, each)[1]) for each in (False, True)
        ] == refused

    def test_a_changed_input_blocks_a_run_unless_its_child_has_started():
        @workflow("child", input=Renamed)
        async def child(ctx, _):
            return ctx.restart(Renamed(count=5))

        @workflow("parent")
        async def parent(ctx, _):
            await ctx.call("c", child, Renamed(count=5))

        def outcome(definition, pending):
            with closing(Replay(definition, "r", 1)) as run:
                run.restore([{"at": 0, "start": True, "value": {}}], new_record("running"))
                run.refuse_changed_input(pending)
                return run.outcome

        assert outcome(parent, ["call:c#1"]) is None
        for definition in parent, child:
            assert "would come back changed" in outcome(definition, []).error["message"]

    def test_a_pydantic_dataclass_keeps_its_exclusions_and_serializers():
        @pydantic.dataclasses.dataclass
        class Signup:
            card: str
            price: Decimal = pydantic.Field(serialization_alias="p")
            password: str = pydantic.Field(exclude=True)

            @pydantic.field_serializer("card", when_used="json")
            def last_digits(self, card):
                return card[-4:]

        signup = Signup(card="41111234", price=Decimal("1.10"), password="secret")
        assert Queue("q").encode([signup]) == b'[{"card":"1234","price":1.10}]'

    def test_a_pydantic_dataclass_keeps_the_fields_of_a_subclass():
        class Taxed(Line):
            tax: int

        @pydantic.dataclasses.dataclass
        class Basket:
            first: Line
            rest: list[Line] | None

        line = Taxed(price=Decimal(1), tax=2)
        sent = codec.decode(Queue("q").encode(Basket(line, [line])))
        assert sent == {"first": {"price": "1", "tax": 2}, "rest": [{"price": "1", "tax": 2}]}

    def test_a_serializer_of_a_dataclass_applies_although_it_agrees_with_pydantic():
        text = typing.Annotated[Decimal, pydantic.PlainSerializer(lambda each: str(each))]

        @pydantic.dataclasses.dataclass(config={"alias_generator": str.upper})
        class Amounts:
            plain: Decimal
            decorated: Decimal
            annotated: text
            nested: list[text]

            @pydantic.field_serializer("decorated")
            def as_text(self, amount):
                return str(amount)

        encoded = Queue("q").encode(Amounts(PLAIN=1, DECORATED=2, ANNOTATED=3, NESTED=[4]))
        assert encoded == b'{"plain":1,"decorated":"2","annotated":"3","nested":["4"]}'

    def test_the_extra_attributes_of_a_dataclass_are_not_lost_silently():
        @pydantic.dataclasses.dataclass(config={"extra": "allow"})
        class Event:
            kind: str

        queue = Queue("q", schema=Event)
        assert queue.encode(Event(kind="a")) == b'{"kind":"a"}'
        for each in queue, Queue("q"):
            with pytest.raises(PayloadError, match="without its extra attributes"):
                each.encode(Event(kind="a", invoice=7))

    def test_a_list_of_models_needs_a_linear_number_of_comparisons():
        comparisons = []

        class Row(pydantic.BaseModel):
            sku: int
            line: int = pydantic.Field(0, exclude=True)

            def __eq__(self, other):
                comparisons.append(other)
                return super().__eq__(other)

        Queue("q", schema=adapter(list[Row])).encode([Row(sku=n, line=1) for n in range(50)])
        assert len(comparisons) < 200

    def test_an_excluded_field_is_not_searched_for_secrets_or_keys():
        class Report(pydantic.BaseModel):
            totals: dict[str, str]
            token: pydantic.SecretStr = pydantic.Field(exclude=True)
            cache: dict[int, int] = pydantic.Field({1: 1}, exclude=True)

        report = Report(totals={"2026": "*" * 10}, token="secret")
        assert Queue("q").encode(report) == b'{"totals":{"2026":"**********"}}'

    def test_a_conversion_in_place_applies_once():
        class Payout(pydantic.BaseModel):
            amount: float = pydantic.Field(le=10_000)

            @pydantic.model_validator(mode="before")
            def to_euros(cls, data):
                data["amount"] /= 100
                return data

        queue = Queue("q", schema=pydantic.RootModel[list[Payout]])
        pytest.raises(PayloadError, queue.parse, [{"amount": 5_000_000}])
        assert queue.parse([{"amount": 500}]).root[0].amount == 5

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


@pytest.mark.parametrize("month, day, fold", [(10, 25, 0), (10, 25, 1), (3, 29, 0)])
def test_a_time_in_a_repeated_or_skipped_hour_keeps_its_instant(month, day, fold):
    at = datetime(2026, month, day, 2, 30, fold=fold, tzinfo=ZoneInfo("Europe/Berlin"))
    queue = Queue("q", schema=Times)
    assert queue.parse(codec.decode(queue.encode(Times(at=at)))).at.timestamp() == at.timestamp()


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


class Row(pydantic.BaseModel):
    """Like an instance of SQLModel, it loads expired attributes when one is read."""

    id: int
    cents: int

    def __getattr__(self, name):
        if name not in ("id", "cents"):
            raise AttributeError(name)
        if vars(self).get("id") == 0:
            raise RuntimeError("the instance is detached")
        vars(self).update(id=1, cents=1250)
        return vars(self)[name]


class Page(pydantic.BaseModel):
    rows: list[Any]


def expired(*names, id=1):
    row = Row(id=id, cents=1250)
    for name in names:
        del vars(row)[name]
    return row


@pytest.mark.parametrize("names", [["cents"], ["id", "cents"]])
def test_expired_fields_are_loaded_at_any_depth(names, caplog):
    row = {"id": 1, "cents": 1250}
    value = [expired(*names), Page(rows=[expired(*names), {"a": expired(*names)}])]
    assert codec.decode(Queue("q").encode(value)) == [row, {"rows": [row, {"a": row}]}]
    assert codec.decode(Queue("q", schema=Row).encode(expired(*names))) == row
    assert not caplog.text


@pytest.mark.parametrize("schema", [None, Row])
def test_a_model_whose_field_cannot_be_loaded_is_refused(schema):
    with pytest.raises(PayloadError):
        Queue("q", schema=schema).encode(expired("cents", id=0))


def test_models_that_refer_to_each_other_are_searched_once():
    class Node(pydantic.BaseModel):
        other: Any = pydantic.Field(None, exclude=True)

    first = Node()
    first.other = Node(other=[first])
    assert Queue("q").encode({"4711": first}) == b'{"4711":{}}'


class Update(pydantic.BaseModel):
    name: str = ""
    email: str | None = None


class Attributes(dict):
    __getattr__ = dict.__getitem__


class Updates(pydantic.BaseModel):
    updates: list[Update]


class Tagged(pydantic.BaseModel):
    kind: typing.Literal["tagged"] = "tagged"
    tags: list[str] = pydantic.Field(default_factory=list)


class Anonymous(Update):
    name: str = "anonymous"


class Addressed(Update):
    email: str | None = "nobody@example.com"


APPENDED = Tagged()
APPENDED.tags.append("new")


@pytest.mark.parametrize(
    "schema, payload, stored",
    [
        (Update, Update(name="Anne"), {"name": "Anne"}),
        (Update, Update(email=None), {"name": "", "email": None}),
        (Update, {"name": "Anne"}, {"name": "Anne"}),
        (Updates, Updates(updates=[Update(name="")]), {"updates": [{"name": ""}]}),
        (Updates, {"updates": [Update()]}, {"updates": [{"name": ""}]}),
        (Tagged, Tagged(), {"kind": "tagged", "tags": []}),
        (Tagged, APPENDED, {"kind": "tagged", "tags": ["new"]}),
        (Update, Anonymous(), {"name": "anonymous"}),
        (Addressed, Update(), {"name": "", "email": None}),
        (None, Update(), {"name": "", "email": None}),
        pytest.param(Attributes, Attributes(email=None), {"email": None}, id="attributes"),
    ],
)
def test_a_null_is_omitted_only_if_the_schema_restores_it_as_unset(schema, payload, stored):
    assert codec.decode(Queue("q", schema=schema).encode(payload)) == stored


@pytest.mark.parametrize("payload", [{"email": None}, Update(email=None), Update(email="a")])
def test_a_payload_without_an_unset_null_is_not_decoded_again(payload, monkeypatch):
    encoded = codec.encode(payload)
    monkeypatch.delattr(codec, "decode")
    assert round_trip.without_unset_fields(payload, encoded, Update.parse_obj, False) is encoded


class Period(pydantic.BaseModel):
    first_day: str = pydantic.Field(default_factory=lambda: "today", alias="firstDay")
    days: int = 1


@pytest.mark.parametrize(
    "annotation, factory, stored",
    [
        (Period, Period, {"held": {"firstDay": "today"}}),
        (list[Period], lambda: [Period(days=2)], {"held": [{"firstDay": "today", "days": 2}]}),
        (dict[str, str], lambda: {"day": "today"}, {"held": {"day": "today"}}),
        (list[str], lambda: [], {"held": []}),
        (list[str], list, {}),
        (list[str], list[str], {}),
        (Update, Update, {}),
    ],
)
def test_a_workflow_stores_nested_defaults_but_not_constants(annotation, factory, stored):
    field = pydantic.Field(default_factory=factory)
    schema = Queue("q", schema=pydantic.create_model("Holder", held=(annotation, field)))
    assert pin_defaults(schema, {}, False, pytest.fail) == stored


def test_a_generated_default_that_the_constructor_does_not_take_is_reported():
    @dataclasses.dataclass
    class Bill:
        day: str = dataclasses.field(init=False, default_factory=lambda: "today")

    pin_defaults(Queue("q", schema=Bill), {}, False, (warnings := []).append)
    assert "cannot be stored" in warnings[0]


class Payment(pydantic.BaseModel):
    id: UUID = pydantic.Field(default_factory=uuid4)
    tags: list[str] = pydantic.Field(default_factory=lambda: [])


@dataclasses.dataclass
class Transfer:
    id: str = dataclasses.field(default_factory=lambda: str(uuid4()))
    tags: list[str] = dataclasses.field(default_factory=lambda: ["new"])


class Payments(pydantic.BaseModel):
    items: list[Payment] = []
    by_name: dict[str, Payment] = {}
    first: Payment = pydantic.Field(default_factory=Payment)


@dataclasses.dataclass
class Transfers:
    items: list

    def __post_init__(self):
        self.items = [Transfer(**each) for each in self.items]


GIVEN = {"id": str(UUID(int=1))}


@pytest.mark.parametrize(
    "schema, payload",
    [
        (Payment, {}),
        (Payment, Payment()),
        (Transfer, {}),
        (Payments, {"items": [GIVEN, {}, {}], "first": GIVEN}),
        (Payments, {"by_name": {"a": {}}, "first": GIVEN}),
        (Payments, {"items": [Payment()]}),
        (Transfers, {"items": [GIVEN, {}]}),
        (lambda items: [Payment(**each) for each in items], [{}]),
        (lambda fields: {"id": str(uuid4()), **fields}, {}),
    ],
)
def test_a_generated_default_is_stored_so_that_every_delivery_gets_the_same(schema, payload):
    queue = Queue("q", schema=schema)
    encoded = queue.encode(payload)
    assert queue.parse(codec.decode(encoded)) == queue.parse(codec.decode(encoded))


def test_storing_a_default_changes_no_other_member():
    queue = Queue("q", schema=lambda fields: {"id": str(uuid4()), **fields})
    assert queue.encode({"price": Decimal("1.10")}).startswith(b'{"price":1.10,"id":"')
    assert Queue("q", schema=Payment).encode(GIVEN | {"tags": []}).count(b":") == 2
    assert b'"input":{}' in Mailbox("w", Payment, None).encode({"type": "start", "input": {}})


def test_a_generated_value_that_cannot_be_stored_is_refused():
    @dataclasses.dataclass
    class Unconverted:
        id: UUID = dataclasses.field(default_factory=uuid4)

    for schema in Unconverted, lambda fields: {**fields, "id": str(uuid4())}:
        with pytest.raises(PayloadError, match="each delivery would get another"):
            Queue("q", schema=schema).encode({})


class Reading(pydantic.BaseModel):
    value: Any


class DatedReading(Reading):
    at: datetime = NOW


class Readings(pydantic.BaseModel):
    items: list[Reading]


@pytest.mark.skipif(not VERSION_2, reason="Pydantic 1 dumps these items in full")
@pytest.mark.parametrize(
    "item, text",
    [(Reading(value=float("inf")), "would become null"), (DatedReading(value=1), "without 'at'")],
)
def test_the_items_of_a_uniform_list_are_checked_like_single_ones(item, text):
    with pytest.raises(PayloadError, match=text):
        Queue("q").encode(Readings(items=[item, item]))


def test_checking_a_list_of_flat_models_does_not_visit_each_item(monkeypatch):
    visits, members = [], round_trip.members
    monkeypatch.setattr(round_trip, "members", lambda value: visits.append(1) or members(value))
    Queue("q", schema=Readings).encode(Readings(items=[Reading(value=n) for n in range(50)]))
    assert len(visits) < 10


@pytest.mark.parametrize("cause, code", [(OSError(), "schema_failed"), (KeyError(), None)])
def test_an_outage_is_found_inside_a_validator(cause, code):
    class Checked(pydantic.BaseModel):
        name: str

        @ (pydantic.field_validator if VERSION_2 else pydantic.validator)(
            "name", **{} if VERSION_2 else {"allow_reuse": True}
        )
        def exists(cls, name):
            raise ValueError("cannot look it up") from cause

    queue = Queue("q", schema=pydantic.create_model("Holder", held=(list[Checked], ...)))
    assert pytest.raises(PayloadError, queue.parse, {"held": [{"name": "a"}]}).value.code == code


@pytest.mark.parametrize(
    "schema, advice",
    [
        (list[Line], "TypeAdapter"),
        (TypedDict("Totals", {"cents": int}), "TypeAdapter"),
        (typing.NamedTuple("Position", [("sku", str)]), "use a dataclass"),
        (done, "remove its async"),
    ],
)
def test_a_schema_that_would_check_nothing_is_refused(schema, advice):
    with pytest.raises(TypeError, match=advice):
        Queue("q", schema=schema)


@dataclasses.dataclass
class Stop:
    id: int
    at: Any = dataclasses.field(compare=False, default=None)
    token: UUID = dataclasses.field(compare=False, init=False, default_factory=uuid4)


@dataclasses.dataclass
class Tour:
    stops: list[Stop]

    def __post_init__(self):
        self.stops = [
            Stop(each["id"], each["at"]) if type(each) is dict else each for each in self.stops
        ]


def test_a_field_that_equality_ignores_must_come_back_too():
    for schema, wrap in (Stop, lambda stop: stop), (Tour, lambda stop: Tour([stop])):
        Queue("q", schema=schema).encode(wrap(Stop(1, "noon")))
        with pytest.raises(PayloadError, match=r"\['at'\] \(datetime\) would come back as str"):
            Queue("q", schema=schema).encode(wrap(Stop(1, NOW)))


@pytest.mark.skipif(not VERSION_2, reason="needs serialization_alias")
def test_a_model_that_compares_by_id_may_not_lose_a_field():
    class Entity(pydantic.BaseModel):
        id: int
        discount: int = pydantic.Field(0, serialization_alias="discountCents")

        def __eq__(self, other):
            return isinstance(other, Entity) and self.id == other.id

    entity = Entity(id=1, discount=250)
    many = pydantic.TypeAdapter(list[Entity]).validate_python
    for schema, value in (Entity, entity), (many, [entity]):
        with pytest.raises(PayloadError, match="discount"):
            Queue("q", schema=schema).encode(value)


class Opaque(Decimal):
    __eq__, __hash__ = object.__eq__, object.__hash__


class Elementwise(Decimal):
    """Like a NumPy array, its comparison has no truth value."""

    def __eq__(self, other):
        return self

    def __bool__(self):
        raise ValueError("the truth value is ambiguous")


@pytest.mark.parametrize("kind", [Opaque, Elementwise])
def test_a_field_that_cannot_be_compared_is_left_to_the_equality_of_its_class(kind):
    @dataclasses.dataclass
    class Reading:
        value: Any = dataclasses.field(compare=False)

        def __post_init__(self):
            self.value = kind(self.value)

    assert Queue("q", schema=Reading).encode(Reading(1)) == b'{"value":1}'


@pytest.mark.parametrize("sent, received", [([1], []), ([1], [2]), ({"a": 1}, {"b": 1}), ((), [])])
def test_a_container_that_equality_ignores_must_come_back_too(sent, received):
    with pytest.raises(PayloadError, match=r"\['at'\]"):
        Queue("q", schema=lambda _: Stop(1, received)).encode(Stop(1, sent))


def test_a_generated_default_that_the_json_omits_is_reported():
    class Excluded(pydantic.BaseModel):
        id: UUID = pydantic.Field(default_factory=uuid4, exclude=True)

    class Private(pydantic.BaseModel):
        _id: UUID = pydantic.PrivateAttr(default_factory=uuid4)

    class Cached(pydantic.BaseModel):
        _cache: dict = pydantic.PrivateAttr(default_factory=dict)

    for schema in Excluded, Private:
        pin_defaults(Queue("q", schema=schema), {}, False, (warnings := []).append)
        assert "cannot be stored" in warnings[0]
    pin_defaults(Queue("q", schema=Excluded), {"id": str(uuid4())}, False, pytest.fail)
    pin_defaults(Queue("q", schema=Cached), {}, False, pytest.fail)
