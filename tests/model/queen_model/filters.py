"""The `where` language, and which messages a group accepts."""

import operator

MISSING = object()
ORDER = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
LARGE = 2**64

EXAMPLES = [
    [["data.v", "=", 0]],
    [["data.v", "=", 1]],
    [["data.v", "!=", 1]],
    [["data.v", ">=", 1]],
    [["data.v", "in", [0, 2]]],
    [["data.v", "<", 2], ["headers.type", "prefix", "a"]],
    [["headers.type", "exists", None]],
    [["headers.type", "!prefix", "a"]],
    [["transactionId", "prefix", "m"]],
    [["partition", "=", "p0"]],
    [["data.large", "=", LARGE + 1]],
    [["data.large", ">", LARGE]],
]


def to_json(conditions):
    return [
        {"field": name, "op": op, **({} if op == "exists" else {"value": value})}
        for name, op, value in conditions
    ]


def field_of(name, partition, message):
    value = {
        "queue": partition.queue.name,
        "partition": partition.name,
        "transactionId": message.transaction_id,
        "data": message.payload,
        "headers": message.headers,
    }
    for key in name.split("."):
        value = value.get(key, MISSING) if isinstance(value, dict) else MISSING
    return value


def holds(actual, op, value):
    if actual is MISSING or op == "exists":
        return actual is not MISSING
    if isinstance(actual, (dict, list)):
        return False
    if op == "in":
        return any(holds(actual, "=", each) for each in value)
    comparable = type(actual) is type(value)
    if op in ("=", "!="):
        return (comparable and actual == value) == (op == "=")
    if op in ORDER:
        return comparable and ORDER[op](actual, value)
    return comparable and actual.startswith(value) == (op == "prefix")


def selects(conditions, partition, message):
    return all(holds(field_of(name, partition, message), op, v) for name, op, v in conditions)


def accepts(subscription, group, partition, message):
    """A message is judged by the filter that applied at its push, or at a later seek."""
    if message.only_for not in (None, group):
        return False
    if not subscription.filters or (message.replay_of and message.replay_of.group == group):
        return True
    cursor = partition.cursors.get(group)
    if cursor and cursor.filter_after_seek and message.sequence < cursor.filter_after_seek[0]:
        return selects(cursor.filter_after_seek[1], partition, message)
    conditions = [each for since, each in subscription.filters if since < message.sequence][-1]
    return selects(conditions, partition, message)
