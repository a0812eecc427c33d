"""The configure call."""

from .core import Skip, expect, sometimes, step_kind
from .options import JOB_DEFAULTS, MIB, are_valid, resolve, switch_retention
from .queues import NAMES, any_queue, ensure_queue

# The effect of a change of these options on earlier deliveries and ids is not specified.
FIXED_ONCE_USED = "deliveryLimit", "dedupWindowSeconds"
RESETTABLE = [*(n for n in JOB_DEFAULTS if n != "deliveryLimit"), "retryDelay", "retryBackoff"]
OUT_OF_RANGE = {
    "backoff": {"retryBackoff": [0.5, 10.5], "retryJitter": [-0.1, 1.1], "retryDelayMax": [-1]},
    "idle": {"idlePartitionSeconds": [-1, 1, 59]},
    "size_limits": {"maxStoredBytes": [-1, 1, MIB - 1]},
}


def generate_job_options(random, features, queue):
    options = {}
    if "unordered" in features:
        options |= sometimes(random, 0.15 if queue else 0.8, unordered=random.random() < 0.8)
        if random.random() < 0.15:
            options[random.choice(RESETTABLE)] = None
    if "backoff" in features:
        options |= sometimes(random, 0.7, retryDelay=random.choice([0, 500, 1000, 1000, 5000]))
        options |= sometimes(random, 0.6, retryBackoff=random.choice([1, 1.5, 2, 2, 10]))
        options |= sometimes(random, 0.3, retryDelayMax=random.choice([700, 5000, None]))
        options |= sometimes(random, 0.4, retryJitter=random.choice([0, 0, 0.25, 1]))
        options |= sometimes(random, 0.4, retryLimit=6)
    if "idle" in features:
        options |= sometimes(random, 0.6, idlePartitionSeconds=random.choice([0, 60, 60, 2000]))
    if "size_limits" in features:
        options |= sometimes(random, 0.7, maxStoredBytes=random.choice([0, MIB, MIB, MIB + 200]))
    for feature, examples in OUT_OF_RANGE.items():
        if feature in features and random.random() < 0.03:
            name = random.choice(list(examples))
            options[name] = random.choice(examples[name])
    return options


def generate_configure(random, context):
    features, name = context.features, any_queue(random)
    missing = [each for each in NAMES if each not in context.state.queues]
    if missing and random.random() < 0.5:
        name = missing[0]
    queue = context.state.queues.get(name)
    options = sometimes(random, 0.4, leaseTime=random.choice([2, 10, 60]))
    options |= sometimes(random, 0.6, retryLimit=random.randrange(4))
    options |= sometimes(random, 0.5, retryDelay=0)
    if "delays" in features:
        options |= sometimes(random, 0.4, retryDelay=random.choice([0, 500, 5000]))
        options |= sometimes(random, 0.3, delayedProcessing=random.choice([0, 0, 1, 5]))
        options |= sometimes(random, 0.3, windowBuffer=random.choice([0, 0, 1, 5]))
    if {"retention", "idle", "size_limits"} & features:
        options |= sometimes(random, 0.6, retentionEnabled=random.random() < 0.8)
        options |= sometimes(random, 0.4, retentionSeconds=random.choice([0, 30, 600]))
        options |= sometimes(random, 0.4, completedRetentionSeconds=random.choice([0, 5, 60]))
        options |= sometimes(random, 0.1, maxWaitTimeSeconds=random.choice([0, 100]))
    if "labels" in features:
        options |= sometimes(random, 0.2, namespace=random.choice("ab"))
    if not queue:
        if "dedup" in features:
            options["dedupWindowSeconds"] = random.choice([0, 5, 60, 3600])
        if "poison" in features:
            options["deliveryLimit"] = random.choice([1, 2, 2, 3])
        elif random.random() < 0.2:
            options |= {"deadLetterQueue": False, "dlqAfterMaxRetries": False, "deliveryLimit": 0}
    options |= generate_job_options(random, features, queue)
    if queue and random.random() < 0.1:
        kept = {option: queue.options[option] for option in (*FIXED_ONCE_USED, "unordered")}
        return {"queue": name, "options": kept | options, "mode": "replace"}
    return {"queue": name, "options": options}


def has_unsettled_group(state, queue):
    """A group that reads by label joins a queue at its first delivery, or at an earlier pop."""
    return any(
        namespace == queue.options["namespace"] and group not in queue.subscriptions
        for namespace, group in state.label_subscriptions
    )


@step_kind("core", 2, generate_configure)
def configure(context, step):
    state, name, mode = context.state, step["queue"], step.get("mode", "merge")
    queue, named = state.queues.get(name), dict(step["options"])
    if context.node.setup.encryption:
        named["encryptionEnabled"] = True
    options = resolve(name, queue.options if queue and mode == "merge" else None, named)
    is_consistent = switch_retention(queue and queue.options, named, options)
    changed = {each for each in options if queue and options[each] != queue.options.get(each)}
    is_used = bool(queue and queue.partitions)
    if is_used and changed.intersection(FIXED_ONCE_USED):
        raise Skip
    if "namespace" in changed and has_unsettled_group(state, queue):
        raise Skip
    body = {"queue": name, "options": named, "mode": mode}
    if not (is_consistent and are_valid(options)) or (is_used and "unordered" in changed):
        expect("bad option", {"code": "bad_option"}, context.call("POST", "/configure", body, 400))
        return
    response = context.call("POST", "/configure", body)
    queue = ensure_queue(state, name)
    # The stored bytes of older messages are counted in the background.
    queue.is_counted = not is_used or (queue.is_counted and bool(queue.options["maxStoredBytes"]))
    queue.options, queue.configured_at = options, state.now
    expect("queue options", options, {**response, **response["options"]})
    if not options["maxStoredBytes"]:
        detail = context.call("GET", f"/resources/queues/{name}")
        expect("stored bytes", None, detail["storedBytes"])
