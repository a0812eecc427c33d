// The decisions of the PostgreSQL inbox that need no database.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { deadLetterSteps } from '../dist/handler-scope.js'
import { watchCommit } from '../dist/postgres/commit-watch.js'
import { withScopedClient, withTransaction } from '../dist/postgres/connection.js'
import { hasSqlState, outageDelayMillis } from '../dist/postgres/failures.js'
import { judge, undoneKeys } from '../dist/postgres/inbox-claim.js'
import { callWithoutStaging, claimOf } from '../dist/postgres/inbox-step.js'
import { InboxTable } from '../dist/postgres/inbox-table.js'
import { InboxUpkeep } from '../dist/postgres/inbox-upkeep.js'
import { Inbox } from '../dist/postgres/inbox.js'
import { Schema } from '../dist/postgres/schema.js'
import { TransactionInbox } from '../dist/postgres/transaction-inbox.js'

const claim = {
  message: 'message',
  work: 'work',
  place: 'place',
  placeMark: 'placeMark',
  stepMark: 'stepMark',
  sets: [['step', 'set']],
}
const storedKeys = (names) => new Map(names.split(' ').map((name) => [name, 'null']))
const sqlError = (code) => Object.assign(new Error('failed'), { code })

test('the stored keys decide whether a message is new, a repeat or a conflict', () => {
  const returned = { hasReturned: true }
  for (const [stored, members, verdict] of [
    ['', {}, 'new'],
    ['message work', returned, 'redelivery'],
    ['work', {}, 'repeat'],
    ['work', returned, 'conflict'],
    ['work', { ...returned, isUndo: true }, 'repeat'],
    ['stepMark', {}, 'conflict'],
    ['stepMark', { hasConsent: true }, 'override'],
    ['step', {}, 'conflict'],
    ['step set', {}, 'new'],
    ['place', {}, 'unverified'],
    ['place', returned, 'conflict'],
    ['place placeMark', {}, 'conflict'],
    ['place placeMark step set', {}, 'new'],
  ])
    assert.equal(judge({ ...claim, ...members }, storedKeys(stored)), verdict, stored)
  const undone = (stored, hasOverridden) =>
    undoneKeys(claim, storedKeys(stored), hasOverridden).join(' ')
  assert.deepEqual(
    [undone('', false), undone('work', true), undone('work', false)],
    ['', 'message work', 'message work place placeMark stepMark'],
  )
})

test("a function's stored input decides whether it may be skipped", () => {
  for (const [key, storedInput, hasDistinctNames, verdict] of [
    ['message', '"x x h"', false, 'redelivery'],
    ['message', '"x x h"', true, 'unverified'],
    ['message', '"x s x"', false, 'unverified'],
    ['message', '"x s x"', true, 'conflict'],
    ['message', '"i x x"', false, 'conflict'],
    ['message', '"i x x"', true, 'unverified'],
    ['place', '"x x h"', false, 'conflict'],
    ['other', '"x x x"', false, 'new'],
  ]) {
    const input = {
      key: 'input',
      inputDigest: 'i',
      signalsDigest: 's',
      history: 'h',
      hasDistinctNames,
    }
    assert.equal(
      judge({ ...claim, input }, storedKeys(key).set('input', storedInput)),
      verdict,
      storedInput,
    )
  }
})

test('a claim is named after its step, hook, name and key', () => {
  const [step, hook] = [{ key: 'k', consumer: 'g/1' }, { key: 'k' }]
  deadLetterSteps.add(hook)
  const [name, key] = ['n'.repeat(200), 'k'.repeat(255)]
  for (const [owner, options, expected] of [
    [step, { name }, `k/${name}`],
    [step, { key }, `g%2F1=${key}/`],
    [step, { key: 'a/b' }, 'g%2F1=a%2Fb/'],
    [hook, {}, 'k:dead-letter/'],
    [hook, { undo: true }, 'k/'],
  ])
    assert.equal(claimOf(owner, options).message, expected)
  for (const options of [{ name: `${name}n` }, { key: `${key}k` }, { key: '' }])
    assert.throws(() => claimOf(step, options), RangeError)
  assert.throws(() => claimOf(step, { undo: true }), /onDeadLetter/)
})

test('a replay has the age of its first push, and consent only from its own group', (t) => {
  t.mock.method(Date, 'now', () => 100)
  const replayOf = { messageId: '00000000-0010-7000', inboxConflict: true, consumerGroup: 'g' }
  const delivered = { createdAt: new Date(100).toISOString(), replayOf }
  for (const [consumer, keepMillis, ...expected] of [
    ['g', 83, true, true, true],
    ['h', 84, true, false, false],
  ]) {
    const { isReplay, hasConsent, isOld } = claimOf(
      { key: 'k', consumer, delivered },
      {},
      keepMillis,
    )
    assert.deepEqual([isReplay, hasConsent, isOld], expected)
  }
  // A delayed message enters its queue later than its id says.
  replayOf.createdAt = new Date(90).toISOString()
  const isOld = (keepMillis) => claimOf({ key: 'k', delivered }, {}, keepMillis).isOld
  assert.deepEqual([9, 10].map(isOld), [true, false])
})

