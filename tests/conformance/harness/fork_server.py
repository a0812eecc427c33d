"""Runs a Python program in forked children, so that its imports are paid for only once.

Usage: fork_server.py MODULES PROGRAM [argument...], with a SOCK_SEQPACKET socket as standard input.
MODULES are separated by commas. There are two requests:

- "start", with three descriptors for the child's standard streams, returns the child's id.
- A child's id returns its exit code, or "running".
"""

import gc
import importlib
import os
import socket
import sys
from pathlib import Path


def serve():
    """Returns only in a child."""
    with socket.socket(fileno=os.dup(0)) as harness:
        while True:
            request, streams, _, _ = socket.recv_fds(harness, 100, 3)
            if not request:
                sys.exit(0)
            if request != b"start":
                ended, status = os.waitpid(int(request), os.WNOHANG)
                harness.send(b"%d" % os.waitstatus_to_exitcode(status) if ended else b"running")
                continue
            if is_child := os.fork() == 0:
                os.setsid()
                for number, stream in enumerate(streams):
                    os.dup2(stream, number)
            for stream in streams:
                os.close(stream)
            if is_child:
                # Only now can the harness signal the child's process group.
                harness.send(b"%d" % os.getpid())
                return


def main():
    _, modules, *sys.argv = sys.argv
    program = Path(sys.argv[0])
    sys.path[0] = str(program.parent)
    sys.modules["gunicorn"] = None  # aiohttp would import it, and with it pkg_resources.
    gc.disable()
    for name in modules.split(","):
        importlib.import_module(name)
    code = compile(program.read_text(), program, "exec")
    gc.freeze()
    gc.set_threshold(10_000)
    gc.enable()
    serve()
    exec(code, {"__name__": "__main__"})


if __name__ == "__main__":
    main()
