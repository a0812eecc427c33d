// Replay and the journal, on plain values.
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { test } from 'node:test'
import { defineWorkflow, NonRetryable } from 'queen-sdk'
import { parseMessage } from '../dist/workflow/formats.js'
import { Journal, paginate } from '../dist/workflow/journal.js'
import { PageCache } from '../dist/workflow/page-cache.js'
import { Replay } from '../dist/workflow/replay.js'
import { range } from './support/helpers.mjs'

async function replay(code, entries, pending = {}) {
  const result = new Replay(defineWorkflow('w', {}, code), 'id', 1)
  await result.restore(
    [{ start: true }, ...entries].map((entry, at) => ({ at, ...entry })),
    pending,
  )
  return result
}

const valueOf = async (...args) => (await replay(...args)).outcome.value

test('a native race follows the journal, however many microtasks its branches take', async () => {
  async function branch(ctx, name, hops) {
    await ctx.sleep(name, '1s')
    for (const hop of range(hops)) await hop
    return name
  }
  const code = (ctx) =>
    Promise.race([branch(ctx, 'a', 100), branch(ctx, 'b', 10), branch(ctx, 'c', 0)])
  for (const order of ['abc', 'acb', 'bac', 'bca', 'cab', 'cba'])
    assert.equal(
      await valueOf(
        code,
        [...order].map((name) => ({ op: `sleep:${name}#1` })),
      ),
      order[0],
    )
})

for (const early of [false, true]) {
  test(`a losing receive consumes nothing if it is requested ${early ? 'before' : 'after'} its signal`, async () => {
    async function code(ctx) {
      const request = () => [ctx.receive('a'), ctx.receive('b')]
      const rivals = early && request()
      await ctx.sleep('s', '1s')
      return [(await ctx.race(rivals || request())).index, (await ctx.receive('a')).value]
    }
    const entries = [
      { signal: 'b' },
      { signal: 'a', value: 1 },
      { signal: 'a', value: 2 },
      { op: 'sleep:s#1' },
    ]
    assert.deepEqual(await valueOf(code, entries), [1, 1])
  })
}

test('code that changes a result does not change the journal', async () => {
  const entry = { op: 'run:f#1', value: [1] }
  const code = async (ctx) => [(await ctx.run('f', assert.fail)).push(2), +ctx.now()]
  assert.deepEqual([await valueOf(code, [entry]), entry.value], [[2, 1], [1]])
})

test('code that ends before a journaled or pending operation is a mismatch', async () => {
  for (const stored of [[[{ op: 'run:f#1' }]], [[], { 'run:f#1': {} }]])
    assert.equal((await replay(async () => 1, ...stored)).outcome.error.code, 'mismatch')
})

test('a restart carries unconsumed signals and an undelivered cancellation', async () => {
  const code = async (ctx) => ctx.restart(await ctx.receive('b'))
  const { carriedEntries } = await replay(code, [
    { signal: 'a' },
    { signal: 'b' },
    { cancel: true },
  ])
  assert.deepEqual(
    carriedEntries.map(({ at }) => at),
    [1, 3],
  )
})

test('a journal marks its 200th entry and takes 1,000', () => {
  const journal = new Journal([], [])
  for (let at = 1; journal.fits({ at }); at++) journal.append({ at })
  assert.equal(journal.entries.length, 1000)
  assert.deepEqual(
    journal.entries.filter((entry) => entry.shouldRestart),
    [{ at: 200, shouldRestart: true }],
  )
})

test('pages are limited in bytes, not characters', () => {
  const pages = paginate(range(5).map(() => ({ value: 'é'.repeat(12_000) })))
  assert.deepEqual(
    pages.map(({ length }) => length),
    [2, 2, 1],
  )
})

test('the page cache evicts the page that was used least recently', async () => {
  const cache = new PageCache(8)
  let reads = ''
  const host = { read: (id) => ((reads += id), '[{}]'), committed: () => '[{}]' }
  for (const id of 'abacab') await cache.load(id, host)
  assert.equal(reads, 'abcb')
})

test('concurrent replays keep their order and context, whenever they start', async () => {
  const storage = new AsyncLocalStorage()
  async function code(ctx) {
    for (const index of range(3)) {
      for (const hop of range(20)) await hop
      await ctx.sleep(`s${index}`, '1s')
    }
    return storage.getStore()
  }
  const entries = range(3).map((index) => ({ op: `sleep:s${index}#1` }))
  const starts = [
    queueMicrotask,
    process.nextTick,
    (go) => queueMicrotask(() => process.nextTick(go)),
  ]
  const start = (id) =>
    new Promise((resolve) => starts[id % 3](() => resolve(storage.run(id, valueOf, code, entries))))
  assert.deepEqual(await Promise.all(range(9).map(start)), range(9))
})

test('a tail needs sealing from its 4,097th byte', () => {
  for (const bytes of [4096, 4097]) {
    const entry = { value: 'x'.repeat(bytes - '[{},{"value":""}]'.length) }
    const appended = new Journal([], [{}])
    appended.append(entry)
    for (const journal of [appended, new Journal([], [{}, entry])])
      assert.equal(journal.needsSealing, bytes > 4096)
  }
})

test('a stored number that JSON would turn into null is rejected', () => {
  assert.throws(() => new Journal([], JSON.parse('[{"value":1e999}]')), /cannot be sent/)
})

test('a signal whose value cannot be stored is not retried', () => {
  assert.throws(() => parseMessage({ type: 'signal', name: 'a', value: Infinity }), NonRetryable)
})

test('members of Object.prototype are not part of a message or a journal', (t) => {
  Object.prototype.legacy = {}
  t.after(() => delete Object.prototype.legacy)
  assert.equal(parseMessage({ type: 'cancel' }).type, 'cancel')
  assert.equal(new Journal([], [{ at: 1 }]).needsSealing, false)
})