test('the function of a transaction cannot change the state or query after its end', async () => {
  const step = { state: [] }
  await assert.rejects(
    callWithoutStaging(step, () => step.state.push(1)),
    { code: 'STAGED_IN_INBOX' },
  )
  await assert.rejects(
    callWithoutStaging(step, () => new Map()),
    /must return JSON/,
  )
  const { query } = await withScopedClient({ query: assert.fail }, (sql) => sql)
  await assert.rejects(query('SELECT 1'), { code: 'INBOX_LATE_STATEMENT' })
})

/** A pool with one connection, on which the statement `failing` fails. */
function poolOf(failing) {
  const calls = []
  const client = Object.assign(new EventEmitter(), {
    release: (destroy) => calls.push(destroy ? 'destroy' : 'reuse'),
    async query(text) {
      calls.push(text)
      if (text === failing) throw sqlError('08006')
      return { rows: [{ version: '1' }] }
    },
  })
  return { calls, client, connect: async () => client, on() {} }
}

test('a failed transaction is an outage only if its connection or disk has failed', async () => {
  for (const [failing, thrown, code, calls] of [
    ['', '23505', '23505', 'BEGIN ROLLBACK reuse'],
    ['', '53100', 'DATABASE_UNAVAILABLE', 'BEGIN ROLLBACK reuse'],
    ['ROLLBACK', '23505', 'DATABASE_UNAVAILABLE', 'BEGIN ROLLBACK destroy'],
    ['BEGIN', '', 'DATABASE_UNAVAILABLE', 'BEGIN destroy'],
  ]) {
    const pool = poolOf(failing)
    await assert.rejects(
      withTransaction(pool, { begin: 'BEGIN', connectTimeoutMillis: 600_000 }, () =>
        Promise.reject(sqlError(thrown)),
      ),
      { code },
    )
    assert.equal(pool.calls.join(' '), calls)
  }
})

test('a serialization failure or deadlock reruns a transaction five times', async (t) => {
  t.mock.method(Math, 'random', () => 0)
  for (const [code, runs] of [
    ['40001', 6],
    ['40P01', 6],
    ['23505', 1],
  ]) {
    const pool = poolOf()
    const { query } = pool.client
    pool.client.query = (text, values) => (values ? Promise.reject(sqlError(code)) : query(text))
    await assert.rejects(
      new Inbox(pool).transaction({ key: 'k' }, assert.fail, { isolation: 'serializable' }),
      { code },
    )
    assert.equal(
      pool.calls.filter((text) => text === 'BEGIN ISOLATION LEVEL serializable').length,
      runs,
    )
  }
})

test("a commit is recognized from the driver's events until the transaction ends", () => {
  for (const [events, expected] of [
    ['T COMMIT UPDATE', true],
    ['ROLLBACK I COMMIT', false],
    ['ROLLBACK T COMMIT', undefined],
    ['UPDATE', false],
  ]) {
    const connection = new EventEmitter()
    const hasCommitted = watchCommit({ connection, connectionParameters: {} })
    for (const text of events.split(' '))
      connection.emit(text.length > 1 ? 'commandComplete' : 'readyForQuery', { text, status: text })
    assert.equal(hasCommitted(), expected, events)
  }
  assert.equal(watchCommit({ connection: new EventEmitter() }), undefined)
})

test('an SQL state is found behind eight wrappers, and in the errors of Prisma', () => {
  const wrap = (depth) => (depth ? { cause: wrap(depth - 1) } : sqlError('55P03'))
  const prisma = { code: 'P2010', meta: { driverAdapterError: { originalCode: '57014' } } }
  assert.deepEqual(
    [wrap(8), wrap(9), prisma].map((error) => hasSqlState(error, 'timeout')),
    [true, false, true],
  )
})

test('a schema has a name of at most 63 bytes and a row in meta', async () => {
  for (const name of ['', 'a\0', 'é'.repeat(32)]) assert.throws(() => new Schema(name), RangeError)
  await assert.rejects(new Schema('s'.repeat(63)).selectVerified({ query: () => ({ rows: [] }) }), {
    code: 'DATABASE_SCHEMA_MISSING',
  })
})

function createUpkeep(t) {
  const [clock, warnings] = [{ now: 0 }, []]
  t.mock.method(performance, 'now', () => clock.now)
  t.mock.method(Math, 'random', () => 0)
  return { clock, warnings, upkeep: new InboxUpkeep({ warn: (text) => warnings.push(text) }) }
}

test('the retry delay grows with an outage, which is logged once', async (t) => {
  const { clock, warnings, upkeep } = createUpkeep(t)
  for (const [retry, end] of [
    ['retryLater', 'afterSuccess'],
    ['retryCheckLater', 'afterCheck'],
  ]) {
    const delayAfter = (millis) => ((clock.now += millis), upkeep[retry](sqlError()).delayMillis)
    assert.deepEqual([0, 5000, 60_000].map(delayAfter), [1000, 5000, 30_000])
    await upkeep[end](() => 0)
    assert.deepEqual([delayAfter(0), warnings.splice(0).length], [1000, 2])
  }
  assert.equal(outageDelayMillis(10_000, 1), 8000)
})

