"""Gives the messages of one step their identities. All SDKs follow docs/design/identity.md."""

import itertools
import secrets
import time
from collections import Counter
from collections.abc import Callable
from typing import Any, NamedTuple

from .. import codec
from ..message import Message
from ..tracing import fits_limits
from .identity import LINEAGE_HEADER, Lineage, content_digest, delivered_content
from .identity import child_mark, digest, sha256, short_digest
from .trail import delay_mark, delay_marks, extend_trail

_MAX_PATH_LENGTH = 9

_counter = itertools.count(secrets.randbits(16))


class _Output(NamedTuple):
    id: str
    payload: bytes
    headers: dict[str, str]
    is_delayed: bool
    starts_round: bool
    replace_headers: Callable[[dict[str, str]], None]
    trail: tuple[str, ...] = ()


def _identity_at(key: str, destination: tuple[str, str], position: int) -> str:
    digits = sha256(key, *destination, str(position)).hex()
    return f"{digits[:3]}-8{digits[3:6]}-b5e{digits[6]}-{digits[7:19]}"


def _to_id(identity: str) -> str:
    """The prefix is new each time, because a duplicate would roll back a step after a seek."""
    nonce = f"{time.time_ns() // 10**9 % 0x100000:05x}{next(_counter) % 0x10000:04x}"
    return f"{nonce[:8]}-{nonce[8]}{identity}"


def _content(output: _Output) -> str:
    return content_digest(codec.decode(output.payload), output.headers)


def _locate(outputs: list[_Output], family_key: str, path: tuple[str, ...]) -> list[str]:
    """The `<path>:<occurrence>` of each output. Equal sets get equal ones, in whatever order."""
    if len(outputs) < 2:
        return [".".join(path) + ":"]
    contents = [_content(each) for each in outputs]
    whole = digest(family_key, path[-1], "".join(sorted(contents)))
    ranks = {content: rank for rank, content in enumerate(sorted(set(contents)))}
    counts: Counter[str] = Counter()
    locations = []
    for content in contents:
        scope = digest(whole, str(ranks[content]), str(counts[content]))
        locations.append(f"{'.'.join((*path, whole, scope)[-_MAX_PATH_LENGTH:])}:{counts[content]}")
        counts[content] += 1
    return locations


def _label(outputs: list[_Output], family: str, locations: list[str]) -> None:
    """Labels all of the outputs, or none if one has no room for another header."""
    labelled = [
        each.headers
        | {LINEAGE_HEADER: f"{short_digest(each.id)}:{family}:{location}:{'.'.join(each.trail)}"}
        for each, location in zip(outputs, locations)
    ]
    if all(len(headers) == 1 or fits_limits(headers) for headers in labelled):
        for output, headers in zip(outputs, labelled):
            output.replace_headers(headers)


class Outputs:
    """The messages of one step. Not thread-safe."""

    def __init__(
        self,
        stable_key: str,
        family_key: str,
        queue: str,
        lineage: Lineage,
        message: Message[Any] | None,
    ) -> None:
        """`queue` and `lineage` are those of `message`, which a workflow's function lacks."""
        self._stable_key = stable_key
        self._family_key = family_key
        self._input_queue = queue
        self._input = lineage
        self._message = message
        self._by_destination: dict[tuple[str, str], list[_Output]] = {}

    def add(
        self,
        fields: codec.JsonObject,
        payload: bytes,
        is_delayed: bool,
        replace_headers: Callable[[dict[str, str]], None],
    ) -> str:
        """Returns the message's transaction id. `finish` may call `replace_headers`."""
        # This also rejects headers that cannot be sent, while the handler can see it.
        headers = codec.decode(codec.encode(fields["headers"])) if "headers" in fields else {}
        queue = fields["queue"]
        starts_round = is_delayed and self._closes_loop(queue, payload, headers)
        destination = queue, fields["partition"]
        outputs = self._by_destination.setdefault(destination, [])
        key = secrets.token_hex() if starts_round else self._stable_key
        output_id = _to_id(_identity_at(key, destination, len(outputs)))
        outputs.append(
            _Output(output_id, payload, headers, is_delayed, starts_round, replace_headers)
        )
        return output_id

    def _closes_loop(self, queue: str, payload: bytes, headers: dict[str, str]) -> bool:
        """Whether a delayed message repeats an earlier delay of its chain, or the step's input."""
        if self._input.trail and delay_mark(self._input_queue, queue) in self._input.trail:
            return True
        if queue != self._input_queue or not self._message:
            return False
        return content_digest(codec.decode(payload), headers) == delivered_content(self._message)

    def _with_trail(self, output: _Output, queue: str) -> _Output:
        trail, source = self._input.trail, self._input_queue
        if output.starts_round:
            return output._replace(trail=delay_marks(trail))
        delay = delay_mark(source, queue) if output.is_delayed else None
        return output._replace(trail=extend_trail(trail, source, delay))

    def _label_rounds(self, rounds: list[_Output], destination: tuple[str, str]) -> None:
        """A seek leaves the first copy of a round in place, so the inbox must not apply both.

        Any redelivery may be due to a seek. If it was a retry instead, and a restore repeats the
        step, the only copy of the round becomes a conflict, which an operator resolves.
        """
        family = _identity_at(f"{self._stable_key}:round", destination, 0)
        is_redelivery = self._message and self._message.delivery_attempt > 1
        sets = digest(secrets.token_hex() if is_redelivery else "first")
        # Only a restore removes a round, so two copies in one timeline conflict.
        if self._message and (timeline := self._message.raw.get("timeline")):
            sets += f".{digest(timeline)}.{digest(secrets.token_hex())}"
        for output in rounds:
            _label([output], family, [f".{sets}.{digest(secrets.token_hex())}:"])

    def finish(self) -> None:
        """Adds the lineage header to each message."""
        for destination, added in self._by_destination.items():
            outputs = [self._with_trail(each, destination[0]) for each in added]
            child_id = self._input.child_id
            has_child_id = child_id and destination[1] == child_id
            if rounds := [each for each in outputs if each.starts_round]:
                self._label_rounds(rounds, destination)
            elif len(outputs) == 1 and self._family_key == self._stable_key and not has_child_id:
                _label(outputs, "", [":"])
                continue
            members = [each for each in outputs if not each.starts_round]
            if has_child_id:
                family = child_mark(child_id) + digest(self._family_key, destination[0])[:17]
            else:
                family = _identity_at(self._family_key, destination, 0)
            _label(members, family, _locate(members, self._family_key, self._input.path))
