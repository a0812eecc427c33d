"""A driver process, and the scenario's side of the protocol in README.md."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import queue
import signal
import subprocess
import threading
from pathlib import Path

from . import waiting


class SdkError(Exception):
    """The SDK threw."""

    def __init__(self, message, code=None, status=None):
        super().__init__(message)
        self.code, self.status = code, status


class DriverExited(Exception):
    """The process ended before it replied."""


class Throw(Exception):
    """Raised in a callback, it makes the driver throw."""

    def __init__(self, message, kind="error", **fields):
        super().__init__(message)
        self.fields = {"kind": kind, "message": message, **fields}


def non_retryable(message):
    return Throw(message, "non_retryable")


def retry_after(delay_ms, reason="not yet"):
    return Throw(reason, "retry_after", delayMs=delay_ms)


class Reply(concurrent.futures.Future):
    def wait(self):
        return self.result(waiting.DEADLINE_S)


class Driver:
    def __init__(self, command=(), environment=None, process=None):
        """Starts `command`, or takes over a `process` that a fork server has started."""
        self.process = process or subprocess.Popen(
            command,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=os.environ | (environment or {}),
            start_new_session=True,
        )
        self.open_calls = set()
        self._numbers = itertools.count(1)
        self._write_lock = threading.RLock()
        self._replies = {}
        self._callbacks = {}
        self._events = {}
        self._exited = False
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def new_name(self):
        return f"object{next(self._numbers)}"

    def callback(self, function, has_value=False):
        """Registers `function(call, **args)`, and returns its name."""
        name = self.new_name()
        self._callbacks[name] = function, has_value
        return name

    def events(self, name):
        """The growing list of the events of a worker or buffer."""
        return self._events.setdefault(name, [])

    def start(self, op, **arguments):
        number, reply = next(self._numbers), Reply()
        self._replies[number] = reply
        self._write({"id": number, "op": op, **arguments})
        if self._exited and self._replies.pop(number, None):
            reply.set_exception(DriverExited())
        return reply

    def send(self, op, **arguments):
        return self.start(op, **arguments).wait()

    def is_stopped(self):
        """Whether SIGSTOP has taken effect on every thread."""
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # A thread has ended.
            tasks = Path(f"/proc/{self.process.pid}/task").iterdir()
            return all("State:\tT" in (task / "status").read_text() for task in tasks)
        return False

    def end_input(self):
        """Lets the program reach its end, and returns its exit code."""
        with self._write_lock, contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        return self.process.wait(waiting.DEADLINE_S)

    def kill(self):
        """Also ends the children that the driver has forked."""
        if self.process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
        self.end_input()
        self._reader.join(waiting.DEADLINE_S)

    def _write(self, line):
        # A driver that is gone fails its replies in `_read`.
        with self._write_lock, contextlib.suppress(BrokenPipeError, ValueError):
            self.process.stdin.write(json.dumps(line).encode() + b"\n")
            self.process.stdin.flush()

    def _read(self):
        with self.process.stdout as lines:
            for text in lines:
                if text.endswith(b"\n"):  # A killed driver may leave half a line.
                    self._dispatch(json.loads(text))
        self._exited = True
        for number in list(self._replies):
            if reply := self._replies.pop(number, None):
                reply.set_exception(DriverExited())

    def _dispatch(self, line):
        if "event" in line:
            self.events(line.get("worker") or line["buffer"]).append(line)
        elif "call" in line:
            self.open_calls.add(line["call"])
            _threads.run(lambda: self._run_callback(line))
        elif "error" in line:
            self._replies.pop(line["id"]).set_exception(SdkError(**line["error"]))
        else:
            self._replies.pop(line["id"]).set_result(line.get("result"))

    def _run_callback(self, line):
        ending = {"op": "return"}
        try:
            function, has_value = self._callbacks[line["callback"]]
            value = function(Call(self, line["call"]), **line.get("args", {}))
            if has_value:
                ending["value"] = value
        except Throw as throw:
            ending = {"op": "throw", **throw.fields}
        except (SdkError, DriverExited) as error:
            ending = {"op": "throw", **Throw(str(error)).fields}
        except BaseException as error:
            waiting.background_failures.append(error)
        with self._write_lock:  # Whoever sees the call closed writes after its ending.
            self.open_calls.discard(line["call"])
            self._write({"in": line["call"], **ending})


class Call:
    """Sends commands to the thread or task in which the SDK has called user code."""

    def __init__(self, driver, number):
        self._driver, self._number = driver, number

    def send(self, op, **arguments):
        # No deadline: the scenario's own waits have one, and its end kills a stuck driver.
        return self._driver.start(op, **arguments, **{"in": self._number}).result()


class _Threads:
    """Runs every task at once, and reuses idle threads."""

    def __init__(self):
        self._tasks = queue.SimpleQueue()
        self._idle = threading.Semaphore(0)

    def run(self, task):
        if not self._idle.acquire(blocking=False):
            threading.Thread(target=self._work, daemon=True).start()
        self._tasks.put(task)

    def _work(self):
        while True:
            self._tasks.get()()
            self._idle.release()


_threads = _Threads()
