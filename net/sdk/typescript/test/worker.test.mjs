import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { defineQueue, NonRetryable, RetryAfter } from 'queen-sdk'
import { z } from 'zod'
import {
  dataOf,
  eventually,
  fullSize,
  gate,
  range,
  secured,
  testBroker,
  token,
} from './support/helpers.mjs'

let broker, queen
before(async () => ({ queen } = broker = await testBroker(secured())))
after(() => broker.stop())

/** Pushes `items`, then starts a worker whose state is a counter in the namespace `ns`. */
async function start(
  t,
  queue,
  items,
  handler,
  { client = queen, ns = queue.name ?? queue, ...options } = {},
) {
  await queen.queue(queue.name ?? queue).push(items)
  const events = []
  const state = { ns, initial: 0, forever: true }
  const worker = client.worker(
    queue,
    { group: 'g', state, onEvent: (event) => events.push(event), ...options },
    handler,
  )
  const running = worker.run()
  t.after(() => worker.stop().then(() => running))
  return { worker, events: (type) => events.filter((event) => event.type === type) }
}
const stored = async (queue) => dataOf(await broker.messages(queue))
const reasons = async (queue) =>
  (await broker.deadLetters(queue)).map((letter) => letter.errorMessage)
const state = (ns) => broker.state(ns, 'Default')

test('when the third of five steps throws, the first two commit and order holds', async (t) => {
  let broken = true
  await start(t, 'third', range(5), ({ data }, step) => {
    step.state++
    step.push('third.out', data)
    if (data === 2 && broken) throw new Error('broken')
  })
  await broker.settle()
  assert.deepEqual([await stored('third.out'), await state('third')], [[0, 1], 2])
  broken = false
  await broker.advance('1s')
  assert.deepEqual([await stored('third.out'), await state('third')], [range(5), 5])
})

test('an error backs off exponentially and is dead-lettered after retryLimit', async (t) => {
  const calls = []
  const { events } = await start(
    t,
    defineQueue('backoff', { retryLimit: 2 }),
    ['a', 'b'],
    ({ data }) => {
      calls.push(data)
      throw new Error(`no ${data}`)
    },
  )
  for (const [duration, expected] of [
    ['790ms', 'a'],
    ['210ms', 'aa'],
    ['1390ms', 'aa'],
    ['610ms', 'aaab'],
  ]) {
    await broker.advance(duration)
    assert.equal(calls.join(''), expected)
  }
  assert.deepEqual([await reasons('backoff'), events('deadLettered').length], [['no a'], 1])
  assert.ok(
    events('retried').at(-1).delayMillis <= 1000,
    'the next message starts at the initial backoff',
  )
})

test('RetryAfter waits and spends no retry', async (t) => {
  let calls = 0
  await start(t, defineQueue('later', { retryLimit: 0 }), 1, () => {
    if (++calls < 3) throw new RetryAfter('10m')
  })
  await broker.advance('599s')
  assert.equal(calls, 1)
  await broker.advance('601s')
  assert.deepEqual([calls, await reasons('later')], [3, []])
})

test('permanent failures are dead-lettered at once and the partition continues', async (t) => {
  await start(
    t,
    defineQueue('dead', { schema: z.string() }),
    ['ok', 7, 'fatal', 'ok', 'wide', 'ok', 'header', 'ok', 'far', 'ok'],
    ({ data }, step) => {
      step.state++
      if (data === 'fatal') throw new NonRetryable('fatal')
      if (data === 'wide') for (const n of range(64)) step.kv.put('dead', `k${n}`, n, { ttl: '1h' })
      if (data === 'header') step.push('dead.out', 1, { headers: { 'queen-x': '' } })
      if (data === 'far') step.schedule('dead.out', 'k', 1, { delay: '999d' })
    },
  )
  await broker.settle()
  assert.equal(await state('dead'), 5)
  const letters = (await reasons('dead')).sort().join('\n')
  assert.match(
    letters,
    /^bad_request.*\nfatal\ninvalid payload.*\nstep too large: 65.*\ntimer_horizon_exceeded.*$/,
  )
})

test('a lost answer and a lost lease each leave one effect, under the same step key', async (t) => {
  const keys = []
  broker.loseNextLease()
  const { events } = await start(t, 'faults', 1, (_, step) => {
    if (keys.push(step.key) === 2) broker.loseNextAnswer()
    step.kv.incr('faults', 'n', 1, { forever: true })
    step.push('faults.out', 1)
  })
  await broker.settle()
  assert.deepEqual(
    [keys, await broker.state('faults', 'n'), await stored('faults.out')],
    [[keys[0], keys[0]], 1, [1]],
  )
  assert.deepEqual(
    [events('leaseLost').length, events('connection').map((event) => event.state)],
    [1, ['lost', 'restored']],
  )
})

