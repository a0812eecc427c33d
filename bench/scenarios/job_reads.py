"""Whether counts and job requests take longer with a large backlog.

main  small=1000 large=1000000 rounds=15
      two nodes hold that many waiting jobs. Each request goes to both in turn, and the table has
      the median durations.
"""

import statistics
import time

from queen_testing import Cluster, Json, Processes
from queen_testing.jobs import GROUP, JobClient, ack

# Longer than the broker caches these responses.
PAUSES_S = {"needs": 2.1, "topology": 1.1}


def requests(number: int) -> dict[str, tuple[str, Json | None, str]]:
    reads = {
        "depth": f"resources/queues/mail/depth?group={GROUP}",
        "groups with their lag": "consumer-groups",
        "lagging partitions": "consumer-groups/lagging?minLagSeconds=0",
        "queue list": "resources/queues",
        "queue description": "resources/queues/mail",
        "totals": "resources/overview",
        "status": "status",
        "metrics scrape": "/metrics/prometheus",
        "console overview: alerts": "needs",
        "console overview: topology": "topology",
        "job list": "jobs/mail",
        "retrying jobs": "jobs/mail?status=retrying",
        "waiting jobs": "jobs/mail?status=waiting",
        "jobs of a partition": "jobs/mail?partition=acme",
        "one job": f"jobs/mail/acme/{number}",
    }
    return {
        **{name: (path, None, "GET") for name, path in reads.items()},
        "retry": ("jobs/mail/retry", {"names": [f"failing/{number}"]}, "POST"),
        "retry all": ("jobs/mail/retry", {"all": True}, "POST"),
        "cancel": (f"jobs/mail/acme/{number}", None, "DELETE"),
    }


def with_backlog(processes: Processes, jobs: int) -> JobClient:
    client = JobClient(Cluster(processes, 1))
    client.configure("mail", unordered=True, retryDelay=86_400_000)
    client.push("mail", range(20), "failing")
    client.commit([ack(each, "failed") for each in client.pop("mail")])
    client.push("mail", range(jobs), "acme")
    assert client.summary("mail")["pending"] == jobs + 20
    return client


def main(small: int = 1000, large: int = 1_000_000, rounds: int = 15) -> None:
    with Processes() as processes:
        clients = [with_backlog(processes, jobs) for jobs in (large, small)]
        print(f"| request | {small:,} jobs | {large:,} jobs | ratio |\n| --- | --- | --- | --- |")
        for name in requests(0):
            durations_ms: list[list[float]] = [[], []]
            for number in range(rounds):
                path, body, method = requests(number)[name]
                time.sleep(PAUSES_S.get(path, 0) if number else 0)
                for client, durations in zip(clients, durations_ms, strict=True):
                    started = time.perf_counter()
                    client.call(path, body, method)
                    durations.append((time.perf_counter() - started) * 1000)
            many_ms, few_ms = map(statistics.median, durations_ms)
            print(f"| {name} | {few_ms:.1f} ms | {many_ms:.1f} ms | {many_ms / few_ms:.2f} |")


SCENARIOS = [main]
SMOKE = ["small=5 large=50 rounds=1"]
