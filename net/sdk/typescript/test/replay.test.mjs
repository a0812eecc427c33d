// Replay and the journal, on plain values.
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { defineWorkflow, NonRetryable } from 'queen-sdk'
import { wrapCombinators } from '../dist/workflow/combinators.js'
import { isLarger, parseMessage } from '../dist/workflow/formats.js'
import { Journal, paginate } from '../dist/workflow/journal.js'
import { ReplayCache } from '../dist/workflow/replay-cache.js'
import { Replay } from '../dist/workflow/replay.js'
import { pinDefaults, reportChanges } from '../dist/workflow/schemas.js'
import { chooseAction } from '../dist/workflow/turn-table.js'
import { ValueWriter } from '../dist/workflow/values.js'
import { range } from './support/helpers.mjs'

async function replay(code, entries, pending = {}) {
  const result = new Replay(defineWorkflow('w', {}, code), 'id', 1)
  await result.restore(
    [{ start: true }, ...entries].map((entry, at) => ({ at, ...entry })),
    { pending },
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
    [3, 1],
  )
})

test('a journal marks its 200th entry, takes 50,000, and 100 more after a cancellation', () => {
  const journal = new Journal()
  const marked = []
  function fill() {
    while (!journal.isFull) {
      journal.append({})
      if (journal.last.shouldRestart) marked.push(journal.length)
    }
    return journal.length
  }
  assert.deepEqual([fill(), marked], [50_000, [200]])
  journal.append({ cancel: true })
  assert.ok(fill() > 50_101)
})

test('pages are limited in bytes, not characters', () => {
  const pages = paginate(range(5).map(() => ({ value: 'é'.repeat(12_000) })))
  assert.deepEqual(
    pages.map(({ length }) => length),
    [2, 2, 1],
  )
})

