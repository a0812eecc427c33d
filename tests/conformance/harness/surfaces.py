"""Reads the public names of each SDK, as `area.name` in snake_case.

An area is a concept that the SDKs share. Each table names the types that hold an area's members.
"""

import dataclasses
import importlib
import inspect
import json
import re
import subprocess
import sys
import typing
from pathlib import Path

TYPESCRIPT_AREAS = {
    "client_option": ["QueenOptions"],
    "client": ["Queen"],
    "queue": ["QueueBuilder", "ConsumeOperation", "PushOperation"],
    "queue_option": ["QueueOptions"],
    "buffer_option": ["BufferOptions"],
    "transaction": ["Transaction"],
    "job": ["Job"],
    "kv": ["Kv"],
    "timer": ["TimerBuilder"],
    "lock": ["Lock"],
    "locks": ["Locks"],
    "admin": ["Admin"],
    "worker_option": ["WorkerOptions"],
    "worker": ["Worker"],
    "health": ["WorkerHealth"],
    "event": ["WorkerEvent"],
    "step": ["Step"],
    "step_kv": ["StepKv"],
    "workflow": ["WorkflowClient"],
    "workflow_option": ["WorkflowOptions"],
    "workflow_worker_option": ["WorkflowWorkerOptions"],
    "workflow_context": ["WorkflowContext"],
    "workflow_run_option": ["RunOptions"],
}

CPP_AREAS = {
    "client_option": ["client_options"],
    "client": ["client"],
    "pop_option": ["pop_options"],
    "queue_option": ["queue_options"],
    "job": ["job_handle"],
    "timer": ["timer"],
    "transaction": ["transaction"],
    "worker_option": ["worker_options"],
    "worker": ["worker"],
    "health": ["worker_health"],
    "event": ["kind"],
    "step": ["step"],
}

GO_AREAS = {
    "client_option": "ClientOption",
    "client": "Client",
    "queue": "Queue",
    "pop_option": "PopOptions",
    "queue_option": "QueueOption",
    "transaction": "Tx",
    "lock": "Lock",
    "worker_option": "WorkerOption",
    "worker": "Worker",
    "health": "Health",
    "event": "EventKind",
    "step": "Step",
    "workflow": "Workflow",
}


def _qualified(areas):
    return {
        f"{area}.{re.sub('(?<=[a-z])([A-Z0-9])', lambda m: '_' + m[1], name).lower().rstrip('_')}"
        for area, names in areas.items()
        for name in names
    }


def typescript(package):
    script = Path(__file__).with_name("typescript_api.mjs")
    types = json.loads(subprocess.check_output(["node", script, package]))
    areas = {area: sum((types[t] for t in names), []) for area, names in TYPESCRIPT_AREAS.items()}
    return _qualified(areas)


def python(checkout):
    """The blocking and the asyncio client share these classes."""

    def members(value):
        annotated = getattr(value, "__annotations__", {})
        return [name for name in {*dir(value), *annotated} if not name.startswith("_")]

    def options(function):
        parameters = inspect.signature(function).parameters.values()
        return [each.name for each in parameters if each.kind is each.KEYWORD_ONLY]

    sys.path.insert(0, str(checkout / "net/sdk/python"))
    sdk = importlib.import_module("queen_sdk")
    step = importlib.import_module("queen_sdk.worker.step")
    with sdk.Queen("http://127.0.0.1:1", handle_signals=False) as client:  # It sends nothing.
        queue = client.queue("q")
        worker = client.worker("q", group="g")(lambda message, step: None)
        return _qualified(
            {
                "client_option": ["urls", *options(sdk.Queen)],
                "client": members(client),
                "queue": members(queue) + options(queue.consume) + options(queue.push),
                "queue_option": importlib.import_module("queen_sdk.queues")._OPTIONS,
                "buffer_option": options(queue.buffer),
                "transaction": members(client.transaction()),
                "job": members(queue.job("p/1")),
                "kv": members(client.kv),
                "timer": members(client.timer("q")),
                "lock": members(sdk.Lock) + ["name", "owner"],
                "locks": members(client.locks),
                "admin": members(client.admin),
                "worker_option": options(client.worker),
                "worker": members(worker),
                "health": [field.name for field in dataclasses.fields(worker.health())],
                "event": typing.get_args(typing.get_type_hints(sdk.WorkerEvent)["kind"]),
                "step": ["kv", *members(step.StepContext)],
                "step_kv": members(step.StepKv),
                "workflow": members(sdk.WorkflowClient),
                "workflow_option": options(sdk.workflow),
                "workflow_worker_option": options(sdk.WorkflowClient.worker),
                "workflow_context": members(sdk.WorkflowContext),
                "workflow_run_option": options(sdk.WorkflowContext.run),
            }
        )


def cpp(checkout):
    headers = sorted((checkout / "net/sdk/cpp/include/queen").glob("*.hpp"))
    text = re.sub("//.*", "", "".join(header.read_text() for header in headers))
    areas = {
        area: [member for name in names for member in _cpp_members(text, name)]
        for area, names in CPP_AREAS.items()
    }
    return _qualified(areas)


def _cpp_members(text, name):
    """The public members of a class, struct or enum in clang-format's layout."""
    if enum := re.search(rf"enum class {name} : \w+ {{(.*?)}};", text, re.DOTALL):
        return re.findall(r"\w+", enum[1])
    body = re.search(rf"^(?:class|struct) {name} {{(.*?)^(?:private:|}};)", text, re.S | re.M)[1]
    body = re.sub(r"(enum class|using) [^;]*;", "", body)
    for nested, replacement in (r"<[^<>]*>", ""), (r"\([^()]*\)", "@"), (r"{[^{}]*}", ";"):
        while re.search(nested, body):
            body = re.sub(nested, replacement, body)
    # What remains of a declaration ends with its name, before any parameters or initializer.
    declarations = (re.split("[@=]", declaration)[0] for declaration in body.split(";"))
    names = {words[-1] for each in declarations if len(words := re.findall(r"\w+", each)) > 1}
    return names - {name, "operator"}


def go(checkout):
    files = (checkout / "net/sdk/go").glob("*.go")
    text = "".join(file.read_text() for file in files if not file.stem.endswith("_test"))
    names = {area: _go_members(text, name) for area, name in GO_AREAS.items()}
    return _qualified({**names, "new": re.findall(r"^func (?:New|Define)(\w+)", text, re.M)})


def _go_members(text, name):
    """The exported methods, fields and constants of a type, and the functions that return it."""
    members = re.findall(rf"^func \(\w+ \*?{name}\b[^)]*\) ([A-Z]\w*)", text, re.M)
    members += re.findall(rf"^func ([A-Z]\w*).*?\) {name} {{", text, re.M)
    members += re.findall(rf' {name} = "(\w+)"', text)
    for body in re.findall(rf"^type {name} struct {{$(.*?)^}}", text, re.S | re.M):
        for fields in re.findall(r"^\t([A-Z]\w*(?:, \w+)*)", body, re.M):
            members += fields.split(", ")
    return members
