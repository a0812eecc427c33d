"""Boundaries of key operations, locks and watches."""

from queen_testing import eventually
from rows import column, millis_between, response_headers, values


def put(node, ns, keys, value=1, **fields):
    operation = {"op": "put", "ns": ns, "value": value} | (fields or {"forever": True})
    return node.api("kv", {"operations": [operation | {"key": key} for key in keys]})["results"]


def lock(node, op, name, **fields):
    ttl = {"ttlSeconds": 10} if op in ("acquire", "renew") else {}
    return node.api("locks", {"operations": [{"op": op, "name": name} | ttl | fields]})["results"][
        0
    ]


def watch(node, ns, **fields):
    return node.api("kv/watch", {"ns": ns, "timeoutMs": 0} | fields)


def test_the_first_watch_finds_a_deletion_from_before_it(unused, queue):
    """The cleanup of other tests' expired keys could reset a first watch."""
    version = put(unused, queue, ["a"])[0]["version"]
    put(unused, queue + "x", ["other"])
    unused.kv("delete", queue + "x", "other")
    unused.kv("delete", queue, "a")
    page = watch(unused, queue, prefix="", after=version)
    assert [values(row, "key deleted") for row in page["rows"]] == [["a", True]]


def test_a_watch_of_many_keys_has_pages_of_1000_rows(manual, queue):
    keys = [f"{number:04}" for number in range(1100)]
    for start in range(0, 1100, 220):
        put(manual, queue, keys[start : start + 220])
    first = watch(manual, queue, prefix="")
    rest = watch(manual, queue, prefix="", after=first["next"])
    assert (column(first["rows"], "key"), column(rest["rows"], "key")) == (keys[:1000], keys[1000:])
    assert "reset" not in rest
    assert column(watch(manual, queue, prefix="1099")["rows"], "key") == ["1099"]


def test_a_watch_reports_the_latest_state_of_its_own_keys(manual, queue):
    put(manual, queue, ["ac"])
    manual.kv("delete", queue, "ac")
    put(manual, queue, ["a", "ab", "b"])
    first = watch(manual, queue, prefix="a")
    assert (column(first["rows"], "key"), first.get("reset")) == (["a", "ab"], None)
    assert column(watch(manual, queue, key="a")["rows"], "key") == ["a"]
    manual.kv("delete", queue, "ab")
    manual.kv("delete", queue, "a")
    [written] = put(manual, queue, ["a"], 2, ttlSeconds=1)
    put(manual, queue, ["b"], 3)
    second = watch(manual, queue, prefix="a", after=first["next"])
    deleted, changed = second["rows"]
    assert values(deleted, "key deleted") == ["ab", True]
    assert values(changed, "key value version") == ["a", 2, written["version"]]
    assert millis_between(changed["updatedAt"], changed["expiresAt"]) == 1000
    assert watch(manual, queue, key="a", after=second["next"])["rows"] == []
    manual.advance(61_000)
    rows = eventually(lambda: watch(manual, queue, key="a", after=second["next"])["rows"])
    assert [values(row, "key deleted") for row in rows] == [["a", True]]


def test_a_counter_reaches_its_bounds_and_keeps_its_first_expiry(manual, queue):
    expiries = set()
    for delta, value, applied in (2, 2, True), (1, 2, False), (-3, -1, True), (-1, -1, False):
        result = manual.kv("incr", queue, "n", delta=delta, min=-1, max=2, ttlSeconds=5)
        assert values(result, "value applied reason") == [
            value,
            applied,
            None if applied else "limit",
        ]
        expiries.add(manual.kv("get", queue, "n")["expiresAt"])
        manual.advance(1000)
    assert len(expiries) == 1
    manual.advance(999)
    assert manual.value(queue, "n") == -1
    manual.advance(1)
    assert manual.kv("incr", queue, "n", delta=7, forever=True)["value"] == 7


def test_a_failed_condition_returns_its_reason_and_the_current_value(manual, queue):
    version = put(manual, queue, ["a"], "text")[0]["version"]
    write = {"value": 2, "forever": True}
    for op, fields, reason in [
        ("put", write | {"expect": version + 1}, "version"),
        ("put", write | {"expect": 0}, "exists"),
        ("putIfAbsent", write, "exists"),
        ("delete", {"expect": version + 1}, "version"),
        ("check", {"expect": version + 1}, "version"),
        ("incr", {"delta": 1, "forever": True}, "type"),
    ]:
        result = manual.kv(op, queue, "a", **fields)
        assert values(result, "applied reason version") == [False, reason, version], op
        assert op == "check" or result["value"] == "text"
    for op, fields in ("delete", {}), ("put", write | {"expect": version}):
        assert manual.kv(op, queue, "b", **fields)["reason"] == "absent"


