"""The server CPU that idle fetches, lease extensions and tokens add to an operation.

fetches    waiters=1000 pushes=10000 rounds=5
           a push, without and with fetches that wait on another partition of its queue
extension  workers=16 steps=300 rounds=5
           a step (pop ten messages, then ack them and push ten in one transaction), without and
           with a lease extension before the transaction. Each worker runs `steps` in a round.
tokens     workers=16 steps=300 rounds=5
           the same step without a token, and with an HS256, an RS256 and an EdDSA token

Each variant has its own node. They run in turn, after a round of warm-up. The output has the
median and range of the CPU per operation, and of its ratio to the baseline of the same round.
"""

import contextlib
import resource
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from queen_testing.credentials import JWT_SECRET, base64url, signing_input
from queen_testing.jobs import noise
from queen_testing.threads import in_parallel

from bench.support.nodes import Client, Node, running

BATCH = 10


def print_spread(name: str, values: list[float], digits: int) -> None:
    median, low, high = statistics.median(values), min(values), max(values)
    print(f"{name} {median:.{digits}f} ({low:.{digits}f} to {high:.{digits}f})")


def compare(scenario: str, rounds: int, variants: dict[str, Callable[[], float]]) -> None:
    """A variant runs one round and returns the CPU per operation. The first is the baseline."""
    results = [[measure() for measure in variants.values()] for _ in range(rounds + 1)][1:]
    for index, name in enumerate(variants):
        print_spread(f"{scenario}_{name}_server_cpu_us", [row[index] for row in results], 0)
        if index > 0:
            print_spread(f"{scenario}_{name}_ratio", [row[index] / row[0] for row in results], 3)


def cpu_per_push(node: Node, waiter_count: int, pushes: int) -> float:
    client = Client(node.port)
    client.push("events", ["busy"])
    waiters = [Client(node.port) for _ in range(waiter_count)]
    entry = {"queue": "events", "partition": "idle", "offset": 1}
    for waiter in waiters:
        waiter.send("fetch", {"entries": [entry], "maxWaitMs": 60_000})
    node.wait_until_idle()
    before = node.cpu_us()
    for _ in range(pushes):
        client.push("events", ["busy"])
    used = node.cpu_us() - before
    assert not any(map(Client.is_readable, waiters)), "a fetch returned early; use fewer pushes"
    for waiter in waiters:
        waiter.close()
    node.wait_until_idle()
    return used / pushes


def fetches(waiters: int = 1000, pushes: int = 10_000, rounds: int = 5) -> None:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with running() as baseline, running() as waited_on:
        for node in baseline, waited_on:
            node.push("events", ["idle"])
        variants: dict[str, Callable[[], float]] = {
            "none": partial(cpu_per_push, baseline, 0, pushes),
            "waiting": partial(cpu_per_push, waited_on, waiters, pushes),
        }
        compare("fetches", rounds, variants)


def step_variant(
    node: Node, workers: int, steps: int, token: str = "", extend: bool = False
) -> Callable[[], float]:
    """Each worker has its own partition, and each step pushes the batch of the next one."""
    payload = noise(256)
    for worker in range(workers):
        Client(node.port, token).push("work", [f"p{worker}"] * BATCH, lambda: payload)

    def work(worker: int) -> None:
        client = Client(node.port, token)
        push = {"type": "push", "queue": "work", "partition": f"p{worker}", "payload": payload}
        for _ in range(steps):
            messages = client.pop(f"work/partition/p{worker}", "workers", f"batch={BATCH}")
            assert len(messages) == BATCH
            if extend:
                result = client.call(f"lease/{messages[0]['leaseId']}/extend", {"seconds": 120})
                assert result["success"], result
            client.commit(messages, [push] * BATCH)

    def measure() -> float:
        before = node.cpu_us()
        in_parallel(workers, work)
        return (node.cpu_us() - before) / (workers * steps)

    return measure


def extension(workers: int = 16, steps: int = 300, rounds: int = 5) -> None:
    with running() as baseline, running() as extended:
        variants = {
            "none": step_variant(baseline, workers, steps),
            "each_step": step_variant(extended, workers, steps, extend=True),
        }
        compare("extension", rounds, variants)


def issue_token(algorithm: str) -> tuple[str, dict[str, str]]:
    """Returns a token with a new key, and the settings of a node that accepts it."""
    claims = {"sub": "bench", "role": "read-write", "exp": int(time.time()) + 86_400}
    signed = signing_input({"alg": algorithm}, claims)
    settings = {"JWT_ENABLED": "true", "JWT_ALGORITHM": algorithm}
    with tempfile.TemporaryDirectory(prefix="queen-bench-") as folder:

        def openssl(arguments: str) -> bytes:
            return subprocess.check_output(["openssl", *arguments.split()], cwd=folder)

        Path(folder, "signed").write_text(signed)
        if algorithm == "HS256":
            settings["JWT_SECRET"] = JWT_SECRET
            signature = openssl(f"dgst -sha256 -binary -hmac {JWT_SECRET} signed")
        else:
            kind, digest = ("rsa", "-digest sha256") if algorithm == "RS256" else ("ed25519", "")
            openssl(f"genpkey -quiet -algorithm {kind} -out key")
            settings["JWT_PUBLIC_KEY"] = openssl("pkey -in key -pubout").decode()
            signature = openssl(f"pkeyutl -sign -inkey key -rawin {digest} -in signed")
    return f"{signed}.{base64url(signature)}", settings


def tokens(workers: int = 16, steps: int = 300, rounds: int = 5) -> None:
    with contextlib.ExitStack() as nodes:
        variants = {"none": step_variant(nodes.enter_context(running()), workers, steps)}
        for algorithm in "HS256", "RS256", "EdDSA":
            token, settings = issue_token(algorithm)
            node = nodes.enter_context(running(None, **settings))
            assert Client(node.port, token).call("/auth/me")["user"] == "bench"
            variants[algorithm] = step_variant(node, workers, steps, token)
        compare("tokens", rounds, variants)


SCENARIOS = [fetches, extension, tokens]
SMOKE = [
    "fetches waiters=5 pushes=5 rounds=1",
    "extension workers=2 steps=2 rounds=1",
    "tokens workers=2 steps=2 rounds=1",
]
