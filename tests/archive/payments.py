"""A ledger: each payment adds to a balance and pushes a receipt, in one step."""

from queen_sdk import State

ACCOUNTS = ["ada", "bob", "eve"]
TENANT = "00000000-0000-0000-0000-0000000000aa"
TENANCY = {"QUEEN_TENANCY_HEADER": "true", "QUEEN_KV_TRUSTED_PROXY": "true"}


def start_ledger(queen, cents_of=lambda cents: cents, **options):
    state = State("accounts", {"balance": 0}, ttl="1d")

    @queen.worker("payments", group="ledger", state=state, **options)
    def ledger(message, step):
        step.state["balance"] += cents_of(message.data)
        step.push("receipts", {"cents": message.data, "key": step.key}, partition=message.partition)

    ledger.start()
    return ledger


def balance(node, account):
    return (node.value("accounts", account) or {"balance": 0})["balance"]


def items(lines, name):
    return [item for line in lines for item in line.get(name, [])]


def put(node, key, value, tenant=None):
    connection = node.connect()
    connection.headers |= {"x-queen-tenant": tenant} if tenant else {}
    operation = {"op": "put", "ns": "values", "key": key, "value": value, "forever": True}
    connection.call("kv", {"operations": [operation]})
    connection.close()


def check_history(lines, node):
    """Balances chain up to the node's, and every receipt shares a line with its payment."""
    last = {}
    for line in lines:
        for key in line.get("keys", []):
            if key["ns"] == "accounts":
                assert key.get("before") == last.get(key["key"])
                last[key["key"]] = key["after"]
        receipts = [each for each in line.get("pushed", []) if each["queue"] == "receipts"]
        paid = [each["data"] for each in line.get("acked", [])]
        assert [receipt["data"]["cents"] for receipt in receipts] == paid
    assert last == {account: node.value("accounts", account) for account in ACCOUNTS}
