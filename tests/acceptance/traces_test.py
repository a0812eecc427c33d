"""The order of traces."""


def test_traces_in_quick_succession_are_listed_oldest_first(broker):
    broker.api("push", {"items": [{"queue": "q", "transactionId": "m", "payload": 1}]})
    partition = broker.api("pop/queue/q")["partitionId"]
    trace = {"transactionId": "m", "partitionId": partition, "traceNames": ["n"]}
    for number in range(200):
        broker.api("traces", {**trace, "data": number})
    for route in f"traces/{partition}/m", "traces/by-name/n":
        listed = broker.api(f"{route}?limit=200")["traces"]
        assert [each["data"] for each in listed] == list(range(200))