test('a hung handler is cancelled at its timeout while other partitions continue', async (t) => {
  const release = gate()
  let hung
  const { events } = await start(
    t,
    'hung',
    ['a', 'b'].map((data) => ({ data, partition: data })),
    async ({ data }, step) => {
      step.push('hung.out', data)
      if (data === 'a') await ((hung = step), release)
    },
    { timeout: '1s' },
  )
  await eventually(() => events('retried').length && events('committed').length)
  assert.deepEqual([hung.signal.reason, await stored('hung.out')], ['timeout', ['b']])
  assert.throws(() => hung.push('hung.out', 'late'), { code: 'STEP_ENDED' })
  release.open()
})

test('finished steps commit while a later handler is still running', async (t) => {
  await start(t, 'linger', range(2), async ({ data }, step) => {
    if (data === 1) await eventually(async () => (await state('linger')) === 1)
    step.state++
  })
  await broker.settle()
  assert.equal(await state('linger'), 2)
})

test('workers of two queues lose no update of one entity, and once has one effect', async (t) => {
  const handler = async ({ data }, step) => {
    step.state += 1
    await sleep(1)
    if (data % 2) void step.once(`fact-${data}`, { ttl: '1d' })
  }
  await Promise.all(
    ['left', 'right'].map((queue) => start(t, queue, range(20), handler, { ns: 'entity' })),
  )
  await broker.advance('1m')
  assert.equal(await state('entity'), 30)
})

test('ten conflicts in a row are a failure', async (t) => {
  let calls = 0
  const { events } = await start(t, 'contended', 1, async (_, step) => {
    await step.outside(() => queen.kv.put('contended', 'Default', ++calls, { forever: true }))
  })
  await broker.settle()
  assert.deepEqual([calls, events('retried')[0].error.code], [10, 'STATE_CONFLICT'])
})

test('reads see staged writes, bounds fail their own step, and undefined deletes the state', async (t) => {
  const seen = []
  await start(t, defineQueue('budget', { retryLimit: 0 }), range(4), async ({ data }, step) => {
    step.kv.incr('budget', 'calls', 1, { forever: true })
    seen[data] = await step.kv.get('budget', 'calls')
    step.kv.incr('budget', 'spent', data === 1 ? 100 : 1, { max: 10, forever: true })
    step.state = data === 3 ? undefined : 1
  })
  await broker.settle()
  assert.deepEqual(
    [seen, await broker.state('budget', 'spent'), await state('budget')],
    [[1, 2, 2, 3], 3, undefined],
  )
  assert.deepEqual(await reasons('budget'), ['kv.incr() was rejected: limit'])
})

test('a batch is cut before the KV limit, and many partitions stay exact', async (t) => {
  const items = range(300).map((data) => ({ data, partition: data < 100 ? 'wide' : data % 40 }))
  await start(t, 'many', items, ({ data }, step) => {
    step.kv.put('many', `a${data}`, 1, { forever: true })
    step.kv.put('many', `b${data}`, 1, { forever: true })
    step.kv.incr('many', 'total', 1, { forever: true })
  })
  await broker.settle()
  assert.deepEqual([await broker.state('many', 'total'), await reasons('many')], [300, []])
})

test('client writes inside a handler throw unless they are wrapped in outside', async (t) => {
  await start(t, 'inside', 1, async (_, step) => {
    assert.throws(() => queen.queue('inside.out').push('direct'), { code: 'WRITE_IN_HANDLER' })
    await assert.rejects(queen.kv.delete('inside', 'k'), { code: 'WRITE_IN_HANDLER' })
    await step.outside(() => queen.queue('inside.out').push('wrapped'))
  })
  await broker.settle()
  assert.deepEqual(await stored('inside.out'), ['wrapped'])
})

test('a guarded step survives a renewal and fails once the lock is gone', async (t) => {
  const lock = queen.lock('guard', { ttl: '1h' })
  await lock.acquire()
  const { events } = await start(
    t,
    'guarded',
    range(2),
    async ({ data }, step) => {
      step.guard(lock)
      step.state++
      if (data === 0) void step.outside(() => lock.renew())
      else await step.outside(() => lock.release())
    },
    { batch: 1 },
  )
  await broker.settle()
  assert.deepEqual([await state('guarded'), events('retried')[0].error.code], [1, 'LOCK_NOT_HELD'])
})

