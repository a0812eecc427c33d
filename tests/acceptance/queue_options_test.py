"""The defaults of a queue, and what a second configuration keeps."""

from rows import column, values

JOB_OPTIONS = (
    "idlePartitionSeconds retentionEnabled completedRetentionSeconds"
    " retryDelay retryBackoff retryJitter deliveryLimit"
)


def configure(node, queue, options, **fields):
    node.api("configure", {"queue": queue, "options": options} | fields)
    return node.api(f"resources/queues/{queue}")


def test_only_a_new_unordered_queue_gets_all_job_defaults(manual, queue):
    options = configure(manual, queue, {"unordered": True})["options"]
    assert values(options, JOB_OPTIONS) == [60, True, 3600, 1000, 2, 0.2, 5]
    for number, (before, change, expected) in enumerate(
        [
            (None, {"unordered": True, "retryDelay": 0}, [60, 0, 1]),
            ({"retryDelay": 7}, {"unordered": True}, [60, 7, 2]),
            ({"retryDelay": 7, "idlePartitionSeconds": 90}, {"unordered": True}, [90, 7, 2]),
            ({"unordered": True, "idlePartitionSeconds": 0}, {"retryDelay": 7}, [0, 7, 2]),
            ({"unordered": True, "retryDelay": 7}, {"retryDelay": None}, [60, 1000, 2]),
        ]
    ):
        if before:
            configure(manual, f"{queue}-{number}", before)
        options = configure(manual, f"{queue}-{number}", change)["options"]
        assert values(options, "idlePartitionSeconds retryDelay retryBackoff") == expected, number


def test_labels_come_from_the_name_unless_one_is_given(manual):
    for fields, expected in [
        ({"task": "x"}, [None, "x"]),
        ({"namespace": "y"}, ["y", "x"]),
        ({"mode": "replace", "task": "z"}, ["shop", "z"]),
        ({"mode": "replace"}, ["shop", "mail"]),
    ]:
        labels = values(configure(manual, "shop.mail", {}, **fields), "namespace task")
        assert [label or None for label in labels] == expected, fields


def test_a_shorter_delay_applies_to_waiting_messages(manual, queue):
    for option in "delayedProcessing", "windowBuffer":
        manual.configure(queue + option, **{option: 60})
        manual.push(queue + option, [1])
        assert manual.pop(queue + option) == []
        manual.configure(queue + option, **{option: 0})
        assert column(manual.pop(queue + option), "data") == [1]


def test_each_item_of_a_push_follows_the_order_of_its_own_queue(manual, queue):
    manual.configure(queue, unordered=True)
    names = [queue + "x", queue, queue, queue + "x"]
    item = {"partition": "p", "payload": 1}
    items = [item | {"queue": name, "transactionId": f"t{n}"} for n, name in enumerate(names)]
    manual.api("push", {"items": items})
    for name, expected in (queue, ["p/t1", "p/t2"]), (queue + "x", ["p"]):
        partitions = manual.api(f"resources/queues/{name}/depth")["partitions"]
        assert sorted(column(partitions, "partition")) == expected


def test_a_job_name_of_a_timer_has_at_most_1024_bytes(manual, queue):
    manual.configure(queue, unordered=True)
    timer = {"op": "schedule", "queue": queue, "partition": "p" * 1000, "payload": 1}
    first = timer | {"timerKey": "a", "txn": "t", "delayMs": 1000}
    for fields, status in [
        ({"txn": "t" * 23, "delayMs": 1000}, 200),
        ({"txn": "t" * 24, "delayMs": 1000}, 400),
        ({"txn": "t" * 23, "every": 1000}, 400),
        ({"delayMs": 1000}, 400),
    ]:
        operations = [first, timer | {"timerKey": "b"} | fields]
        assert manual.request("POST", "timers", {"operations": operations})[0] == status, fields


def test_an_option_is_accepted_only_within_its_range(manual, queue):
    week_ms, ten_years_s = 604_800_000, 315_360_000
    for option, accepted, rejected in [
        ("leaseTime", [1, ten_years_s], [0, ten_years_s + 1]),
        ("retentionSeconds", [0, ten_years_s], [-1, ten_years_s + 1]),
        ("retryDelay", [0, week_ms], [-1, week_ms + 1]),
        ("retryDelayMax", [0, week_ms], [-1, week_ms + 1]),
        ("retryBackoff", [1, 1.5, 10], [0.99, 10.01, "2"]),
        ("retryJitter", [0, 0.25, 1], [-0.01, 1.01]),
        ("idlePartitionSeconds", [0, 60], [59, -1]),
        ("maxStoredBytes", [0, 2**20, 2**40], [2**20 - 1, 2**53]),
        ("namespace", ["n" * 1024], ["n" * 1025, ".."]),
    ]:
        for value in accepted:
            described = configure(manual, queue, {option: value})
            assert (described | described["options"])[option] == value
        for value in rejected:
            body = {"queue": queue, "options": {option: value}}
            status, response = manual.request("POST", "configure", body)
            assert (status, response.get("code")) == (400, "bad_option"), (option, value)
            assert option in response["error"]


def test_each_option_without_an_effect_gets_a_warning(manual, queue):
    ages, idle = {"retentionSeconds": 9, "completedRetentionSeconds": 9}, "idlePartitionSeconds"
    for options, expected in [
        (ages | {idle: 60, "retentionEnabled": False}, [*ages, idle]),
        ({idle: 60, "retentionEnabled": True}, [idle]),
        ({idle: 60, "maxWaitTimeSeconds": 9}, []),
        *(({idle: 60, "retentionEnabled": True, age: 9}, []) for age in ages),
        ({"retryDelayMax": 0}, ["retryDelay"]),
        ({"retryDelay": 0, "retryDelayMax": 0}, []),
    ]:
        response = manual.api("configure", {"queue": queue, "options": options, "mode": "replace"})
        named = [warning.split()[0] for warning in response.get("warnings", [])]
        assert sorted(named) == sorted(expected), options
