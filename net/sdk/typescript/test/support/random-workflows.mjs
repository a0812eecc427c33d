// Generates workflows from the language's helpers, and plays them without a broker.
// As a program, it reads journals, replays each, ends one more operation and prints the result.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { json } from 'node:stream/consumers'
import { defineWorkflow, StepFailed } from 'queen-sdk'
import { Replay } from '../../dist/workflow/replay.js'

const pick = (seed, choices) =>
  choices[createHash('sha256').update(seed).digest()[0] % choices.length]
const start = (branches) => branches.map((branch) => branch())

function describeFailure(error) {
  if (error instanceof AggregateError) return error.errors.map(describeFailure)
  if (error instanceof StepFailed) return error.message
  throw error
}

async function withLimit(limit, branches) {
  const values = []
  async function work() {
    while (branches.length > 0) values.push(await branches.shift()())
  }
  await Promise.all(Array.from({ length: limit }, work))
  return values
}

const helpers = [
  (branches) => withLimit(1, branches),
  (branches) => withLimit(2, branches),
  (branches) => Promise.all(start(branches)),
  (branches) => Promise.race(start(branches)),
  (branches) => Promise.any(start(branches)),
  async (branches) =>
    (await Promise.allSettled(start(branches))).map(({ value, reason }) =>
      reason ? describeFailure(reason) : value,
    ),
]

/** Every function has the same name, and returns its place in the program. */
const leaves = [
  (ctx, path) => ctx.race([ctx.sleep('s', '1d'), ctx.run('f', () => path)]),
  (ctx) => ctx.receive('go'),
  (ctx, path) => ctx.map('f', [path], (item) => item).then(String),
  (ctx, path) => ctx.run('f', () => path),
  async (ctx, path) => assert.equal(await ctx.run('f', () => path), path),
]

function evaluate(ctx, path) {
  if (path.split('.').length > 2) return pick(path, leaves)(ctx, path)
  const branches = [...pick(`width ${path}`, ['ab', 'abc'])].map(
    (name) => () => evaluate(ctx, `${path}.${name}`),
  )
  return pick(path, helpers)(branches).catch(describeFailure)
}

function endOne(seed, open) {
  const [op, { request }] = pick(seed, [...open])
  if (request.kind === 'receive') return { signal: 'go', value: seed }
  if (request.kind === 'sleep') return { op }
  const value = request.fn()
  const fails = pick(`fails ${seed}`, [true, false, false, false])
  return fails ? { op, error: { code: 'error', message: value } } : { op, value }
}

/** Ends up to that many operations. */
export async function play([...journal], operations) {
  const seed = journal[0].value
  const replay = new Replay(defineWorkflow('w', {}, evaluate), seed, 1)
  await replay.restore(journal, { pending: {}, patches: journal[0].patches })
  while (replay.outcome.status === 'running' && operations-- > 0) {
    journal.push({
      at: journal.length,
      ...endOne(`${seed}/${journal.length}`, replay.operations.open),
    })
    await replay.deliver(journal.slice(-1))
  }
  // A run keeps its patches in its record.
  journal[0] = { ...journal[0], patches: replay.patches.adopted }
  return { journal, outcome: replay.outcome }
}

if (process.argv[2] === 'step') {
  const journals = await json(process.stdin)
  console.log(JSON.stringify(await Promise.all(journals.map((journal) => play(journal, 1)))))
}
