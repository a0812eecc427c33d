"""Unordered queues on one node: parallel workers, large backlogs and a long run.

parallel  jobs=1000 job_ms=100 workers=50
          the time in which workers that take one job at a time finish all jobs, beside a job
          that always fails
backlog   small=10000 large=1000000 runs=5 workers=4
          the rates at which two backlogs drain, in pops of 64; the small one is a median of runs
steady    rate=200 seconds=3600 interval=60 warm_up=1200
          pushes and completes jobs at a fixed rate; one in 100 fails once. Prints memory, disk use,
          partitions and server CPU for each interval, then their means for each third of the time
          after the warm-up. Fails unless every job was completed exactly once. Disk use rises
          until the log is first cut, after 256 MiB of entries, which can be later than the warm-up.
"""

import statistics
import time

from queen_testing import Cluster, Processes
from queen_testing.jobs import JobClient, ack, increment, noise
from queen_testing.threads import in_parallel

QUEUE = "jobs"
PAYLOAD_BYTES = 256
TICK_S = 0.1
RETRIES_DEADLINE_S = 120
COLUMNS = "jobs_per_s", "resident_mib", "disk_mib", "partitions", "server_cpu_us_per_job"


def payload(_):
    return noise(PAYLOAD_BYTES)


def parallel(jobs=1000, job_ms=100, workers=50):
    with Processes() as processes:
        cluster = Cluster(processes, 1)
        api = JobClient(cluster)
        api.configure(QUEUE, unordered=True)
        api.push(QUEUE, range(jobs + 1), payload=payload)

        def work(_):
            own, finished_at = JobClient(cluster), []
            while messages := own.pop(QUEUE, 1):
                time.sleep(job_ms / 1000)
                fails = messages[0]["transactionId"] == "0"
                own.commit([ack(messages[0], "failed" if fails else "completed")])
                if not fails:
                    finished_at.append(time.monotonic())
            return finished_at

        started = time.monotonic()
        finished_at = sum(in_parallel(workers, work), [])
        assert len(finished_at) == jobs, f"{len(finished_at)} of {jobs} jobs were completed"
        print(f"parallel_seconds {max(finished_at) - started:.2f}")
        print(f"parallel_ideal_seconds {-(-jobs // workers) * job_ms / 1000:.2f}")


def drain(jobs, workers):
    """Returns jobs per second, server CPU per job and resident memory, on a new node."""
    with Processes() as processes:
        cluster = Cluster(processes, 1)
        api, node = JobClient(cluster), cluster.nodes[0]
        api.configure(QUEUE, unordered=True)
        api.push(QUEUE, range(jobs), payload=payload)
        started, cpu_before = time.monotonic(), node.process.cpu_seconds()
        completed = sum(in_parallel(workers, lambda _: JobClient(cluster).drain(QUEUE)), [])
        seconds, cpu_seconds = time.monotonic() - started, node.process.cpu_seconds() - cpu_before
        assert len(completed) == len(set(completed)) == jobs, f"{len(completed)} of {jobs} jobs"
        return jobs / seconds, cpu_seconds * 1e6 / jobs, node.process.resident_mib()


def backlog(small=10_000, large=1_000_000, runs=5, workers=4):
    rates = []
    for jobs, repeats in (small, runs), (large, 1):
        results = [drain(jobs, workers) for _ in range(repeats)]
        rate, cpu_us, resident_mib = map(statistics.median, zip(*results))
        rates.append(rate)
        print(f"backlog_{jobs}_jobs_per_s {rate:.0f}")
        print(f"backlog_{jobs}_server_cpu_us_per_job {cpu_us:.0f}")
        print(f"backlog_{jobs}_resident_mib {resident_mib:.0f}")
    print(f"backlog_ratio {rates[1] / rates[0]:.2f}")