test('big integers survive push, state and timer, and a 24-hour reminder fires', async (t) => {
  const big = 9007199254740993n
  const startedAt = performance.now()
  await start(t, 'big', big, ({ data }, step) => {
    step.state = data
    step.schedule('big.out', 'number', { data }, { delay: '24h' })
    step.schedule('big.out', 'text', 'text', { delay: '23h' })
    step.schedule('big.out', 'cancelled', 0, { delay: '1h' })
    step.cancel('big.out', 'cancelled')
  })
  await broker.advance('24h')
  t.diagnostic(`reminder tested in ${Math.round(performance.now() - startedAt)} ms`)
  assert.deepEqual([await state('big'), await stored('big.out')], [big, ['text', { data: big }]])
  assert.equal(typeof (await queen.kv.get('big', 'Default')).value, 'number')
  assert.equal((await broker.client({ bigints: true }).kv.get('big', 'Default')).value, big)
})

test('a recurring timer keeps its rhythm when a step schedules it again', async (t) => {
  await start(t, 'pulse', 1, (_, step) => step.schedule('pulse.out', 'k', 1, { every: '1h' }))
  await broker.advance('40m')
  await queen.queue('pulse').push(2)
  await broker.advance('20m')
  assert.deepEqual(await stored('pulse.out'), [1])
  await queen.timer('pulse.out').key('k').cancel()
})

test('batching needs at most a fifth of the commits of batch 1', async (t) => {
  const count = fullSize ? 10_000 : 100
  const commits = []
  for (const batch of [1, 50]) {
    const startedAt = performance.now()
    const { events } = await start(t, `batch${batch}`, range(count), () => {}, {
      batch,
      state: undefined,
    })
    await broker.settle()
    commits.push(events('committed').length)
    t.diagnostic(
      `batch ${batch}: ${count} messages in ${Math.round(performance.now() - startedAt)} ms`,
    )
  }
  assert.equal(commits[0], count)
  assert.ok(commits[1] <= count / 5)
})

test('after the grace period a handler is aborted and its message handed back', async (t) => {
  const started = gate()
  const { worker } = await start(
    t,
    'grace',
    range(3),
    async ({ data }, step) => {
      step.state++
      if (data === 1) await (started.open(step.signal), once(step.signal, 'abort'))
    },
    { grace: '50ms' },
  )
  const signal = await started
  await worker.stop()
  assert.deepEqual([signal.reason, await state('grace')], ['shutdown', 1])
  assert.deepEqual(dataOf(await queen.queue('grace').group('g').pop()), [1, 2])
})

test('run rejects for faults of configuration', async () => {
  const run = (client, options) =>
    client.worker('config', { group: 'g', ...options }, () => {}).run()
  await assert.rejects(run(queen, { where: '???' }), { status: 400 })
  await assert.rejects(run(broker.client({ bearerToken: token('read-only') })), { status: 403 })
  await assert.rejects(run(broker.client({ bearerToken: () => 'invalid' })), { status: 401 })
  assert.throws(() => run(queen, { batchSize: 1 }), /"batchSize"/)
})

test('a replayed dead letter reaches only its group and keeps its step key', async (t) => {
  if ((await queen.admin.health()).raft.clusterVersion < 7) return t.skip('needs format level 7')
  const keys = []
  let others = 0
  await start(t, 'replay', 1, (_, step) => {
    if (keys.push(step.key) === 1) throw new NonRetryable('not yet')
  })
  await start(t, 'replay', [], () => others++, { group: 'other' })
  await broker.settle()
  await queen.admin.replayDeadLetters({ queue: 'replay' })
  await broker.settle()
  assert.deepEqual([keys, others], [[keys[0], keys[0]], 1])
})

test('a busy worker commits and leases its next batch with state in one request', async (t) => {
  const paths = []
  const record = ({ request }) => paths.push(request.path.split(/[/?]/)[3])
  const items = range(40).map((n) => ({ data: n, partition: `p${n % 20}` }))
  subscribe('http.client.request.start', record)
  t.after(() => unsubscribe('http.client.request.start', record))
  const { events } = await start(t, 'busy', items, (_, step) => void step.state++, {
    concurrency: 1,
  })
  await eventually(() => events('committed').flatMap(({ messages }) => messages).length === 40)
  const count = (name) => paths.filter((path) => path === name).length
  assert.equal(count('steps'), 20)
  assert.equal(count('kv'), 1)
  assert.ok(count('pop') <= 2)
  for (const n of range(20)) assert.equal(await broker.state('busy', `p${n}`), 2)
})

test('a batch that came with a rolled-back commit waits for its slot', async (t) => {
  const calls = []
  const items = ['a', 'b'].map((partition) => ({ data: partition, partition }))
  const handler = async ({ partition }, step) => {
    if (calls.push(partition) === 1)
      await step.outside(() => queen.kv.put('waits', partition, 10, { forever: true }))
    step.state++
  }
  await start(t, 'waits', items, handler, { concurrency: 1 })
  await broker.settle()
  assert.deepEqual(calls, [calls[0], calls[0], calls[2]])
  assert.equal(await broker.state('waits', calls[0]), 11)
  assert.equal(await broker.state('waits', calls[2]), 1)
})