def test_reads_merge_the_writes_of_their_request_with_stored_keys(manual, queue):
    put(manual, queue, ["o", "p1", "p2", "p4", "p5", "q"])
    write = {"op": "put", "ns": queue, "value": 2, "forever": True}
    prefix = {"op": "getPrefix", "ns": queue, "prefix": "p"}
    operations = [write | {"key": key} for key in ("p2", "p3", "r")]
    operations += [write | {"ns": queue + "x", "key": "p0"}]
    operations += [{"op": "delete", "ns": queue, "key": "p4"}]
    operations += [prefix | {"limit": 4}, prefix | {"after": "p1", "limit": 2, "keysOnly": True}]
    operations += [{"op": "getMany", "ns": queue, "keys": ["r", "p4", "o", "r"]}]
    whole, page, many = manual.api("kv", {"operations": operations})["results"][-3:]
    rows = [values(row, "key value") for row in whole["rows"]]
    assert (rows, whole["truncated"]) == ([["p1", 1], ["p2", 2], ["p3", 2], ["p5", 1]], False)
    assert [values(row, "key value") for row in page["rows"]] == [["p2", None], ["p3", None]]
    assert values(page, "truncated nextAfter") == [True, "p3"]
    assert (column(many["rows"], "key"), many["missing"]) == (["o", "r"], ["p4"])


def test_a_semaphore_fills_its_lowest_free_slot_and_counts_every_holder(manual, queue):
    held = [lock(manual, "acquire", queue, limit=12, owner=f'"{slot}') for slot in range(12)]
    assert column(held, "slot") == list(range(12))
    for slot in 0, 10:
        assert lock(manual, "release", queue, token=held[slot]["token"], slot=slot)["released"]
    assert not lock(manual, "release", queue, token=held[1]["token"], slot=2)["released"]
    refused = lock(manual, "acquire", queue, limit=10)
    assert not refused["acquired"]
    assert column(refused["holders"], "owner") == [f'"{slot}' for slot in [*range(1, 10), 11]]
    assert [lock(manual, "acquire", queue, limit=12)["slot"] for _ in range(2)] == [0, 10]


def test_keys_that_are_not_slots_hold_no_lock(manual, queue):
    put(manual, "queen-locks", [f"{queue}#{slot}" for slot in ("00", "1x", "")])
    assert values(lock(manual, "get", queue), "held holders") == [False, []]


def test_a_repeated_acquire_never_shortens_the_lock(manual, queue):
    first = lock(manual, "acquire", queue, owner="a")
    for seconds, added in (1, 0), (20, 10_000), (15, 10_000):
        again = lock(manual, "acquire", queue, owner="a", ttlSeconds=seconds)
        assert values(again, "already token") == [True, first["token"]]
        assert millis_between(first["expiresAt"], again["expiresAt"]) == added
    manual.advance(19_999)
    assert not lock(manual, "acquire", queue, owner="b")["acquired"]
    manual.advance(1)
    assert lock(manual, "acquire", queue, owner="b")["acquired"]


def test_only_the_owner_can_repeat_its_last_renewal(manual, queue):
    oldest = lock(manual, "acquire", queue, owner="a")["token"]
    assert not lock(manual, "renew", queue, owner="a", token=oldest + 99)["renewed"]
    manual.advance(1000)
    old = lock(manual, "renew", queue, owner="a", token=oldest)["token"]
    current = lock(manual, "renew", queue, owner="a", token=old)["token"]
    for fields in [
        {"owner": "a", "token": oldest},
        {"owner": "a", "token": current + 99},
        {"owner": "b", "token": old},
        {"token": old},
    ]:
        assert not lock(manual, "renew", queue, **fields)["renewed"], fields
    assert not lock(manual, "release", queue, token=old)["released"]
    newest = lock(manual, "renew", queue, owner="a", token=old)["token"]
    [holder] = lock(manual, "get", queue)["holders"]
    assert holder["token"] == newest > current
    assert millis_between(holder["since"], holder["renewedAt"]) == 1000


def test_a_list_has_expired_keys_only_on_request(manual, queue):
    put(manual, queue, ["expired"], ttlSeconds=1)
    put(manual, queue, ["live"])
    manual.advance(1000)
    for options, expected in [
        ({}, [[["live", None]]]),
        # The broker may already have removed the expired key.
        ({"includeExpired": True}, [[["expired", True], ["live", False]], [["live", False]]]),
    ]:
        rows = manual.api("resources/kv/list", {"namespace": queue} | options)["rows"]
        assert [values(row, "key expired") for row in rows] in expected


def test_a_page_of_keys_ends_at_100_rows_or_4_mib(manual, queue):
    keys = [f"k{number:03}" for number in range(101)]
    put(manual, queue, keys[:65], "v" * (65536 - 2))
    put(manual, queue, keys[65:])
    page = manual.api("resources/kv/list", {"namespace": queue})
    assert values(page, "bytes truncated nextAfter") == [4 << 20, True, keys[63]]
    page = manual.api("resources/kv/list", {"namespace": queue, "keysOnly": True})
    assert page["nextAfter"] == keys[99]
    scan = {"op": "getPrefix", "ns": queue, "prefix": "k", "keysOnly": True}
    assert manual.api("kv", {"operations": [scan]})["results"][0]["nextAfter"] == keys[99]


