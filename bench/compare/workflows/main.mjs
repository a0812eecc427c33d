// Compares the CPU cost of a workflow function on Queen, Restate and DBOS.
//
// A run executes `functions` trivial functions in sequence. A client process keeps `concurrency`
// runs in flight: it starts each under its own id, awaits the result and checks it. `payment` is
// a plain Queen worker, with one payment step for each function. The systems run in turn, each on a
// fresh single node that syncs its writes, after a warm-up of half as many runs.
// Restate and DBOS are installed into build/compare. $TMPDIR must be on a disk.
//
//   apt-get install postgresql     # or set PG_BIN to the folder with initdb and postgres
//   (cd net/sdk/typescript && npm ci && npm run build)
//   bench/run workflows [runs=2000] [functions=10] [concurrency=64] [rounds=3]
//                       [systems=queen,payment,restate,dbos]
import { setTimeout as sleep } from 'node:timers/promises'
import { startChild } from '../support/children.mjs'
import { install } from '../support/packages.mjs'
import { cpuMicros, freePorts } from '../support/processes.mjs'
import { compare, parseSettings, settleMillis } from '../support/rounds.mjs'

const childScript = new URL('child.mjs', import.meta.url)

async function measure(system, dir, settings) {
  const { runs, functions } = settings
  const options = { ...settings, ports: await freePorts(4) }
  const server = await (await import(`./systems/${system}.mjs`)).start(dir, options)
  const [worker, client] = await Promise.all([
    startChild(childScript, system, options),
    startChild(childScript, system, options),
  ])
  await worker.send('work')
  await client.send('connect')
  async function sampleAfter(phase, count) {
    await client.send('execute', { phase, count })
    await worker.send('drain', count * functions)
    await sleep(settleMillis)
    return [server, worker, client].map(cpuMicros)
  }
  const before = await sampleAfter('warm', Math.ceil(runs / 2))
  const after = await sampleAfter('measured', runs)
  const cost = (index) => (after[index] - before[index]) / (runs * functions)
  return {
    server: cost(0),
    worker: cost(1),
    'server and worker': cost(0) + cost(1),
    client: cost(2),
  }
}

const systems = ['queen', 'payment', 'restate', 'dbos']
const settings = parseSettings({ runs: 2000, functions: 10, concurrency: 64, rounds: 3, systems })
if (settings.systems.includes('restate') || settings.systems.includes('dbos')) install()
await compare('CPU µs per function', settings, measure)
