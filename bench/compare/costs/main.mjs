// The CPU time of Queen's common operations on one node, alone or against another release.
//
//   payment          the step of `bench/run payments`, with a worker concurrency of 128
//   payment-default  the same with the SDK's default concurrency
//   single           pushes of one 256-byte message, then pops with their acks, on one connection
//   single-32        the same on 32 connections, each with its own partition
//   batch            the same with 100 messages per request, on 8 connections
//   job              an unordered queue, pushed in batches of 100, and a default worker
//   workflow         runs of ten trivial functions, 64 at a time
//   fan-out          a push to 1,000 new partitions and one to 10,000, each while a pop waits
//
// `old` names another queend, and `old-sdk` the folder of its built TypeScript SDK. Both releases
// stay up and take turns in short slices, so they meet the same machine speed. Half as many slices
// come first as a warm-up. A figure is the mean of a round's slices, and the table has the median of
// the rounds. `percent` scales the slices. Every run checks its results. $TMPDIR must be on a disk.
//
//   (cd net/sdk/typescript && npm ci && npm run build)
//   bench/run costs [only=payment,...] [old=QUEEND] [old-sdk=FOLDER] [rounds=3] [slices=8]
//                   [percent=100]
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts, startCpuTimer, stopAll } from '../support/processes.mjs'
import { inFolder, median, parseSettings } from '../support/rounds.mjs'
import { start } from '../support/servers/queen.mjs'
import { fanOut, pushAndPop } from './http-workloads.mjs'
import { job, payment, workflow } from './sdk-workloads.mjs'

/** Work that a process defers for a moment still counts. */
const settleMillis = 30

/** `open` returns `slice(number)`, which measures `size` operations, and optionally `verify`. */
const workloads = {
  payment: { open: payment, size: 1500 },
  'payment-default': { open: payment, size: 1000, defaultConcurrency: true },
  single: { open: pushAndPop, size: 150, connections: 1, batch: 1 },
  'single-32': { open: pushAndPop, size: 640, connections: 32, batch: 1 },
  batch: { open: pushAndPop, size: 8000, connections: 8, batch: 100 },
  job: { open: job, size: 1000 },
  workflow: { open: workflow, size: 128, functions: 10, concurrency: 64 },
  'fan-out': { open: fanOut, size: 1000 },
}

const settings = parseSettings({
  only: Object.keys(workloads),
  old: '',
  'old-sdk': '',
  rounds: 3,
  slices: 8,
  percent: 100,
})
const releases = [{ queend: process.env.QUEEND, env: {} }]
if (settings.old || settings['old-sdk'])
  releases.push({
    queend: resolve(settings.old || process.env.QUEEND),
    env: settings['old-sdk'] ? { QUEEN_SDK: resolve(settings['old-sdk']) } : {},
  })

const sum = (numbers) => numbers.reduce((total, number) => total + number, 0)

/** The CPU time that each of the named `processes` spends on one of `count` operations. */
async function measure(processes, count, work) {
  const timers = Object.entries(processes).map(([name, child]) => [name, startCpuTimer(child)])
  await work()
  await sleep(settleMillis)
  const costs = Object.fromEntries(timers.map(([name, read]) => [name, read() / count]))
  return timers.length > 1 ? { ...costs, total: sum(Object.values(costs)) } : costs
}

/** Returns the measured slices of each release. */
async function runRound({ open, size, ...tuning }, root) {
  const runs = []
  for (const { queend, env } of releases) {
    const dir = join(root, String(runs.length))
    mkdirSync(dir)
    const options = { ...tuning, queend, ports: await freePorts(1) }
    const server = await start(dir, options)
    const count = Math.ceil((size * settings.percent) / 100)
    runs.push({ ...(await open({ server, options, env, count, measure })), slices: [] })
  }
  const warmUp = Math.ceil(settings.slices / 2)
  for (let number = 0; number < warmUp + settings.slices; number++)
    for (const run of number % 2 ? runs.toReversed() : runs)
      run.slices.push(await run.slice(number))
  for (const run of runs) await run.verify?.()
  await stopAll('SIGTERM') // An instrumented broker writes its profile when it exits.
  return runs.map(({ slices }) => slices.slice(warmUp))
}

function printRow(title, rounds) {
  const cells = releases.map((_, index) => median(rounds.map((costs) => costs[index])).toFixed(1))
  if (releases.length > 1) {
    const ratios = rounds.map(([current, old]) => current / old)
    const range = [Math.min(...ratios), Math.max(...ratios)].map((ratio) => ratio.toFixed(2))
    cells.push(median(ratios).toFixed(2), range.join(' to '))
  }
  console.log(`| ${title} | ${cells.join(' | ')} |`)
}

const columns = ['CPU, µs', 'this build', ...(releases.length > 1 ? ['old', 'ratio', 'range'] : [])]
console.log(`| ${columns.join(' | ')} |\n|${' --- |'.repeat(columns.length)}`)
for (const name of settings.only) {
  const rounds = []
  while (rounds.length < settings.rounds)
    rounds.push(await inFolder((root) => runRound(workloads[name], root)))
  for (const figure of Object.keys(rounds[0][0][0])) {
    const mean = (slices) => sum(slices.map((costs) => costs[figure])) / slices.length
    printRow(
      `${name}: ${figure}`,
      rounds.map((round) => round.map(mean)),
    )
  }
}
