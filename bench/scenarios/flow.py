"""Flow control: how closely a group reaches its rate, and what a policy costs.

rate   messages=50 workers=20 seconds=30 nodes=3
       the share of a limit of `messages` per second that waiting workers receive
steps  keys=1000 workers=64 seconds=5.0 runs=5 baseline=QUEEND
       queen_bench's step scenario over `keys` partitions, in turn without a policy and with one
       whose limits are never reached. `baseline` adds another broker, also without a policy.
"""

import time
from functools import partial

from queen_testing import Cluster, Processes
from queen_testing.jobs import JobClient, ack
from queen_testing.threads import repeating

from bench.support.load import in_turn, measure

QUEUE = "calls"


def rate(messages=50, workers=20, seconds=30, nodes=3):
    with Processes() as processes:
        cluster = Cluster(processes, nodes)
        api = JobClient(cluster)
        api.configure(QUEUE, unordered=True)
        api.set_flow(QUEUE, rate={"messages": messages})
        burst = api.flow(QUEUE)["flow"]["rate"]["burst"]
        api.push(QUEUE, range(messages * (seconds + 10) + burst))
        connections, received_at = [JobClient(cluster, each) for each in range(workers)], []

        def work(worker):
            for message in connections[worker].pop(QUEUE, 1, wait="true", timeout=2000):
                received_at.append(time.monotonic())
                connections[worker].commit([ack(message)])

        with repeating(workers, work):
            time.sleep(1)  # the first second includes the initial burst
            started = time.monotonic()
            time.sleep(seconds)
        received = sum(started <= each < started + seconds for each in received_at)
        assert received, "no message was delivered"
        print(f"rate_messages_per_s {received / seconds:.1f}")
        print(f"rate_percent_of_limit {received / seconds / messages * 100:.1f}")


def steps(keys=1000, workers=64, seconds=5.0, runs=5, baseline=""):
    run = partial(measure, f"steps partitions={keys} workers={workers} seconds={seconds}")
    variants = {"baseline": partial(run, f"broker={baseline}")} if baseline else {}
    variants |= {"no policy": run, "policy": partial(run, f"flow_keys={keys}")}
    in_turn("steps", runs, variants)


SCENARIOS = [rate, steps]
SMOKE = ["rate workers=4 seconds=2 nodes=1", "steps keys=8 workers=4 seconds=0.2 runs=1"]