test('pruning and rare warnings happen once a minute, but a full prune repeats', async (t) => {
  const { clock, warnings, upkeep } = createUpkeep(t)
  const pruned = []
  for (clock.now of [0, 1, 59_999, 60_000, 60_001]) {
    await upkeep.afterSuccess((limit) => (pruned.push(clock.now) === 1 ? limit : limit - 1))
    upkeep.warnRarely('event')
  }
  assert.deepEqual([pruned, warnings.length], [[0, 1, 60_001], 2])
})

test('a verdict is logged unless it is routine, and repeats are counted', (t) => {
  const { warnings, upkeep } = createUpkeep(t)
  for (const [members, verdict, expected] of [
    [{ hasJobName: true }, 'new', /^$/],
    [{ isOld: true }, 'redelivery', /^$/],
    [{ isReplay: true }, 'redelivery', /replayed dead letter/],
    [{ hasJobName: true }, 'redelivery', /delayed push/],
    [{ isOld: true }, 'new', /older than keep.*twice$/],
    [{ isOld: true, isReplay: true }, 'new', /older than keep.*key m/],
    [{}, 'repeat', /generated id.*1 repeats/],
    [{}, 'unverified', /2 repeats/],
    [{}, 'override', /other content.*2 repeats/],
    [{}, 'unapplied', /undid nothing/],
    [{}, 'shared', /another message/],
  ]) {
    upkeep.report({ message: 'm', ...members }, verdict)
    assert.match(warnings.splice(0).join(), expected)
  }
})

/** A client in an open transaction, which finds `claimed` for the message's key. */
const clientWith = (claimed) => ({
  query: async () => ({ rows: [{ version: '1', xid: '7', list: `=${JSON.stringify(claimed)}` }] }),
})

test('a result may have 64 KiB, and a claim needs an intact transaction', async () => {
  const once = (claimed, bytes) =>
    new InboxTable('s').once(clientWith(claimed), '7', { message: 'm', sets: [] }, () =>
      'x'.repeat(bytes),
    )
  assert.equal((await once([['m', true]], 65_536)).verdict, 'new')
  assert.deepEqual(await once([['m', false, '5']], 1), { json: '5', verdict: 'redelivery' })
  await assert.rejects(once([['m', true]], 65_537), { code: 'INBOX_RESULT_TOO_LARGE' })
  await assert.rejects(once([['m', false, null]]), { code: 'INBOX_ENDED_EARLY' })
  await assert.rejects(once([]), { code: 'INBOX_NO_TRANSACTION' })
})

test('a step that used once() ends only after its transaction has committed', async () => {
  for (const [query, expected] of [
    [async () => ({ rows: [{}] }), []],
    [async () => ({ rows: [] }), ['INBOX_NOT_COMMITTED']],
    [() => Promise.reject(sqlError()), ['warning', 'RETRY_AFTER']],
    [undefined, ['warning']],
  ]) {
    const [seen, checks] = [[], []]
    const inbox = new TransactionInbox({
      pool: query && { query },
      logger: { warn: () => seen.push('warning') },
    })
    const step = {
      key: 'k',
      signal: new AbortController().signal,
      checkAtEnd: (_, check) => checks.push(check),
    }
    const once = () => inbox.once(step, clientWith([['k/', true]]), () => 5)
    assert.equal(await once(), 5)
    await assert.rejects(once(), { code: 'INBOX_NAME_REUSED' })
    await checks[0]().catch(({ code }) => seen.push(code))
    assert.deepEqual(seen, expected)
  }
})

test('a pooled client that loses its connection in once() causes a warning, not a crash', async () => {
  for (const hasAdapter of [false, true]) {
    const warnings = []
    const { query } = clientWith([['k/', true]])
    const client = Object.assign(new EventEmitter(), { query })
    const pool = hasAdapter ? Object.assign(new EventEmitter(), { query }) : undefined
    const inbox = new TransactionInbox({ pool, logger: { warn: (text) => warnings.push(text) } })
    for (let checkouts = 0; checkouts < 2; checkouts++) pool?.emit('acquire', client)
    client.release = () => {} // `pg` adds it after the event.
    const step = { key: 'k', signal: new AbortController().signal }
    const lost = new Error('not queryable')
    const once = inbox.once(step, hasAdapter ? { query } : client, () => {
      client.emit('error', sqlError('25P03'))
      client.emit('error', new Error('Connection terminated unexpectedly'))
      throw lost
    })
    await assert.rejects(once, lost)
    assert.equal(warnings.length, 1)
  }
})

test('a live lease is not confirmed for a handler that has ended', async () => {
  const { signal } = new AbortController()
  const holdsLease = async () => true
  const step = { key: 'k', delivered: { id: 'm' }, hasHook: true, signal, holdsLease }
  const { confirmLease } = claimOf(step, { key: 'order' }, 0)
  await confirmLease()
  step.hasEnded = true
  await assert.rejects(confirmLease(), /the step has ended/)
})