def test_a_found_key_has_its_version_as_its_etag(manual, queue):
    version = put(manual, queue, ["a"])[0]["version"]
    assert response_headers(manual, f"kv/{queue}/a")["ETag"] == f'"{version}"'
    assert "ETag" not in response_headers(manual, f"kv/{queue}/b")


def test_required_at_the_top_applies_to_writes_that_do_not_say_otherwise(manual, queue):
    version = put(manual, queue, ["a"], "old")[0]["version"]
    read = {"op": "get", "ns": queue, "key": "absent"}
    loser = {"op": "putIfAbsent", "ns": queue, "key": "a", "value": 2, "forever": True}
    response = manual.api("kv", {"required": True, "operations": [read, loser]})
    fields = "ok failedIndex kvReason version value"
    assert values(response, fields) == [False, 1, "exists", version, "old"]
    body = {"required": True, "operations": [read, loser | {"required": False}]}
    assert column(manual.api("kv", body)["results"], "index") == [0, 1]


def test_a_malformed_key_operation_is_rejected_with_its_reason(manual):
    write = {"op": "put", "ns": "n", "key": "k", "value": 1, "ttlSeconds": 1}
    increment = write | {"op": "incr", "delta": 1}
    prefix = {"op": "getPrefix", "ns": "n", "prefix": "k"}
    for operation, reason in [
        (write | {"ns": "a-b_c.0" + "z" * 57}, None),
        (write | {"ns": "aB"}, "kv_bad_namespace"),
        (write | {"key": ""}, "kv_bad_key"),
        (write | {"forever": False}, None),
        (write | {"forever": True}, "kv_expiry_not_specified"),
        (write | {"forever": 1}, "kv_bad_ttl"),
        (write | {"ttlSeconds": 0}, "kv_bad_ttl"),
        (write | {"ttlSeconds": 2**32}, "kv_bad_ttl"),
        (write | {"expect": -1}, "kv_bad_expect"),
        (write | {"required": 1}, "kv_bad_body"),
        (write | {"op": "check"}, "kv_bad_expect"),
        ({"op": "put", "ns": "n", "key": "k", "forever": True}, "kv_bad_body"),
        (increment | {"delta": "1"}, "kv_bad_body"),
        (increment | {"min": "1"}, "kv_bad_body"),
        (increment | {"max": "1"}, "kv_bad_body"),
        (prefix | {"limit": 1000}, None),
        (prefix | {"limit": 1001}, "kv_bad_body"),
        (prefix | {"limit": 0}, "kv_bad_body"),
        (prefix | {"after": 1}, "kv_bad_body"),
        (prefix | {"prefix": "k" * 513}, "kv_key_too_large"),
        ({"op": "getMany", "ns": "n", "keys": "k"}, "kv_bad_body"),
        ({"op": "getMany", "ns": "n", "keys": ["k", 1]}, "kv_bad_key"),
        ({"op": "getMany", "ns": "n", "keys": ["k", ""]}, "kv_bad_key"),
    ]:
        response = manual.request("POST", "kv", {"operations": [operation]})[1]
        assert response.get("reason") == reason, operation
    for path, reason in ("n/k?expect=x", "expect"), ("n/%FF", "key"), ("N/k", "namespace"):
        assert manual.request("DELETE", f"kv/{path}")[1]["reason"] == f"kv_bad_{reason}"


def test_a_lock_request_is_accepted_up_to_its_limits(manual):
    def acquire(count=1, **fields):
        return [{"op": "acquire", "name": str(n), "ttlSeconds": 1} | fields for n in range(count)]

    for accepted, rejected, reason in [
        (acquire(64), acquire(65), "too_many_ops"),
        (acquire(4, limit=1024), acquire(17, limit=241), "too_many_keys"),
        (acquire(name="n" * 256), acquire(name="n" * 257), "bad_name"),
        (acquire(name="a b"), acquire(name="a\x1fb"), "bad_name"),
        (acquire(owner="#~"), acquire(owner="\x7f"), "bad_owner"),
        (acquire(limit=1), acquire(limit=0), "bad_limit"),
        (acquire(op="renew", token=1), acquire(op="renew", token=0), "bad_token"),
        (
            acquire(op="renew", token=1, slot=1023),
            acquire(op="renew", token=1, slot=1024),
            "bad_slot",
        ),
    ]:
        assert len(manual.api("locks", {"operations": accepted})["results"]) == len(accepted)
        status, response = manual.request("POST", "locks", {"operations": rejected})
        assert (status, response["reason"]) == (400, f"locks_{reason}")
