// Compares the payment step on three-node clusters of Queen, PostgreSQL and NATS JetStream.
//
// The step is that of `bench/run payments`, with one producer and one worker process. Systems run in
// turn on fresh clusters, and a run fails unless balances, receipts and timers are exact.
//
//   steady    evenly spaced pushes, timed until the commit is confirmed; then 256 pushes in flight,
//             for the CPU time of all processes
//   delay     the same latency, through a proxy that delays every link in each direction
//   kill      the leader gets SIGKILL. The gap is the longest time between two completed steps; the
//             slowest step also shows work that a lost lease held
//   freeze    only if named, for Queen: the leader gets SIGSTOP, like a machine that has lost power
//   restart   the leader gets SIGTERM, and starts again
//
//   queen-leader, queen-follower
//             the SDK gets all three URLs, ordered so that its first request goes to such a node
//   postgres  a primary and two standbys with `ANY 1`, and a hand-batched SKIP LOCKED loop without
//             retries. It has no failover of its own: a standby is promoted as soon as it crashes
//   nats      only if named: three replicas that sync every write. $NATS_SERVER must be the path of
//             version 2.10 or later. Its step is not atomic, and faults may reorder its payments
//
// All nodes share one machine, so steps/s measures total cost and not a cluster's capacity. Leases
// last 5 seconds. Runs fit in memory, and no timer fires. $TMPDIR must be on a disk.
//
//   apt-get install gcc postgresql             # PG_BIN can name the folder with initdb and postgres
//   (cd net/sdk/typescript && npm ci && npm run build)
//   bench/run cluster [only=steady,delay,kill,restart] [rounds=5] [rate=100] [seconds=6] [delay-ms=1]
//                     [systems=queen-leader,queen-follower,postgres]
import { install } from '../support/packages.mjs'
import { compare, parseSettings } from '../support/rounds.mjs'
import { Trial } from './trial.mjs'

const contenders = {
  'queen-leader': { system: 'queen', via: 'leader' },
  'queen-follower': { system: 'queen', via: 'follower' },
  postgres: { system: 'postgres' },
  nats: { system: 'nats' },
}

const settings = parseSettings(
  {
    only: ['steady', 'delay', 'kill', 'restart'],
    systems: ['queen-leader', 'queen-follower', 'postgres'],
    rounds: 5,
    rate: 100,
    seconds: 6,
    'delay-ms': 1,
  },
  { only: ['steady', 'delay', 'kill', 'freeze', 'restart'], systems: Object.keys(contenders) },
)
const { rate, seconds, 'delay-ms': delayMs } = settings

async function latency(trial) {
  await trial.warmUp()
  const { sent, stored, handling, done } = await trial.run({ count: rate * seconds, rate })
  const percentile = (times, share, ...range) => {
    const sorted = times
      .map((time, n) => time - sent[n])
      .slice(...range)
      .sort()
    return sorted[Math.floor(share * (sorted.length - 1))]
  }
  // The first half are the customers' first messages, which create their partitions.
  const half = Math.ceil(sent.length / 2)
  return {
    'push p50 ms': percentile(stored, 0.5),
    'push p99 ms': percentile(stored, 0.99),
    'handler p50 ms': percentile(handling, 0.5),
    'step p50 ms': percentile(done, 0.5),
    'step p99 ms': percentile(done, 0.99),
    'new customer p50 ms': percentile(done, 0.5, 0, half),
    'known customer p50 ms': percentile(done, 0.5, Math.min(half, sent.length - 1)),
  }
}

async function saturation(trial) {
  const { perSecond, cpu } = await trial.saturate((2 * seconds) / 3)
  const [leader, second, third, worker, producer] = cpu
  return {
    'steps/s': perSecond,
    'leader µs': leader,
    'followers µs': second + third,
    'worker µs': worker,
    'producer µs': producer,
    'total µs': leader + second + third + worker + producer,
  }
}

async function interruption(trial, fault, forSeconds) {
  await trial.saturate(0)
  const { sent, done } = await trial.run({ count: rate * forSeconds, rate }, fault)
  const sorted = done.toSorted()
  return {
    'longest gap ms': Math.max(...sorted.subarray(1).map((time, index) => time - sorted[index])),
    'slowest step ms': Math.max(...done.map((time, n) => time - sent[n])),
  }
}

const measurements = {
  steady: {
    title: `${rate} steps a second, then saturated`,
    measure: async (trial) => ({ ...(await latency(trial)), ...(await saturation(trial)) }),
  },
  delay: { title: `${delayMs} ms on every link`, measure: latency, delayMs },
  kill: {
    title: 'the leader is killed',
    measure: (trial) => interruption(trial, trial.cluster.killLeader, 4),
  },
  freeze: {
    title: 'the leader freezes',
    measure: (trial) => interruption(trial, trial.cluster.freezeLeader, 7),
  },
  restart: {
    title: 'the leader restarts',
    // Long enough for Queen's leadership to return to the restarted node.
    measure: (trial) => interruption(trial, trial.cluster.restartLeader, 7),
  },
}

if (settings.systems.includes('nats') && !process.env.NATS_SERVER)
  throw new Error('set NATS_SERVER to the path of nats-server')
if (settings.systems.some((name) => contenders[name].system !== 'queen')) {
  if (settings.only.includes('freeze'))
    throw new Error('freeze needs systems=queen-leader or queen-follower')
  install()
}
for (const name of settings.only) {
  const { title, measure, ...options } = measurements[name]
  await compare(title, settings, async (system, dir) => {
    const trial = await Trial.start({ ...contenders[system], ...options }, dir)
    const figures = await measure(trial)
    await trial.verify()
    return figures
  })
  console.log()
}
