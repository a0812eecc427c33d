"""An application in either language whose handlers and transactions are the test's functions.

The programs in drivers/ speak the protocol of ../../conformance/README.md. A test's function gets
a `Scope`, whose methods run inside the SDK's handler or SQL transaction.
"""

import atexit
import functools
import os
import shutil
import sys
import tempfile
from pathlib import Path

from harness.driver import Driver, SdkError
from queen_testing import SOURCE

DRIVERS = Path(__file__).with_name("drivers")
PYTHON_SDK = SOURCE / "net/sdk/python"
# The checkout, or a copy of it, in which the TypeScript SDK and its examples have been built.
TYPESCRIPT_TREE = Path(os.environ.get("QUEEN_TYPESCRIPT_TREE", SOURCE))
TYPESCRIPT_SDK = TYPESCRIPT_TREE / "net/sdk/typescript"
# ../../sdk/go selects "pgx pq", which are the Go SDK with each of its drivers.
SDKS = os.environ.get("QUEEN_POSTGRES_SDKS", "typescript blocking asyncio").split()


@functools.cache
def python_sdk_copy(source):
    """A folder with the package, in which Python may cache bytecode for the next process."""
    folder = tempfile.mkdtemp(prefix="queen-sdk-")
    atexit.register(shutil.rmtree, folder)
    shutil.copytree(source / "queen_sdk", Path(folder, "queen_sdk"))
    return folder


def outcome(function, *arguments, **options):
    """A call's result, or the error of the SDK."""
    try:
        return function(*arguments, **options)
    except SdkError as error:
        return error


class Scope:
    def __init__(self, application, call, data=None, partition=None):
        self.application, self.send = application, call.send
        self.data, self.partition = data, partition

    def query(self, text):
        """Returns the first column of the first row."""
        return self.send("query", text=text)

    def publish(self, queue, data, typed=False, definition=None, **options):
        """Pushes to the outbox. A `typed` queue accepts only integers."""
        return self.send(
            "publish",
            queue=queue,
            data=data,
            typed=typed,
            definition=definition or {},
            options=options,
        )

    def inbox(self, function, **options):
        return self.send("inbox", callback=self.application.register(function), options=options)

    def transaction(self, function):
        self.send("transaction", callback=self.application.register(function), trace={})

    def once(self, function, same_inbox=False, **options):
        """Uses a new inbox, unless `same_inbox` asks for that of the previous call."""
        callback = self.application.register(function)
        return self.send("once", callback=callback, options=options, same_inbox=same_inbox)

    def push(self, queue, data):
        self.send("push", queue=queue, data=data)

    def delay(self, queue, data):
        """Pushes with a delay of one second."""
        self.send("delay", queue=queue, data=data)


class Application(Driver):
    def __init__(self, sdk, tree=None):
        """`tree` has the SDKs of another release."""
        self.sdk, environment = sdk, {}
        if sdk == "typescript":
            command = [
                "node",
                DRIVERS / "typescript.mjs",
                tree / "net/sdk/typescript" if tree else TYPESCRIPT_SDK,
            ]
        elif sdk in ("pgx", "pq"):
            command = [os.environ["QUEEN_GO_POSTGRES_DRIVER"], sdk]
        else:
            command = [sys.executable, DRIVERS / "python.py", sdk]
            path = python_sdk_copy(tree / "net/sdk/python" if tree else PYTHON_SDK)
            environment = {"PYTHONPATH": path, "PYTHONDONTWRITEBYTECODE": ""}
        super().__init__(command, environment)

    def open(self, broker, database, **options):
        """`options` are those of the inbox."""
        client = {"urls": broker.url.split(","), **getattr(broker, "client_options", {})}
        self.send("open", database=database.url, options=options, **client)
        return self

    def register(self, function):
        def run(call, **message):
            if (value := function(Scope(self, call, **message))) is not None:
                call.send("result", value=value)

        return self.callback(run)

    def worker(self, queue, handler, on_dead_letter=None, stateless=False, **options):
        """The worker has a list as its state. A job queue needs `stateless`."""
        hook = on_dead_letter and self.register(on_dead_letter)
        options = {"group": "g", "concurrency": 4, "lease": "1h", "backoff": "0ms", **options}
        callbacks = {"callback": self.register(handler), "hook": hook}
        self.send("worker", queue=queue, stateless=stateless, options=options, **callbacks)

    def transaction(self, function, **trace):
        """Commits unless the function raises. `trace` is the current trace context."""
        self.send("transaction", callback=self.register(function), trace=trace)
