"""A pop that travels with a commit, so that a busy worker needs one request per batch."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from .. import codec
from ..codec import JsonObject
from ..ids import uuid7
from ..runtime.base import Event
from ..session import parameter_text


@dataclass(frozen=True, slots=True)
class Handover:
    """The slots that a commit has promised to the next batch, as the ends of their runs.

    Slots whose runs wait for room in a queue are in neither list, since that may take long.
    """

    committed: list[Event]
    rolled_back: list[Event]


@dataclass(frozen=True, slots=True)
class NextPop:
    """`deliver` takes the whole response of the steps route."""

    parameters: JsonObject
    headers: dict[str, str]
    deliver: Callable[[bytes, JsonObject, Handover], None]


def keyed_step(transaction: bytes) -> bytes:
    """Gives a transaction the key under which it is sent until it has a verdict."""
    return b'{"idempotencyKey":"%b",%b' % (uuid7().encode(), transaction[1:])


def steps_body(steps: Iterable[bytes], pop: NextPop | None) -> bytes:
    """Encodes a request to the steps route."""
    body = b'{"steps":%b' % codec.array(steps)
    if pop is None:
        return body + b"}"
    parameters = {
        name: value if isinstance(value, int) else parameter_text(name, value)
        for name, value in codec.present(pop.parameters).items()
    }
    return b'%b,"next":%b}' % (body, codec.encode(parameters))


def batch_of(response: JsonObject) -> JsonObject:
    """The leased batch in the response to a pop or to the steps route."""
    return response.get("next", response) or {"messages": []}
