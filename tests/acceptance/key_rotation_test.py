"""One node's encrypted data, from plaintext through a new key to a missing key."""

from contextlib import suppress
from pathlib import Path

from queen_testing import Broker, eventually
from queen_testing.releases import held_at, upgrade

OLD_KEY, NEW_KEY = "0a" * 32, "0b" * 32
SECRET = "Zq8vK2xW9pLm4RtY7bNc"
KINDS = ("messages", "deadLetters", "timers", "values", "traces")


def write_each_kind(node, name, payload):
    node.push(name, [payload])
    message = node.pop(name)[0]
    ids = {field: message[field] for field in ("transactionId", "partitionId")}
    node.api("traces", ids | {"data": payload})
    node.api("ack", ids | {"leaseId": message["leaseId"], "status": "dlq"})
    timer = {"op": "schedule", "queue": name, "timerKey": "k", "delayMs": 10**9}
    node.api("timers", {"operations": [timer | {"payload": payload}]})
    node.kv("put", name, "k", value=payload, forever=True)


def counts(node, role):
    scan = node.api("admin/encryption/scan", {})
    usage = {key["role"]: key for key in scan["keys"]} | {"plaintext": scan["plaintext"]}
    return [usage[role][kind] for kind in KINDS]


def restart(node, own, accepted=""):
    node.restart(clean=True, QUEEN_ENCRYPTION_KEY=own, QUEEN_ENCRYPTION_KEY_ACCEPTED=accepted)
    node.wait_until_healthy()


def log_contains(node, text):
    for file in Path(node.settings["QUEEN_RAFT_DIR"], "log").iterdir():
        with suppress(FileNotFoundError), file.open("rb") as segment:  # Spares get renamed.
            if text.encode() in segment.read(1 << 20):
                return True
    return False


def test_each_kind_of_data_is_encrypted_and_needs_its_key_until_it_is_rewritten(processes):
    node = Broker(processes, quiet=True, QUEEN_ENCRYPTION_KEY=OLD_KEY)
    write_each_kind(node, "plain", "readable")
    assert counts(node, "plaintext") == [1, 1, 1, 1, 1]
    assert not node.api("admin/encryption")["all"]

    assert node.api("admin/encryption", {"all": True}) == {"all": True}
    rewrite = {"done": True, "rewritten": 1, "unreadable": 0}
    eventually(lambda: node.api("admin/encryption") == {"node": 1, "all": True, "rewrite": rewrite})
    write_each_kind(node, "secret", SECRET)
    assert counts(node, "plaintext") == [1, 1, 1, 0, 1]
    assert counts(node, "own") == [1, 1, 1, 2, 1]
    assert log_contains(node, "readable") and not log_contains(node, SECRET)

    restart(node, NEW_KEY, OLD_KEY)
    eventually(lambda: counts(node, "own") == [0, 0, 0, 2, 0])
    assert counts(node, "accepted") == [1, 1, 1, 0, 1]
    assert node.payloads("secret", "secret") == [SECRET]
    assert node.dead_letters("secret")[0]["data"] == SECRET

    restart(node, NEW_KEY)
    assert counts(node, "missing") == [1, 1, 1, 0, 1]
    assert node.value("secret", "k") == SECRET
    assert node.request("GET", "pop/queue/secret?consumerGroup=g&subscriptionMode=all")[0] == 500

    node.restart(clean=True, QUEEN_ENCRYPTION_KEY=OLD_KEY)
    assert node.process.exit_code() != 0
    assert "QUEEN_ENCRYPTION_KEY" in node.process.output.read_text()


def test_the_rewrite_is_done_only_when_every_value_is_under_the_active_key(processes):
    def rewrite():
        return node.api("admin/encryption")["rewrite"]

    def uses_new_key():
        keys = node.api("admin/encryption/scan", {})["keys"]
        return any(key["role"] == "own" and key["activeGroups"] == 3 for key in keys)

    # The other groups have no values, so their rewrites always succeed.
    node = Broker(processes, QUEEN_ENCRYPTION_KEY=OLD_KEY, QUEEN_RAFT_GROUPS="3")
    node.kv("put", "accounts", "ada", value=1, forever=True)
    assert rewrite() == {"done": False, "rewritten": 0, "unreadable": 0}
    node.api("admin/encryption", {"all": True})
    eventually(lambda: rewrite() == {"done": True, "rewritten": 1, "unreadable": 0})

    node.settings["QUEEN_RETENTION_INTERVAL_MS"] = "600000"  # This postpones the rewrite.
    restart(node, NEW_KEY, OLD_KEY)
    eventually(uses_new_key, "the new key is active")
    assert rewrite() == {"done": False, "rewritten": 0, "unreadable": 0}

    del node.settings["QUEEN_RETENTION_INTERVAL_MS"]
    restart(node, NEW_KEY)
    eventually(lambda: rewrite()["unreadable"], "the rewrite has skipped the value")
    assert rewrite() == {"done": False, "rewritten": 0, "unreadable": 1}

    restart(node, NEW_KEY, OLD_KEY)
    eventually(lambda: rewrite() == {"done": True, "rewritten": 1, "unreadable": 0})


def test_ciphertext_of_format_level_6_is_counted_and_read_after_a_rotation(processes):
    node = Broker(processes, quiet=True, QUEEN_ENCRYPTION_KEY=OLD_KEY, **held_at(6))
    node.configure("q", encryptionEnabled=True)
    node.push("q", ["without a key id"])
    timer = {"op": "schedule", "queue": "q", "timerKey": "k", "delayMs": 10**9, "payload": 1}
    node.api("timers", {"operations": [timer]})
    node.settings |= {"QUEEN_ENCRYPTION_KEY": NEW_KEY, "QUEEN_ENCRYPTION_KEY_ACCEPTED": OLD_KEY}
    upgrade(node, clean=True).wait_until_healthy().push("q", ["rotated"])
    eventually(lambda: counts(node, "own") == [1, 0, 0, 0, 0])
    assert counts(node, "accepted") == [1, 0, 1, 0, 0]
    assert node.payloads("q", "q") == ["without a key id", "rotated"]

    # Dropping the old key too early is an error, never an empty result.
    restart(node, NEW_KEY)
    entry = {"queue": "q", "partition": "q", "offset": 0}
    assert node.request("POST", "fetch", {"entries": [entry]})[0] == 500
    assert node.api("admin/encryption/scan", {})["unidentified"]["messages"] == 1
