"""A workflow's queue as its senders see it, with the schemas of its input and signals."""

from collections.abc import Callable, Mapping
from typing import Any, TypeAlias

from .. import codec
from ..codec import JsonObject
from ..queues import Queue
from .formats import MAX_NAME_BYTES, MAX_TIMED_INPUT_BYTES, MAX_VALUE_BYTES, QUEUE_OPTIONS
from .formats import ACCEPT_KEYS_SIGNAL, IN_ORDER_SIGNAL, check_value, is_signal_name, quoted

Schema: TypeAlias = Callable[..., Any] | None


class _ValueType(Queue[Any]):
    """The schema of an input or a signal."""

    _is_workflow_value = True


class Mailbox(Queue[JsonObject]):
    """Encoding a message checks its input or signal, whichever client, step or outbox sends it."""

    def __init__(self, name: str, input: Schema, signals: Mapping[str, Schema] | None) -> None:
        super().__init__(name, **QUEUE_OPTIONS)
        self.input: Queue[Any] = _ValueType(name, schema=input)
        # By the name of the signal, and under None that of the input.
        self.schemas: dict[str | None, Schema] = {None: input}
        self.schemas.update((signals or {}).items())
        self._untyped: Queue[Any] = Queue(name)
        self._accepts_any_signal = signals is None
        self._signals = {key: _ValueType(name, schema=s) for key, s in (signals or {}).items()}
        for signal in self._signals:
            self.check_signal(signal)

    def check_signal(self, name: str) -> None:
        """Raises `ValueError` for a name that the workflow cannot receive."""
        if not is_signal_name(name):
            raise ValueError(
                f'a signal name must be text of 1 to {MAX_NAME_BYTES} bytes without "|"'
            )
        if name == IN_ORDER_SIGNAL:
            raise ValueError(f"the signal name {quoted(name)} is reserved")
        if not (self._accepts_any_signal or name in self._signals or name == ACCEPT_KEYS_SIGNAL):
            declared = ", ".join(self._signals) or "none"
            raise ValueError(f"unknown signal {quoted(name)}; the workflow declares {declared}")

    def signal(self, name: str) -> Queue[Any]:
        """The type of a signal's value. A journal may hold signals that are no longer declared."""
        return self._signals.get(name, self._untyped)

    def encode(self, data: JsonObject, decimals: bool = False) -> bytes:
        if data["type"] in ("start", "schedule"):
            field, schema, subject = "input", self.input, "the input"
        elif data["type"] == "signal":
            self.check_signal(data["name"])
            field, schema, subject = "value", self.signal(data["name"]), f'signal "{data["name"]}"'
        else:
            return codec.encode(data)
        envelope = dict(data)
        is_timed = "at" in data or data["type"] == "schedule"
        max_bytes = MAX_TIMED_INPUT_BYTES if is_timed else MAX_VALUE_BYTES
        value = check_value(schema.encode(envelope.pop(field), decimals), subject, max_bytes)
        return codec.encode_with(envelope, field, value)
