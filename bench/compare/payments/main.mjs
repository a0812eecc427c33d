// Compares the CPU cost of the payment step on Queen, Redis, PostgreSQL, Restate and DBOS.
//
// A step takes a payment of 256 bytes, checks a marker, updates the customer's balance, stores a
// receipt and sets a 24-hour timer. Each customer has two messages, processed in order, and one
// message in twenty is a duplicate. A producer process keeps 64 payments in flight at a
// time, while a worker process runs the steps. The systems run in turn, each on a fresh single node
// that syncs its writes, after a warm-up of half as many payments. A run fails unless balances,
// receipts and timers are exact. To save time, Restate gets half of `payments` and DBOS an eighth.
//
// queen, redis and postgres-batch merge concurrent submissions and take up to 64 steps per request.
// Runs fit in memory and leave out most compaction, vacuum and checkpoint work; no timer fires.
// The Redis and PostgreSQL workers poll, and have no retry limit or dead letters.
// npm packages are installed into build/compare. $TMPDIR must be on a disk.
//
//   apt-get install redis-tools postgresql     # PG_BIN can name the folder with initdb and postgres
//   (cd net/sdk/typescript && npm ci && npm run build)
//   bench/run payments [payments=12000] [rounds=3]
//                      [systems=queen,redis,postgres,postgres-batch,restate,dbos]
import { setTimeout as sleep } from 'node:timers/promises'
import { startChild } from '../support/children.mjs'
import { install } from '../support/packages.mjs'
import { cpuMicros, freePorts, retry } from '../support/processes.mjs'
import { compare, parseSettings, settleMillis } from '../support/rounds.mjs'
import { batchSize, payments, verify } from './workload.mjs'

const childScript = new URL('child.mjs', import.meta.url)

const contenders = {
  queen: {},
  redis: { connections: 2 },
  postgres: { batch: 1, connections: 4 },
  'postgres-batch': { driver: 'postgres', batch: batchSize, connections: 2 },
  restate: { share: 1 / 2 },
  dbos: { share: 1 / 8 },
}

async function measure(name, dir, settings) {
  const { driver = name, share = 1, ...tuning } = contenders[name]
  const options = { ...tuning, ports: await freePorts(4) }
  const system = await import(`./systems/${driver}.mjs`)
  const server = await system.start(dir, options)
  const [worker, producer] = await Promise.all([
    startChild(childScript, driver, options),
    startChild(childScript, driver, options),
  ])
  await worker.send('work')
  await producer.send('connect')

  const sample = () => [server, worker, producer].map(cpuMicros)
  async function run(load) {
    await Promise.all([producer.send('prepare', load), worker.send('expect', load)])
    const before = sample()
    const startedAt = performance.now()
    await Promise.all([producer.send('produce'), worker.send('drain')])
    const seconds = (performance.now() - startedAt) / 1000
    await sleep(settleMillis)
    const costs = sample().map((micros, index) => (micros - before[index]) / load.count)
    return {
      'server µs': costs[0],
      'worker µs': costs[1],
      'producer µs': costs[2],
      'total µs': costs[0] + costs[1] + costs[2],
      'messages/s': load.count / seconds,
    }
  }

  const measured = { phase: 'm', count: Math.ceil(settings.payments * share) }
  const warmUp = { phase: 'w', count: Math.ceil(measured.count / 2) }
  await run(warmUp)
  const figures = await run(measured)
  const submitted = [warmUp, measured].flatMap(payments)
  // Restate's and DBOS's handlers report a step shortly before it commits.
  await retry('exact results', async () => verify(submitted, await system.read(options)), 5)
  return figures
}

const settings = parseSettings({ payments: 12_000, rounds: 3, systems: Object.keys(contenders) })
if (settings.systems.some((name) => name !== 'queen')) install()
await compare('CPU per message', settings, measure)
