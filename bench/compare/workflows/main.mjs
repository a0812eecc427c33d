// Compares the CPU cost of a workflow function on Queen, Restate and DBOS.
//
// A run executes `functions` trivial functions in sequence. A client process keeps `concurrency`
// runs in flight: it starts each under its own id, awaits the result and checks it. `payment` is
// a plain Queen worker, with one payment step for each function. The systems run in turn, each on a
// fresh single node that syncs its writes, after a warm-up of half as many runs.
// Restate and DBOS are installed into build/workflows. $TMPDIR must be on a disk.
//
//   apt-get install postgresql     # or set PG_BIN to the folder with initdb and postgres
//   (cd net/sdk/typescript && npm ci && npm run build)
//   bench/run workflows [runs=2000] [functions=10] [concurrency=64] [rounds=3]
//                       [systems=queen,payment,restate,dbos]
import { fork } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { install } from './packages.mjs'
import { cpuMicros, freePorts, stopAll, track } from './processes.mjs'

const knownSystems = ['queen', 'payment', 'restate', 'dbos']
/** Work that a server defers for a moment still counts. */
const settleMillis = 300
const commandMillis = 600_000

function parseSettings() {
  const defaults = { runs: 2000, functions: 10, concurrency: 64, rounds: 3, systems: knownSystems }
  const options = Object.entries(defaults).map(([name, value]) => [
    name,
    { type: 'string', default: String(value) },
  ])
  const { systems, ...numbers } = parseArgs({ options: Object.fromEntries(options) }).values
  const settings = { systems: systems.split(',') }
  for (const system of settings.systems)
    if (!knownSystems.includes(system))
      throw new RangeError(`unknown system "${system}"; choose from ${knownSystems}`)
  for (const [name, value] of Object.entries(numbers)) {
    if (!/^[1-9]\d*$/.test(value)) throw new RangeError(`${name} must be a positive integer`)
    settings[name] = Number(value)
  }
  return settings
}

async function startProcess(system, options) {
  const child = track(
    fork(new URL('child.mjs', import.meta.url), [system, JSON.stringify(options)]),
  )
  const reply = (command) =>
    new Promise((resolve, reject) => {
      const fail = () => reject(new Error(`a process of ${system} did not complete "${command}"`))
      setTimeout(fail, commandMillis).unref()
      child.once('exit', fail).once('message', resolve)
    })
  await reply('start')
  return {
    pid: child.pid,
    send: (command, argument) => (child.send({ command, argument }), reply(command)),
  }
}

async function measure(system, dir, settings) {
  const { runs, functions } = settings
  const options = { ...settings, ports: await freePorts(4) }
  const server = await (await import(`./systems/${system}.mjs`)).start(dir, options)
  const [worker, client] = await Promise.all([
    startProcess(system, options),
    startProcess(system, options),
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

function median(numbers) {
  const sorted = numbers.toSorted((a, b) => a - b)
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2
}

const settings = parseSettings()
const results = new Map(settings.systems.map((system) => [system, []]))
if (results.has('restate') || results.has('dbos')) install()
const root = mkdtempSync(join(tmpdir(), 'queen-workflows-'))
chmodSync(root, 0o755)
for (const signal of ['SIGINT', 'SIGTERM'])
  process.on(signal, () => stopAll().then(() => process.exit(130)))

for (let round = 1; round <= settings.rounds; round++) {
  for (const [system, rounds] of results) {
    const dir = join(root, `${system}-${round}`)
    mkdirSync(dir)
    try {
      rounds.push(await measure(system, dir, settings))
    } catch (cause) {
      throw new Error(`${system} failed; its server's log is ${dir}.log`, { cause })
    } finally {
      await stopAll()
      rmSync(dir, { recursive: true })
    }
    const figures = Object.entries(rounds.at(-1)).map(
      ([name, micros]) => `${name} ${Math.round(micros)}`,
    )
    console.log(`round ${round}, ${system}: ${figures.join(', ')}; load ${loadavg()[0].toFixed(1)}`)
  }
}
rmSync(root, { recursive: true })

const columns = Object.keys(results.get(settings.systems[0])[0])
console.log(
  `\n| CPU µs per function | ${columns.join(' | ')} |\n|${' --- |'.repeat(columns.length + 1)}`,
)
for (const [system, rounds] of results) {
  const medians = columns.map((column) => Math.round(median(rounds.map((round) => round[column]))))
  console.log(`| ${system} | ${medians.join(' | ')} |`)
}
