"""The commands of the pip package. The SDK's test broker runs `bin/queend` beside this file."""

import os
import signal
import sys
from pathlib import Path
from typing import NoReturn


def _execute(name: str) -> NoReturn:
    # Python ignores these signals, and the program would inherit that.
    for ignored in signal.SIGPIPE, signal.SIGXFSZ:
        signal.signal(ignored, signal.SIG_DFL)
    program = str(Path(__file__).parent / "bin" / name)
    os.execv(program, [program, *sys.argv[1:]])


def server() -> NoReturn:
    """Replaces this process with a node."""
    _execute("queen-server")


def queenctl() -> NoReturn:
    """Replaces this process with `queenctl`."""
    _execute("queenctl")
