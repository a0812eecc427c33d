"""JSON encoding and decoding that keeps numbers exact."""

import dataclasses
import json
import secrets
from collections.abc import Iterable, Mapping
from datetime import date, time
from decimal import Decimal
from enum import Enum
from typing import Any, TypeAlias
from uuid import UUID

from .errors import PayloadError
from .model_dumps import dump_dataclass, dump_model, hides_items

JsonObject: TypeAlias = dict[str, Any]

# The standard encoder cannot emit a Decimal as a number. It writes a string between two of these
# tags, which `encode` removes together with the quotes.
_NUMBER_TAG = secrets.token_hex(16)
_SCALARS = frozenset({str, int, float, bool, type(None)})


def refuse_repeated_keys(mapping: Mapping[Any, Any]) -> None:
    """A multidict, such as a web form, has several values for a key, of which JSON gets one."""
    values_of = getattr(type(mapping), "getlist", None) or getattr(type(mapping), "getall", None)
    if values_of and any(len(values_of(mapping, key)) > 1 for key in mapping):
        raise PayloadError(
            f"a {type(mapping).__name__} would be stored with only one value of a repeated key; "
            "convert it to a dict of lists"
        )


def _to_builtin(value: Any) -> Any:
    if isinstance(value, Decimal):
        if not value.is_finite():
            raise ValueError(f"{value} is not a JSON number")
        return f"{_NUMBER_TAG}{value!s}{_NUMBER_TAG}"
    if hasattr(value, "model_dump") or hasattr(value, "__fields__"):
        return dump_model(value)
    if dataclasses.is_dataclass(value):
        return dump_dataclass(value)
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, UUID):
        return str(value)
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, Mapping):
        refuse_repeated_keys(value)
        return dict(value)
    raise TypeError(f"{type(value).__name__} is not a JSON type")


_ENCODER = json.JSONEncoder(
    ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_to_builtin
)


def _has_hidden_items(value: Any) -> bool:
    # An excluded field of a dataclass may refer to its parent.
    pending, visited = [value], set()
    for part in pending:
        if type(part) in _SCALARS or id(part) in visited:
            continue
        visited.add(id(part))
        if isinstance(part, list | tuple):
            pending += part
        elif isinstance(part, dict | Mapping):
            if hides_items(part):
                return True
            pending += part.values()
        elif dataclasses.is_dataclass(part):
            pending += [getattr(part, field.name) for field in dataclasses.fields(part)]
    return False


def _to_text(value: Any) -> str:
    text = _ENCODER.encode(value)
    if "{}" in text and _has_hidden_items(value):
        # Unlike the native encoder, the one in Python asks a dict whether it is empty.
        return "".join(_ENCODER.iterencode(value))
    return text


def _with_decimal_integers(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _with_decimal_integers(member) for name, member in value.items()}
    if isinstance(value, list | tuple):
        return [_with_decimal_integers(element) for element in value]
    return Decimal(value) if type(value) is int else value


def encode(value: Any) -> bytes:
    """Encodes a value as compact JSON. NaN and infinities raise `PayloadError`."""
    try:
        try:
            text = _to_text(value)
        except ValueError:
            # str() rejects an integer of more than 4,300 digits. Other causes raise again here.
            text = _to_text(_with_decimal_integers(value))
    except (TypeError, ValueError, RecursionError) as error:
        raise PayloadError(f"the value cannot be sent as JSON: {error}") from error
    if _NUMBER_TAG in text:
        text = text.replace(f'"{_NUMBER_TAG}', "").replace(f'{_NUMBER_TAG}"', "")
    # A lone surrogate becomes \udXXX, which is also its JSON escape.
    return text.encode("utf-8", "backslashreplace")


def encode_with(fields: JsonObject, name: str, encoded: bytes) -> bytes:
    """Encodes a non-empty object plus one member whose value is already JSON."""
    return b'%b,"%b":%b}' % (encode(fields)[:-1], name.encode(), encoded)


def array(elements: Iterable[bytes]) -> bytes:
    """Joins encoded values into a JSON array."""
    return b"[%b]" % b",".join(elements)


def present(fields: Mapping[str, Any]) -> JsonObject:
    """Drops the fields whose value is None."""
    return {name: value for name, value in fields.items() if value is not None}


def _to_decimal(text: str) -> Decimal | float:
    try:
        number = Decimal(text)
        # 1.5e1 would be written back as the integer 15.
        return Decimal(f"{number}.0") if number.same_quantum(1) else number
    except ArithmeticError:
        # One exponent beyond Decimal's range must not make a whole response unreadable.
        return float(text)


def decode(body: bytes, decimals: bool = False) -> Any:
    """Decodes JSON. With `decimals`, fractions become `Decimal` instead of `float`."""
    parse_float = _to_decimal if decimals else None
    try:
        return json.loads(body, parse_float=parse_float)
    except ValueError:
        # int() rejects more than 4,300 digits. Malformed JSON raises again here.
        return json.loads(body, parse_float=parse_float, parse_int=lambda text: int(Decimal(text)))
