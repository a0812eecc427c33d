"""The objects of a driver, as Python objects. Options have the names of the protocol."""

import signal
import types

from .brokers import GROUP
from .waiting import eventually

# Longer than any delay that a scenario skips, so that only `expire_leases` ends a lease.
LEASE_MS = 3600_000


def definition(queue):
    return queue if isinstance(queue, dict) else {"name": queue}


def defined(name, **options):
    return {"name": name, "options": options}


def items(payloads, partition="p", **fields):
    return [{"data": data, "partition": partition, **fields} for data in payloads]


class Client:
    def __init__(self, driver, **options):
        self.driver = driver
        self.name = self._create("client", **options)

    def _create(self, op, **arguments):
        name = self.driver.new_name()
        self.driver.send(op, name=name, **arguments)
        return name

    def start(self, op, **arguments):
        """Sends a command about this client, and returns its future reply."""
        if "queue" in arguments:
            arguments["queue"] = definition(arguments["queue"])
        return self.driver.start(op, client=self.name, **arguments)

    def send(self, op, **arguments):
        return self.start(op, **arguments).wait()

    def create(self, op, **arguments):
        """Creates an object of this client, and returns its name."""
        name = self.driver.new_name()
        self.send(op, name=name, **arguments)
        return name

    def push(self, queue, payloads, **fields):
        return self.send("push", queue=queue, items=items(payloads, **fields))

    def commit(self, **operations):
        return self.send("commit", transaction=self.create("transaction", **operations))

    def worker(self, queue, handler=None, **options):
        """Starts a worker. `handler(message, step)` runs here, while the SDK's handler waits."""
        return Worker(self, queue, handler, options)

    def consume(self, queue, handler, on_error=None, **options):
        return Consumer(self, queue, handler, on_error, options)

    def buffer(self, queue, **options):
        return Buffer(self, queue, options)

    def lock(self, key, ttl_ms=LEASE_MS):
        return Lock(self, key, ttl_ms)


class Step:
    def __init__(self, call, key):
        self.send = call.send
        self.key = key

    @property
    def state(self):
        return self.send("step.state")

    @state.setter
    def state(self, value):
        self.send("step.setState", value=value)

    def push(self, queue, data, **options):
        return self.send("step.push", queue=definition(queue), data=data, **options)

    def schedule(self, queue, key, data, **timing):
        self.send("step.schedule", queue=definition(queue), key=key, data=data, **timing)

    def cancel(self, queue, key):
        self.send("step.cancel", queue=definition(queue), key=key)

    def get(self, ns, key):
        return self.send("step.get", ns=ns, key=key)

    def put(self, ns, key, value):
        self.send("step.put", ns=ns, key=key, value=value)

    def delete(self, ns, key):
        self.send("step.delete", ns=ns, key=key)

    def incr(self, ns, key, delta=1, **bounds):
        self.send("step.incr", ns=ns, key=key, delta=delta, **bounds)

    def once(self, key, **options):
        return self.send("step.once", key=key, **options)

    def guard(self, lock):
        self.send("step.guard", lock=lock.name)

    def aborted(self):
        """Waits until the step is cancelled, and returns the reason."""
        return self.send("step.aborted")


class Worker:
    def __init__(self, client, queue, handler, options):
        self._driver = driver = client.driver

        def handle(call, message, key):
            handler(types.SimpleNamespace(**message), Step(call, key))

        def compensate(call, message, key, error):
            hook(types.SimpleNamespace(**message), error, Step(call, key))

        if handler:
            options["handler"] = driver.callback(handle)
        if hook := options.get("onDeadLetter"):
            options["onDeadLetter"] = driver.callback(compensate)
        main = options.pop("main", False)
        options = {"group": GROUP, "leaseMs": LEASE_MS, **options}
        self.name = client.create("worker", queue=queue, **options)
        self.events = driver.events(self.name)
        self.run = driver.start("worker.run", worker=self.name, main=main)

    def reported(self, kind):
        """The payloads of the events of a kind."""
        return [event.get("data") for event in self.events if event["event"] == kind]

    def errors(self, kind):
        return [event["error"] for event in self.events if event["event"] == kind]

    def kinds(self):
        """The kinds of events so far, without `blocked`, which depends on the machine's load."""
        return {event["event"] for event in self.events} - {"blocked"}

    def wait_for(self, kind, count=1):
        def arrived():
            ended = self.run.done()
            if len(self.reported(kind)) >= count:
                return True
            assert not ended, f"the worker ended with {self.run.exception()!r}"

        eventually(arrived)

    def health(self):
        return self._driver.send("worker.health", worker=self.name)

    def begin_stop(self):
        self._driver.start("worker.stop", worker=self.name)

    def stop(self):
        self.begin_stop()
        self.run.wait()

    def terminate(self):
        """Sends SIGTERM, and returns the exit code of a program that ends after `run`."""
        self._driver.process.send_signal(signal.SIGTERM)
        eventually(self.run.done)
        return self._driver.end_input()

    def signal_until_exit(self):
        """Repeats SIGTERM until the program ends, and returns its exit code."""
        process = self._driver.process
        eventually(lambda: process.terminate() or process.poll() is not None)
        return process.returncode


class Consumer:
    """`handler` and `on_error` get the message and the `Call`."""

    def __init__(self, client, queue, handler, on_error, options):
        self._driver = driver = client.driver
        for name, function in {"handler": handler, "onError": on_error}.items():
            if function:
                options[name] = driver.callback(self._adapt(function))
        self.name = driver.new_name()
        options = {"group": GROUP, "batch": 10, **options}
        self.run = client.start("consume", name=self.name, queue=queue, **options)

    @staticmethod
    def _adapt(function):
        return lambda call, message, **_: function(types.SimpleNamespace(**message), call)

    def stop(self):
        self._driver.send("consume.stop", consumer=self.name)
        self.run.wait()


class Buffer:
    def __init__(self, client, queue, options):
        self._driver = client.driver
        options = {"messageCount": 100, "timeMs": 3600_000, "retryDelayMs": 5, **options}
        self.name = client.create("buffer", queue=queue, **options)

    def push(self, payloads, main=False, **fields):
        queued = items(payloads, **fields)
        self._driver.send("buffer.push", buffer=self.name, items=queued, main=main)

    def start_flush(self):
        return self._driver.start("buffer.flush", buffer=self.name)

    def dropped(self):
        return [event["data"] for event in self._driver.events(self.name)]


class Lock:
    def __init__(self, client, key, ttl_ms):
        self._driver = client.driver
        self.name = client.create("lock", key=key, ttlMs=ttl_ms)

    def acquire(self, **options):
        return self._driver.send("lock.acquire", lock=self.name, **options)

    def renew(self):
        return self._driver.send("lock.renew", lock=self.name)

    def release(self):
        return self._driver.send("lock.release", lock=self.name)

    def start_run(self, body, wait):
        callback = self._driver.callback(lambda call: body())
        return self._driver.start("lock.run", lock=self.name, body=callback, wait=wait)
