// Compares the TypeScript worker on an unordered queue with BullMQ on Redis.
// Both servers sync before they confirm a write.
//
// One producer pushes batches while one worker runs an empty handler,
// and the time ends when the last job is completed. The two run in turn, each with a fresh server
// and a fresh client process that first warms up on a tenth of the jobs. Nothing else should run.
// BullMQ is installed into build/bullmq.
//
//   apt-get install redis-tools
//   (cd net/sdk/typescript && npm ci && npm run build)
//   bench/run bullmq [jobs=N] [concurrency=N] [batch=N] [bytes=N] [runs=N]
import { execFileSync, fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const defaults = { jobs: 50_000, concurrency: 64, batch: 100, bytes: 100, runs: 5 }
const { values } = parseArgs({
  options: Object.fromEntries(Object.keys(defaults).map((name) => [name, { type: 'string' }])),
})
const settings = Object.fromEntries(
  Object.entries({ ...defaults, ...values }).map(([name, value]) => {
    if (!/^[1-9]\d*$/.test(value)) throw new RangeError(`--${name} must be a positive integer`)
    return [name, Number(value)]
  }),
)
const pathTo = (name) => fileURLToPath(new URL(name, import.meta.url))
const stdio = ['ignore', 'pipe', 'inherit']

const packages = pathTo('../../../build/bullmq/')
for (const name of ['package.json', 'package-lock.json'])
  await cp(pathTo(name), join(packages, name))
execFileSync('npm', ['ci', '--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund'], {
  cwd: packages,
  stdio,
})

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  await once(server.close(), 'close')
  return port
}

/** Each returns its process, and a function that finds the port in the line that reports readiness. */
const servers = {
  async bullmq(directory) {
    const port = await freePort()
    return {
      server: spawn(pathTo('../serve-redis'), [port, directory], { stdio }),
      portIn: (line) => /ready to accept/i.test(line) && port,
    }
  },
  async queen(directory) {
    const env = {
      PATH: process.env.PATH,
      PORT: '0',
      QUEEN_BIND_ADDR: '127.0.0.1',
      QUEEN_RAFT_DIR: directory,
      LOG_LEVEL: 'error',
    }
    return {
      server: spawn(process.env.QUEEND ?? 'queend', { env, stdio }),
      portIn: (line) => Number(/^PORT=(\d+)$/.exec(line)?.[1]),
    }
  },
}

function listening(server, portIn) {
  return new Promise((resolve, reject) => {
    let log = ''
    createInterface(server.stdout).on('line', (line) => {
      log += `\n${line}`
      if (portIn(line)) resolve(portIn(line))
    })
    server.on('error', reject)
    server.on('close', () => reject(new Error(`${server.spawnfile} did not start${log}`)))
  })
}

async function measure(system) {
  const directory = await mkdtemp(join(tmpdir(), 'queen-bench-'))
  const { server, portIn } = await servers[system](directory)
  const stopped = new Promise((resolve) => server.on('close', resolve))
  try {
    const port = await listening(server, portIn)
    const client = fork(pathTo('client.mjs'), [
      JSON.stringify({ ...settings, packages, system, port, pid: server.pid }),
    ])
    let figures
    client.on('message', (message) => (figures = message))
    const [status] = await once(client, 'close')
    if (status !== 0) throw new Error(`the ${system} client failed`)
    console.log(
      `${system.padEnd(6)} ${figures.rate_per_s.toFixed(0).padStart(7)} jobs/s, CPU per job: server ${figures.server_cpu_us.toFixed(0)} us, client ${figures.client_cpu_us.toFixed(0)} us`,
    )
    return figures
  } finally {
    server.kill()
    await stopped
    await rm(directory, { recursive: true, force: true })
  }
}

const { jobs, bytes, batch, concurrency, runs } = settings
console.log(
  `${jobs} jobs with ${bytes} bytes of text, pushed in batches of ${batch}, concurrency ${concurrency}`,
)
const rounds = []
for (let run = 0; run < runs; run++)
  rounds.push({ bullmq: await measure('bullmq'), queen: await measure('queen') })

const median = (pick) => rounds.map(pick).sort((a, b) => a - b)[(runs - 1) >> 1]
const printRow = (cells, label) =>
  console.log(`${cells.map((cell) => cell.padStart(10)).join('')}   ${label}`)
printRow(['bullmq', 'queen', 'ratio'], `medians of ${runs} rounds`)
for (const figure of Object.keys(rounds[0].queen)) {
  const medians = ['bullmq', 'queen'].map((system) =>
    median((round) => round[system][figure]).toFixed(0),
  )
  const ratio = median(({ bullmq, queen }) => queen[figure] / bullmq[figure])
  printRow([...medians, ratio.toFixed(2)], figure)
}
