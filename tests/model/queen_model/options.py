"""Queue options: defaults, what a configure call makes of them, and which values are valid."""

NO_RETRY_LIMIT = 2**31 - 1
WEEK_MS = 604_800_000
DEFAULTS = {
    "leaseTime": 300,
    "retryLimit": NO_RETRY_LIMIT,
    "retryDelay": 1000,
    "retryBackoff": 2,
    "retryDelayMax": 300_000,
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
    "retryLimit": 19,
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
    had_delay = options["retryDelay"] > 0
    if current and unordered and not current["unordered"]:
        options["idlePartitionSeconds"] = current["idlePartitionSeconds"] or 60
        if current["retryLimit"] == NO_RETRY_LIMIT:
            options["retryLimit"] = defaults["retryLimit"]
    for name, value in named.items():
        options[name] = defaults[name] if value is None else value
    if named.get("retryBackoff") is None and not (had_delay and options["retryDelay"]):
        options["retryBackoff"] = defaults["retryBackoff"] if options["retryDelay"] else 1
    if named.get("retryDelayMax") is None and named.keys() & {"retryDelay", "retryDelayMax"}:
        options["retryDelayMax"] = max(options["retryDelayMax"], options["retryDelay"])
    return options


def switch_retention(stored, named, options):
    """Applies what the named retention times imply. False: the call is refused."""
    times = "retentionSeconds", "completedRetentionSeconds"
    stated = [name for name in times if named.get(name)]
    is_changed = any(not stored or stored[name] != options[name] for name in stated)
    if options["retentionEnabled"] or named.get("retentionEnabled") is not None:
        return options["retentionEnabled"] or not (stored and is_changed)
    if stated and stored and stored["retentionEnabled"]:
        options["retentionEnabled"] = True
    elif is_changed:
        options |= {name: 0 for name in times if name not in stated} | {"retentionEnabled": True}
    return True


def are_valid(options):
    return (
        (options["idlePartitionSeconds"] == 0 or options["idlePartitionSeconds"] >= 60)
        and (options["maxStoredBytes"] == 0 or options["maxStoredBytes"] >= MIB)
        and 1 <= options["retryBackoff"] <= 10
        and (options["retryBackoff"] == 1 or options["retryDelay"] > 0)
        and 0 <= options["retryDelayMax"] <= WEEK_MS
        and 0 <= options["retryJitter"] <= 1
    )
