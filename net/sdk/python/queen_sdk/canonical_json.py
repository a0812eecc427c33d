"""A text that is the same for equal JSON values, in every SDK. See docs/design/identity.md."""

import re
import struct
from decimal import Decimal
from typing import Any

_SURROGATE = re.compile("[\ud800-\udfff]")


def canonical_json(root: Any) -> str:
    """Takes a decoded value of any depth."""
    tokens, pending = [], [root]
    while pending:
        value = pending.pop()
        if isinstance(value, str):
            value = value if value.isascii() else _SURROGATE.sub("\ufffd", value)
            tokens.append(f"s{len(value.encode())}:{value}")
        elif value is None or isinstance(value, bool):
            tokens.append({None: "n", True: "t", False: "f"}[value])
        elif isinstance(value, list):
            tokens.append(f"a{len(value)}:")
            pending += reversed(value)
        elif isinstance(value, dict):
            tokens.append(f"o{len(value)}:")
            for name in sorted(value, reverse=True):
                pending += value[name], name
        elif isinstance(value, int) and abs(value) >= 2**53:
            tokens.append(f"i{Decimal(value)}:")  # str() rejects more than 4,300 digits.
        else:
            tokens.append("d" + struct.pack(">d", float(value) + 0.0).hex())  # -0 becomes 0.
    return "".join(tokens)