test('the replay cache closes the code whose last turn is the oldest', () => {
  const cache = new ReplayCache(64 << 10)
  let closed = ''
  const suspend = (uid) => ({ journal: new Journal(), replay: { close: () => (closed += uid) } })
  for (const uid of 'abacab') cache.keep(uid, cache.take(uid) ?? suspend(uid))
  assert.equal(closed, 'bc')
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

test('only a value of more than 32 KiB is stored in chunks', () => {
  const store = (bytes) => new ValueWriter('ns').store('uid', { value: 'x'.repeat(bytes - 2) })
  assert.deepEqual([store(32_768).stored, store(32_769).stored.chunks], [undefined, 1])
})

test('a branch that throws during a replay is handled, whatever else is open', async () => {
  async function code(ctx) {
    await ctx.sleep('a', '1s')
    void Promise.reject(new TypeError('never awaited'))
    await ctx.sleep('b', '1s')
  }
  assert.equal((await replay(code, [{ op: 'sleep:a#1' }])).branchError.message, 'never awaited')
})

test('a stored number that JSON would turn into null is rejected', () => {
  assert.throws(() => new Journal().count(JSON.parse('{"value":1e999}')), /cannot be sent/)
})

test('a signal whose value cannot be stored is not retried', () => {
  assert.throws(() => parseMessage({ type: 'signal', name: 'a', value: Infinity }), NonRetryable)
})

test('members of Object.prototype are not part of a message or a journal', (t) => {
  Object.prototype.legacy = {}
  t.after(() => delete Object.prototype.legacy)
  assert.equal(parseMessage({ type: 'cancel' }).type, 'cancel')
  assert.equal(isLarger([{ at: 1 }], 10), false)
})

/** Delivers the entries one by one, and checks that a replay of all of them has the same value. */
async function liveValueOf(code, entries) {
  const live = await replay(code, [])
  const journal = [{ start: true }, ...entries].map((entry, at) => ({ at, ...entry }))
  for (const entry of journal.slice(1)) await live.deliver([entry])
  const again = new Replay(live.workflow, 'id', 1)
  await again.restore(journal, { pending: {}, patches: live.patches.adopted })
  assert.deepEqual(again.outcome, live.outcome)
  return live.outcome?.value
}

for (const combinator of ['race', 'any'])
  test(`a receive that is polled with Promise.${combinator} gets its signal`, async () => {
    async function code(ctx) {
      const stop = ctx.receive('stop')
      while (!(await Promise[combinator]([stop, Promise.resolve(null)])))
        await ctx.run('charge', assert.fail)
      return (await stop).value
    }
    const entries = [{ op: 'run:charge#1' }, { signal: 'stop', value: 7 }, { op: 'run:charge#2' }]
    assert.equal(await liveValueOf(code, entries), 7)
  })

test('a polled receive takes no signal that came after its timeout', async () => {
  async function code(ctx) {
    const stop = ctx.receive('stop', { timeout: '1s' })
    await Promise.race([stop, null])
    await ctx.receive('stop')
    await ctx.sleep('s', '2s')
    return (await Promise.race([stop, 'open'])) ?? 'expired'
  }
  const entries = [
    { signal: 'stop' },
    { op: 'receive:stop#1' },
    { signal: 'stop' },
    { op: 'sleep:s#1' },
  ]
  assert.equal(await liveValueOf(code, entries), 'expired')
})

test('an abandoned receive wins a later ctx.race if its signal came first', async () => {
  async function code(ctx) {
    const rivals = [ctx.receive('stop'), ctx.sleep('a', '1s')]
    await Promise.race([rivals[0], null])
    await ctx.sleep('b', '2s')
    return (await ctx.race(rivals)).index
  }
  const ends = [{ signal: 'stop' }, { op: 'sleep:a#1' }]
  for (const first of [0, 1])
    assert.equal(
      await liveValueOf(code, [ends[first], ends[1 - first], { op: 'sleep:b#1' }]),
      first,
    )
})

const askOnce = async (ctx) => (await ctx.receive('ok')).value
for (const [form, branch] of Object.entries({
  'a chain': (ctx) =>
    ctx
      .receive('ok')
      .then(({ value }) => value)
      .finally(Boolean),
  'a constructor': (ctx) => new Promise((resolve) => void askOnce(ctx).then(resolve)),
  'a callback that returns a promise': (ctx) => Promise.resolve(ctx).then(askOnce),
  'a function with a dropped catch': async (ctx) => {
    void ctx.sleep('other', '1d').catch(Boolean)
    return (await ctx.receive('ok')).value
  },
  'a function with other pending promises': async (ctx) => {
    void new Promise(Boolean)
    void (async () => ctx.sleep('other', '1d'))()
    return (await ctx.receive('ok')).value
  },
  'an await of a value': async (ctx) => await askOnce(await ctx),
}))
  test(`a loser within ${form} leaves the signal to the current round`, async () => {
    async function code(ctx) {
      await Promise.race([branch(ctx), ctx.sleep('s', '1s')])
      return Promise.race([branch(ctx), ctx.sleep('s', '1s')])
    }
    assert.equal(await liveValueOf(code, [{ op: 'sleep:s#1' }, { signal: 'ok', value: 7 }]), 7)
  })

test('a signal that a losing branch took between two rounds is reported', async () => {
  const live = await replay(async (ctx) => {
    await Promise.race([askOnce(ctx), null])
    await ctx.receive('next')
    await askOnce(ctx)
  }, [])
  await live.deliver([
    { at: 1, signal: 'ok' },
    { at: 2, signal: 'next' },
  ])
  assert.deepEqual(live.operations.signals.missed, { name: 'ok', position: 2 })
})

test('every turn has the golden action', () => {
  const file = new URL('../../../../tests/conformance/golden/workflows/turns.json', import.meta.url)
  for (const { phase, message, byStop } of JSON.parse(readFileSync(file)))
    for (const [stop, action] of Object.entries(byStop))
      assert.equal(chooseAction(phase, message, stop === 'none' ? undefined : stop), action)
})

test('two copies of the SDK restore Promise.race in either order', async () => {
  const native = Promise.race
  const wrap = () =>
    wrapCombinators(['race'], (original, self, members) => original.call(self, members))
  for (const first of [0, 1]) {
    const removals = [wrap(), wrap()]
    removals[first]()
    assert.notEqual(Promise.race, native)
    assert.equal(await Promise.race([7]), 7)
    removals[1 - first]()
    assert.equal(Promise.race, native)
  }
})

test('a signal that the loser of a hand-written race takes is reported', async () => {
  const first = (...rivals) => new Promise((resolve) => rivals.map((each) => each.then(resolve)))
  async function code(ctx) {
    for (const round of range(2)) await first(ctx.receive('ok'), ctx.sleep(`s${round}`, '1d'))
  }
  const { operations } = await replay(code, [{ op: 'sleep:s0#1' }, { signal: 'ok' }])
  assert.deepEqual(operations.signals.missed, { name: 'ok', position: 2 })
})

test('a cancelled map reports its successes', async () => {
  const code = (ctx) => ctx.map('pay', 'abc', String).catch(({ completed }) => [...completed])
  assert.deepEqual(await valueOf(code, [{ op: 'run:pay#2', value: 7 }, { cancel: true }]), [[1, 7]])
})

test('a group has the message of its member, and the successes of only one map', async () => {
  const code = (ctx) =>
    Promise.any([ctx.map('a', 'xy', String), Promise.any([ctx.map('b', 'xy', String)])]).catch(
      ({ message, completed }) => [message, ...completed],
    )
  const [a, b] = ['a', 'b'].map((name) => ({ op: `run:${name}#2`, value: name }))
  const cancel = { cancel: true, spares: true }
  const outcomeAfter = async (...results) => {
    const run = await replay(code, results)
    await run.deliver([{ at: 9, ...cancel }])
    return run.outcome
  }
  assert.deepEqual((await outcomeAfter()).value, ['the run was cancelled'])
  assert.deepEqual((await outcomeAfter(b)).value, ['the run was cancelled', [1, 'b']])
  assert.match((await outcomeAfter(a, b)).error.message, /several maps/)
})

test('a race exempts its members, except from the cancellation of an older SDK', async () => {
  const code = (ctx) =>
    ctx.race([ctx.map('f', 'a', String), ctx.sleep('s', '1d')], { cancellable: false })
  assert.equal((await replay(code, [{ cancel: true, spares: true }])).operations.open.size, 2)
  assert.equal((await replay(code, [{ cancel: true }])).outcome.status, 'cancelled')
})

test('an unknown option that was once ignored is reported, and blocks no run', async () => {
  const { outcome, warnings } = await replay(
    (ctx) => ctx.sleep('s', '1d', { cancelable: false }),
    [],
  )
  assert.equal(outcome.status, 'running')
  assert.match([...warnings].join(), /unknown option "cancelable"/)
})

test('a loop adopts a patch that it asks for before its first await', async () => {
  async function code(ctx) {
    const answers = []
    for (const month of range(3)) {
      answers[month] = ctx.patched('tax')
      await ctx.sleep('s', '30d')
    }
    return answers
  }
  const live = await replay(code, [], { 'sleep:s#1': {} })
  await live.deliver([1, 2, 3].map((at) => ({ at, op: `sleep:s#${at}` })))
  assert.deepEqual(live.outcome.value, [false, true, true])
})

const helpers = {
  'at once': (ask) => ask(),
  'after an await': async (ask) => ask(await null),
  'in a callback': (ask) => Promise.resolve().then(ask),
  'in a race': (ask) => Promise.race([helpers['after an await'](ask)]),
  'behind a new promise': (ask) => new Promise((done) => helpers['in a race'](ask).then(done)),
}
for (const [how, helper] of Object.entries(helpers))
  test(`two calls of a helper that asks for a patch ${how} are two places`, async () => {
    async function months(ctx) {
      const ask = () => ctx.patched('later')
      const answers = []
      while (answers.length < 6) {
        answers.push(await helper(ask))
        await ctx.sleep('s', '30d')
        answers.push(await helper(ask))
      }
      return answers
    }
    const live = new Replay(
      defineWorkflow('w', { version: 2 }, async (ctx) => months(ctx)),
      'id',
      1,
    )
    await live.restore([{ at: 0, start: true }], { pending: { 'sleep:s#1': {} } })
    for (const at of [1, 2, 3]) await live.deliver([{ at, op: `sleep:s#${at}` }])
    assert.deepEqual(live.outcome.value, [false, false, true, true, true, true])
  })

for (const [how, helper] of Object.entries(helpers))
  test(`a recursion adopts a patch that it asks for ${how}, and keeps it at any depth`, async () => {
    const [months, answers] = [how === 'at once' ? 110 : 4, []]
    async function month(ctx) {
      const ask = () => ctx.patched('later')
      const before = await helper(ask)
      await ctx.sleep('s', '30d')
      if (answers.push([before, await helper(ask)]) < months) await month(ctx)
    }
    const entries = range(months).map((at) => ({ at, op: `sleep:s#${at + 1}` }))
    const live = await replay(month, entries.slice(0, 1), { 'sleep:s#2': {} })
    await live.deliver(entries.slice(1))
    assert.deepEqual(
      answers,
      range(months).map((index) => [index > 1, index > 1]),
    )
  })

test('a patch that a loop cannot adopt is reported', async () => {
  async function code(ctx) {
    ctx.patched('later')
    do await ctx.sleep('s', '30d')
    while (!ctx.patched('later'))
  }
  const live = await replay(code, [], { 'sleep:s#1': {} })
  for (const at of [1, 2]) {
    assert.equal(live.patches.withheld, undefined)
    await live.deliver([{ at, op: `sleep:s#${at}` }])
  }
  assert.deepEqual([live.outcome.status, live.patches.withheld], ['running', 'later'])
})

const waitForever = (ctx) => ctx.receive('never')
async function swallow(ctx) {
  try {
    await waitForever(ctx)
  } catch {
    return null
  }
}
for (const [form, learn] of Object.entries({
  'an await': waitForever,
  'a helper that catches': swallow,
  'a helper that returns another': async (ctx) => swallow(ctx),
  'a helper that awaits and returns another': async (ctx) => swallow(await ctx),
  'a chain': (ctx) => waitForever(ctx).catch(Boolean).finally(Boolean),
  'a callback that returns a promise': (ctx) => Promise.resolve(ctx).then(swallow),
  'a map': (ctx) => ctx.map('m', [1], assert.fail),
  'ctx.race': (ctx) => ctx.race([waitForever(ctx)]),
  'a rejecting constructor': (ctx) => new Promise((_, fail) => void waitForever(ctx).catch(fail)),
  'a resolving constructor': (ctx) => new Promise((done) => void waitForever(ctx).catch(done)),
  'a generator': (ctx) =>
    (async function* () {
      yield await swallow(ctx)
    })().next(),
  ...Object.fromEntries(
    ['all', 'allSettled', 'race', 'any'].map((name) => [
      `Promise.${name}`,
      (ctx) => Promise[name]([swallow(ctx), swallow(ctx)]),
    ]),
  ),
}))
  test(`a cancellation that arrives through ${form} counts as received`, async () => {
    async function code(ctx) {
      void (async () => {
        await Promise.race([waitForever(ctx), null])
        await ctx.sleep('settle', '1s', { cancellable: false })
        await ctx.run('buy', assert.fail)
      })()
      try {
        await learn(ctx)
      } finally {
        await ctx.run('undo', assert.fail)
        await ctx.run('notify', assert.fail)
      }
    }
    const cancel = { cancel: true, spares: true }
    const result = await replay(code, [cancel, { op: 'sleep:settle#1' }, { op: 'run:undo#1' }])
    assert.equal(result.unreceivedCancel, undefined)
    assert.deepEqual([...result.operations.open.keys()], ['run:buy#1', 'run:notify#1'])
  })

test('a restart carries the signal of a receive only if the code has never awaited it', async () => {
  async function code(ctx) {
    const [, late, raced] = ['unread', 'late', 'raced'].map((name) => ctx.receive(name))
    await ctx.sleep('s', '1s')
    await late
    await ctx.race([raced])
    return ctx.restart()
  }
  const run = await replay(
    code,
    ['other', 'unread', 'late', 'raced'].map((signal) => ({ signal })),
  )
  await new Promise(setImmediate)
  await run.deliver([{ at: 9, op: 'sleep:s#1' }])
  assert.deepEqual(
    run.carriedEntries.map(({ signal }) => signal),
    ['other', 'unread'],
  )
})

test('a default is not stored if that would change another field', async () => {
  const sent = { price: 5 }
  const migrate = (order) => (order.unit ? order : { unit: 'cents', price: order.price * 100 })
  assert.equal(await pinDefaults(migrate, sent, assert.fail), sent)
})

test('a restart with a copy of a transformed field is reported', async () => {
  const [next, warnings] = [{ page: 1 }, []]
  const parse = ({ page }) => ({ page: page + 1 })
  const warn = (text) => warnings.push(text)
  await reportChanges(parse, next, next, { page: 0 }, warn)
  assert.match(warnings.join(), /changes input.page/)
})

test('a result after the call of ctx.restart blocks the run, or is logged if the value is a copy', async () => {
  for (const isCopy of [false, true]) {
    async function code(ctx) {
      const [state, booking] = [{ total: 0 }, ctx.run('book', () => {})]
      try {
        return ctx.restart(isCopy ? { ...state } : state)
      } finally {
        state.total = await booking
      }
    }
    const run = await replay(code, [{ op: 'run:book#1', value: 500 }])
    await run.prepareRestart()
    assert.equal(run.outcome.status, isCopy ? 'restarting' : 'blocked')
    if (isCopy) assert.match([...run.warnings].join(), /run:book#1 has ended after the call/)
  }
})

test('a schema whose changing output cannot be stored is reported', async () => {
  const [sent, warnings] = [{}, []]
  const parse = () => ({ id: Math.random() })
  assert.equal(await pinDefaults(parse, sent, (text) => warnings.push(text)), sent)
  assert.match(warnings.join(), /another output each time/)
})

const waitsAfterCancel = {
  'a catch block that waits for a protected operation has received the cancellation': [true, 'all'],
  'Promise.any beside a protected operation leaves a cancellation pending': [false, 'any'],
  'Promise.allSettled beside a protected operation leaves a cancellation pending': [
    false,
    'allSettled',
  ],
}
for (const [claim, [isReceived, combinator]] of Object.entries(waitsAfterCancel))
  test(claim, async () => {
    const code = async (ctx) => {
      const branches = [ctx.run('hold', String, { cancellable: false }), ctx.sleep('s', '1d')]
      try {
        await Promise[combinator](branches)
      } catch {
        await Promise.allSettled(branches)
      }
      await branches[0]
      await ctx.run('next', String)
    }
    const result = await replay(code, [{ cancel: true, spares: true }, { op: 'run:hold#1' }])
    assert.deepEqual([...result.operations.open.keys()], ['run:next#1'])
    assert.equal(result.unreceivedCancel === undefined, isReceived)
  })

test('a catch block has received the cancellation even if another branch gets it later', async () => {
  const code = async (ctx) => {
    const protect = (name) => ctx.run(name, String, { cancellable: false })
    const ship = () => ctx.run('ship', String)
    const branches = [protect('hold'), protect('pack').then(ship), ctx.sleep('s', '1d')]
    try {
      await Promise.all(branches)
    } catch {
      await Promise.allSettled(branches)
      await ctx.run('release', String)
    }
  }
  const cancel = { cancel: true, spares: true }
  const result = await replay(code, [cancel, { op: 'run:pack#1' }, cancel, { op: 'run:hold#1' }])
  assert.deepEqual([...result.operations.open.keys()], ['run:release#1'])
  assert.equal(result.unreceivedCancel, undefined)
})

const valueOfSignal = ({ value }) => value
const keptBranches = {
  'a callback': (ctx) => ctx.receive('ok').then(valueOfSignal),
  'an async callback': (ctx) => ctx.receive('ok').then(async ({ value }) => value),
  'a function': askOnce,
  'nested functions': async (ctx) => askOnce(ctx),
  'a function that returns a promise': async (ctx) => Promise.resolve(await ctx.receive('ok')),
  async 'a function that returns an older promise'(ctx) {
    const older = Promise.resolve()
    await ctx.receive('ok')
    return older
  },
  'a callback of a function': (ctx) => askOnce(ctx).then(String),
  'Promise.all': (ctx) => Promise.all([ctx.receive('ok'), null]),
  'a native race': (ctx) => Promise.race([ctx.receive('ok'), ctx.receive('no')]),
  'a hand-written race': (ctx) => new Promise((resolve) => ctx.receive('ok').then(resolve)),
  'ctx.race': (ctx) => ctx.race([ctx.receive('ok'), ctx.receive('no')]),
}

async function heldAtRestart(code) {
  const run = await replay(code, [{ signal: 'ok' }, { signal: 'ok' }, { op: 'sleep:s#1' }])
  assert.equal(run.outcome.status, 'restarting')
  return run.operations.signals.heldByBranch
}

for (const [form, branch] of Object.entries(keptBranches))
  test(`a restart reports the signal within ${form} unless the code has awaited it`, async () => {
    for (const awaits of ['never', 'first', 'last', 'together']) {
      async function code(ctx) {
        const [kept, pause] = [branch(ctx), ctx.sleep('s', '1s')]
        if (awaits === 'first') await kept
        await (awaits === 'together' ? Promise.all([kept, pause]) : pause)
        if (awaits === 'last') await kept
        return ctx.restart()
      }
      assert.equal(await heldAtRestart(code), awaits === 'never' ? 'ok' : undefined, awaits)
    }
  })

test('a restart does not report the signal that has caused it', async () => {
  for (const branch of Object.values(keptBranches))
    for (const code of [
      (ctx) => branch(ctx).then(() => ctx.restart()),
      async (ctx) => (await branch(ctx), ctx.restart()),
      async (ctx) => (await Promise.race([branch(ctx), ctx.sleep('s', '1s')]), ctx.restart()),
    ]) {
      const { outcome, operations } = await replay(code, [{ signal: 'ok' }])
      assert.deepEqual([outcome.status, operations.signals.heldByBranch], ['restarting', undefined])
    }
})

test('a restart reports the signal of an unfinished Promise.all that has lost a race', async () => {
  async function code(ctx) {
    await Promise.race([Promise.all([ctx.receive('ok'), ctx.receive('no')]), ctx.sleep('s', '1s')])
    return ctx.restart()
  }
  assert.equal(await heldAtRestart(code), 'ok')
})

test('a restart does not report the signals of a handler that waits for the next', async () => {
  const listen = (ctx) => ctx.receive('ok').then(() => void listen(ctx))
  async function* signals(ctx) {
    for (;;) yield ctx.receive('ok')
  }
  async function loop(ctx) {
    for await (const signal of signals(ctx)) assert.ok(signal)
  }
  for (const handler of [listen, loop]) {
    const code = (ctx) => (handler(ctx), ctx.sleep('s', '1s').then(() => ctx.restart()))
    assert.equal(await heldAtRestart(code), undefined)
  }
})

test('a restart that the code does not return blocks the run', async () => {
  const { outcome } = await replay(async (ctx) => void (await ctx.restart()), [])
  assert.match(outcome.error.message, /write return ctx.restart/)
})

test('a wait that outlasts a cancellation blocks the run with that reason', async () => {
  const code = (ctx) => new Promise((resolve) => void ctx.receive('go').then(resolve, () => {}))
  const { outcome } = await replay(code, [{ cancel: true }])
  assert.match(outcome.error.message, /the run was cancelled/)
})

test('a new timeout for a receive without one blocks the run', async () => {
  const { outcome } = await replay((ctx) => ctx.receive('go'), [{ op: 'receive:go#1' }])
  assert.equal(outcome.error.code, 'mismatch')
})

test('an unreturned restart blocks the run after an operation, unless that has failed', async () => {
  async function code(ctx) {
    await ctx.restart()
    await ctx.run('unlock', () => {}).catch(() => {})
  }
  const statusAfter = async (result) =>
    (await replay(code, [{ op: 'run:unlock#1', ...result }])).outcome.status
  assert.equal(await statusAfter({}), 'blocked')
  assert.equal(await statusAfter({ error: { code: 'error', message: 'down' } }), 'completed')
})

test('a signal after the call of ctx.restart blocks the run, or is reported if the value is a copy', async () => {
  for (const isCopy of [false, true]) {
    async function code(ctx) {
      const state = { total: 0 }
      void ctx.receive('usage').then(() => state.total++)
      try {
        return ctx.restart(isCopy ? { ...state } : state)
      } finally {
        await ctx.sleep('release', '1s')
      }
    }
    const run = await replay(code, [{ signal: 'usage' }, { op: 'sleep:release#1' }])
    assert.equal(run.outcome.status, isCopy ? 'restarting' : 'blocked')
    assert.equal(run.signalAfterRestart, 'usage')
  }
})
