"""Lists the public names and signatures of the `queen_sdk` that is on the path.

At a release, replace the previous listing:
PYTHONPATH=<its SDK> python3 public_api.py > <commit>/api.txt
"""

import dataclasses
import importlib
import inspect
import re

import queen_sdk
import queen_sdk.postgres

# Classes that programs reach through calls, attributes or `queen_sdk.testing`.
REACHABLE = {
    "client.admin": "Admin",
    "client.kv": "Kv",
    "client.locks": "Locks",
    "client.queue_builder": "QueueBuilder",
    "client.timers": "Timer",
    "client.transaction": "Transaction TransactionKv TransactionQueue TransactionTimer",
    "testing": "Broker",
    "worker.step": "StepContext StepKv",
    "worker.worker": "WorkerStatus",
    "workflows.definition": "StagedCalls",
    "workflows.function_step": "FunctionStep",
}
# Exported classes that only the SDK constructs.
HANDED_OUT = "Lock Worker PoppedMessage Job WorkflowClient WorkflowContext Workflow Outbox".split()
HANDED_OUT += "CheckReport IncompatibleRun RunStatus StartResult WorkerHealth InboxStep".split()


def _signature(function, is_method=True):
    """The parameters apart from `self`, with their kinds and defaults."""
    signature = inspect.signature(function)
    parameters = [each.replace(annotation=each.empty) for each in signature.parameters.values()]
    return str(inspect.Signature(parameters[1:] if is_method else parameters))


def _members(cls, constructible):
    members = {}
    for base in reversed([each for each in cls.__mro__ if each.__module__.startswith("queen_sdk")]):
        if dataclasses.is_dataclass(base):
            members.update({field.name: "" for field in dataclasses.fields(base)})
        elif "__init__" in vars(base) and inspect.isfunction(base.__init__):
            assigned = re.findall(r"self\.(\w+)(?::[^=\n]+)? = ", inspect.getsource(base.__init__))
            members.update(dict.fromkeys(assigned, ""))
        members.update(dict.fromkeys(inspect.get_annotations(base), ""))
        for name, value in vars(base).items():
            if inspect.isfunction(value) or isinstance(value, property):
                members[name] = _signature(value) if inspect.isfunction(value) else ""
    special = ["__bool__", "__enter__", "__exit__", "__aenter__", "__aexit__"]
    special += ["__init__"] if constructible else []
    return {name: text for name, text in members.items() if name[0] != "_" or name in special}


def listing():
    """Maps each public name to its signature, which is empty for anything but a function."""
    packages = queen_sdk, queen_sdk.postgres
    exported = {name: getattr(each, name) for each in packages for name in each.__all__}
    reachable = {
        name: getattr(importlib.import_module(f"queen_sdk.{module}"), name)
        for module, names in REACHABLE.items()
        for name in names.split()
    }
    entries = dict.fromkeys(exported, "")
    for name, value in {**exported, **reachable}.items():
        if inspect.isfunction(value):
            entries[name] = _signature(value, is_method=False)
        elif inspect.isclass(value):
            constructible = name == "Broker" or (name in exported and name not in HANDED_OUT)
            for member, text in _members(value, constructible).items():
                entries[f"{name}.{member}"] = text
            if issubclass(value, BaseException):
                entries.update({f"{name} is a {base.__name__}": "" for base in value.__mro__[1:-2]})
    return dict(sorted(entries.items()))


if __name__ == "__main__":
    for name, text in listing().items():
        print(f"{name}\t{text}".rstrip())
