"""unversion_symbol.py LIBRARY SYMBOL: lets any library supply a symbol from a newer glibc.

patchelf clears the symbol's version, but the loader still demands that version of glibc. This also
lowers that demand to 2.34, provided that no other symbol has the version.
"""

import re
import subprocess
import sys
from pathlib import Path

OLDEST = "GLIBC_2.34"


def symbol_versions(library: str) -> dict[str, str]:
    listing = subprocess.check_output(["nm", "--dynamic", "--undefined-only", library], text=True)
    return dict(re.findall(r"(\w+)@(\S+)", listing))


def elf_hash(name: str) -> bytes:
    value = 0
    for byte in name.encode():
        value = (value << 4) + byte
        value = (value ^ (value >> 24 & 0xF0)) & 0x0FFFFFFF
    return value.to_bytes(4, "little")


def main(library: str, symbol: str) -> None:
    version = symbol_versions(library)[symbol]
    subprocess.check_call(["patchelf", "--clear-symbol-version", symbol, library])
    if version in symbol_versions(library).values():
        sys.exit(f"{library} needs {version} for more than {symbol}")
    content = Path(library).read_bytes()
    for old, new in (version.encode(), OLDEST.encode()), (elf_hash(version), elf_hash(OLDEST)):
        if content.count(old) != 1 or len(old) != len(new):
            sys.exit(f"{library}: cannot locate the requirement of {version}")
        content = content.replace(old, new)
    Path(library).write_bytes(content)


if __name__ == "__main__":
    main(*sys.argv[1:])
