"""Queue options: defaults, what a configure call makes of them, and which values are valid."""

DEFAULTS = {
    "leaseTime": 300,
    "retryLimit": 3,
    "retryDelay": 0,
    "retryBackoff": 1,
    "retryDelayMax": 604_800_000,
    "retryJitter": 0,
    "deliveryLimit": 0,
    "deadLetterQueue": True,
    "dlqAfterMaxRetries": True,
    "dedupWindowSeconds": 3600,
    "delayedProcessing": 0,
    "windowBuffer": 0,
    "retentionEnabled": False,
    "retentionSeconds": 0,
    "completedRetentionSeconds": 0,
    "maxWaitTimeSeconds": 0,
    "unordered": False,
    "idlePartitionSeconds": 0,
    "maxStoredBytes": 0,
}
JOB_DEFAULTS = {
    "retentionEnabled": True,
    "completedRetentionSeconds": 3600,
    "retryDelay": 1000,
    "retryBackoff": 2,
    "retryJitter": 0.2,
    "deliveryLimit": 5,
    "idlePartitionSeconds": 60,
}
MIB = 1 << 20


def defaults_of(queue_name, unordered=False):
    return DEFAULTS | {"namespace": queue_name.split(".")[0]} | (JOB_DEFAULTS if unordered else {})


def resolve(queue_name, current, named):
    """The options after a call. `current` is None if it creates the queue or replaces them all."""
    unordered = named.get("unordered", current and current["unordered"])
    defaults = defaults_of(queue_name, unordered)
    options = dict(current or defaults)
    if not current and named.get("retryDelay") == 0:
        options["retryBackoff"] = 1
    if current and unordered and not current["unordered"]:
        options["idlePartitionSeconds"] = current["idlePartitionSeconds"] or 60
    for name, value in named.items():
        options[name] = defaults[name] if value is None else value
    return options


def are_valid(options):
    return (
        (options["idlePartitionSeconds"] == 0 or options["idlePartitionSeconds"] >= 60)
        and (options["maxStoredBytes"] == 0 or options["maxStoredBytes"] >= MIB)
        and 1 <= options["retryBackoff"] <= 10
        and (options["retryBackoff"] == 1 or options["retryDelay"] > 0)
        and 0 <= options["retryDelayMax"] <= DEFAULTS["retryDelayMax"]
        and 0 <= options["retryJitter"] <= 1
    )