class SteadyLoad:
    """A producer and a worker in one thread, which batch their calls to use little CPU."""

    def __init__(self, api, jobs):
        self.api = api
        self.is_completed = bytearray(jobs)
        self.pushed = self.completed = self.failed = 0

    def push_until(self, count):
        self.api.push(QUEUE, range(self.pushed, count), payload=payload)
        self.pushed = count

    def work(self):
        while messages := self.api.pop(QUEUE):
            acks = [self.handle(each) for each in messages]
            completed = sum(each["status"] == "completed" for each in acks)
            self.api.commit(acks, kv=[increment(completed)] if completed else [])
            self.completed += completed
            self.failed += len(acks) - completed
            if len(messages) < 64:
                return

    def handle(self, message):
        number = int(message["transactionId"])
        assert not self.is_completed[number], f"job {number} was delivered after its ack"
        if number % 100 == 0 and message["deliveryAttempt"] == 1:
            return ack(message, "failed")
        self.is_completed[number] = True
        return ack(message)

    def finish(self):
        deadline = time.monotonic() + RETRIES_DEADLINE_S
        while self.completed < self.pushed and time.monotonic() < deadline:
            time.sleep(TICK_S)
            self.work()
        counted, summary = self.api.counter(), self.api.summary(QUEUE)
        print(f"pushed {self.pushed}, completed {self.completed}, retried {self.failed}, ", end="")
        print(f"KV counter {counted}, pending {summary['pending']}, dead {summary['deadLetter']}")
        assert all(self.is_completed) and counted == self.pushed, "a job was lost or repeated"
        assert summary["pending"] == summary["deadLetter"] == 0, "a job was left behind"
        print("every job was completed exactly once")


def print_row(label, values, form=".1f"):
    cells = (f"{value:>{len(name) + 2}{form}}" for name, value in zip(COLUMNS, values))
    print(f"{label:>12}" + "".join(cells))


def print_thirds(rows):
    size = len(rows) // 3
    if size == 0:
        print("no summary: fewer than three intervals followed the warm-up")
        return
    rows = rows[-3 * size :]
    thirds = [rows[first : first + size] for first in range(0, len(rows), size)]
    means = [[statistics.mean(column) for column in zip(*third)] for third in thirds]
    print_row("mean", COLUMNS, "")
    for name, values in zip(("first third", "second third", "last third"), means):
        print_row(name, values)
    ratios = [last / first if first else float("nan") for first, last in zip(means[0], means[2])]
    print_row("last / first", ratios, ".3f")


def steady(rate=200, seconds=3600, interval=60, warm_up=1200):
    with Processes() as processes:
        cluster = Cluster(processes, 1)
        api, node = JobClient(cluster), cluster.nodes[0]
        api.configure(QUEUE, unordered=True, completedRetentionSeconds=60, dedupWindowSeconds=900)
        load, rows, started = SteadyLoad(api, rate * seconds), [], time.monotonic()
        print_row("second", COLUMNS, "")
        for begin in range(0, seconds, interval):
            end = min(begin + interval, seconds)
            completed_before, cpu_before = load.completed, node.process.cpu_seconds()
            while load.pushed < rate * end:
                time.sleep(TICK_S - (time.monotonic() - started) % TICK_S)
                load.push_until(min(int((time.monotonic() - started) * rate), rate * end))
                load.work()
            # Counting the partitions reads all of them, so it is left out of the CPU per job.
            cpu_us = (node.process.cpu_seconds() - cpu_before) * 1e6
            jobs = load.completed - completed_before
            now = time.monotonic() - started
            previous = rows[-1][0] if rows else 0
            usage = node.process.resident_mib(), node.disk_mib(), api.summary(QUEUE)["partitions"]
            rows.append((now, jobs / (now - previous), *usage, cpu_us / max(1, jobs)))
            print_row(f"{now:.0f}", rows[-1][1:])
        load.finish()
        print_thirds([row[1:] for row in rows[-(-warm_up // interval) :]])
        print(f"steady_generator_cpu_us_per_job {time.process_time() * 1e6 / load.pushed:.0f}")


SCENARIOS = [parallel, backlog, steady]
SMOKE = [
    "parallel jobs=20 job_ms=10 workers=4",
    "backlog small=100 large=500 runs=1",
    "steady rate=100 seconds=3 interval=1 warm_up=0",
]
