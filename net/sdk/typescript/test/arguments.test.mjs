// Invalid arguments are rejected before any request is sent.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { declareWorkflow, defineQueue, defineWorkflow, Queen, RetryAfter } from 'queen-sdk'
import { Inbox, outbox } from 'queen-sdk/postgres'
import { startBroker } from 'queen-sdk/testing'
import { forkArguments } from '../dist/testing/fork.js'
import { WorkflowContext } from '../dist/workflow/context.js'
import { quiet, scriptedServer } from './support/helpers.mjs'

/** `cases` receives a client, and returns pairs of a call and its error. */
const rejectsAll = (claim, cases) =>
  test(claim, async (t) => {
    const { url, requests } = await scriptedServer(t, () => [400, { code: 'bad_request' }])
    const queen = new Queen({ url, logger: quiet, handleSignals: false })
    t.after(() => queen.close())
    for (const [call, error] of cases(queen, url))
      await assert.rejects(async () => call(), error, String(call))
    assert.deepEqual(requests, [])
  })

const message = { transactionId: 't', partitionId: 'p' }
const pool = { connect: assert.fail, query: assert.fail, on() {} }
const workflow = defineWorkflow('w', { signals: {} }, String)
const context = () => new WorkflowContext({ workflow, now: 0, request() {}, setProgress() {} })

rejectsAll('headers that JSON would drop are refused', (queen) =>
  [new Map([['a', 'b']]), new Headers({ a: 'b' })].flatMap((headers) => [
    [() => queen.queue('q').push(1, { headers }), /plain object/],
    [() => outbox(pool).push('q', 1, { headers }), /plain object/],
  ]),
)

rejectsAll('an unknown option is named in an error', (queen, url) => {
  const [queue, runs, typo] = [queen.queue('q'), queen.workflow(workflow), { typo: 1 }]
  const worker = (options) => queen.worker('q', { group: 'g', ...options }, String)
  return [
    () => new Queen({ url, retry429: typo }),
    () => new Queen({ url, tls: typo }),
    () => defineQueue('q', typo),
    () => defineWorkflow('w', typo, String),
    () => declareWorkflow('w', typo),
    () => queen.ack(message, true, typo),
    () => queen.lock('l', typo),
    () => queen.lock('l', { ttl: '1m' }).acquire(typo),
    () => queen.timer('q').list(typo),
    () => queen.kv.listAll('n', '', typo).next(),
    () => queue.consume(String, typo),
    () => queue.fetch('p', typo),
    ...['buffer', 'jobs', 'cancelJobs'].map((call) => () => queue[call](typo)),
    ...['acquire', 'renew', 'release'].map((call) => () => queen.locks[call]('l', typo)),
    ...['put', 'putIfAbsent', 'incr'].map((call) => () => queen.kv[call]('n', 'k', 1, typo)),
    ...['delete', 'check', 'getPrefix'].map((call) => () => queen.kv[call]('n', 'k', typo)),
    ...[typo, { backoff: typo }, { state: typo }].map((options) => () => worker(options)),
    ...['worker', 'retryAll', 'resumeAll'].map((call) => () => runs[call](typo)),
    ...['start', 'execute', 'schedule'].map((call) => () => runs[call]('a', 1, typo)),
    ...['signal', 'request'].map((call) => () => runs[call]('a', 's', 1, typo)),
    () => context().run('f', String, typo),
    () => context().receive('s', typo),
    () => outbox(pool, typo),
    () => outbox(pool).push('q', 1, typo),
    () => new Inbox(pool, typo),
    () => new Inbox(pool).transaction({}, String, typo),
    () => startBroker(typo),
    () => forkArguments(typo),
  ].map((call) => [call, /unknown option "typo"/])
})

rejectsAll('a push that could be misread is refused', (queen) =>
  [queen.queue('q'), queen.queue('q').buffer(), queen.transaction().queue('q')].flatMap((queue) => [
    [() => queue.push({ data: 1 }), /could be an item or a value/],
    [() => queue.push({ headers: {}, payload: 1 }), /could be an item or a value/],
    [() => queue.push([{ data: 1 }, 2]), /item 1 of push\(\) has no "data"/],
    [() => queue.push([{ payload: 1 }]), /has no "data"; rename payload to data$/],
    [() => queue.push([{ data: 1 }, 2], undefined), /item 1 of push\(\) has no "data"/],
    [() => queue.push({ data: 1 }, undefined), /could be an item or a value/],
    [() => queue.push([{ data: 1, type: 'order' }]), /unknown option "type"/],
    [() => queue.push(1, { data: 2 }), /unknown option "data"/],
    [() => queue.push(1, 2), /must be an object/],
    [() => queue.push(1, {}, {}), /at most 2 arguments/],
  ]),
)

rejectsAll("an invalid argument of the client's calls is an error", (queen, url) => [
  [() => new Queen('ftp://127.0.0.1'), /not an http or https URL/],
  [() => new Queen({ url, loadBalancingStrategy: 'random' }), /must be affinity/],
  [() => new Queen({ url, bearerToken: 'a', bearerTokenFile: 'b' }), /not both/],
  [() => new Queen({ url, timeoutMillis: 0 }), /timeoutMillis must be/],
  [() => new RetryAfter('169h'), /at most '7d'/],
  [() => queen.queue({}), /must be a name/],
  [() => queen.queue().push(1), /needs a queue name/],
  [() => queen.queue().pop(), /a pop needs a queue/],
  [() => queen.queue('q').partition(NaN), /partition must be/],
  ...['batch', 'partitions', 'concurrency', 'limit'].flatMap((option) =>
    [0, 1.5].map((value) => [() => queen.queue('q')[option](value), /an integer of at least 1/]),
  ),
  [() => new Queen({ url, bigints: false }), /convert a value with Number/],
  [() => queen.queue('q').renewLease(), /always renews.*timeout/],
  [() => queen.queue('q').consume(String, { timeout: '0s' }), /timeout/],
  [() => queen.ack(message, true, { through: 'yes' }), /true or false/],
  [() => queen.ack(message, true, {}, {}), /at most 3 arguments/],
  [() => outbox(pool).push('q', 1, {}, {}), /at most 3 arguments/],
  [() => queen.queue('q').buffer({ maxSize: 0 }), /maxSize must be/],
  [() => queen.queue('q').buffer().push(1, { delay: '1s' }), /takes no delay/],
  [() => queen.queue('q').push(1, { delay: '1s', traceId: 't' }), /no traceId/],
  [() => queen.queue('q').push(1, { delay: '1s', transactionId: 'a/b' }), /not contain/],
  [() => queen.queue('q').push(1, { delay: '1 s' }), /must be a duration/],
  [() => queen.queue('q').job(''), /must not be empty/],
  [() => queen.queue('q').partition('p').retryJobs(), /cannot select a partition/],
  [() => queen.queue('q').group('g').cancelJobs(), /cannot select a group/],
  [() => queen.ack(message, 'done'), /unknown ack status/],
  [() => queen.renew({ leaseId: null }), /needs a lease id/],
  [() => queen.timer('q').payload(1).schedule(), /needs key/],
  [() => queen.timer('q').key('k').schedule(), /needs payload/],
  [() => queen.kv.put('n', 'k', 1, { ttl: '1s', forever: true }), /exactly one/],
  [() => queen.kv.put('n', 'k', 1, { until: 0 }), /lifetime/],
  [() => queen.lock('l', { ttl: '1s', ttlSeconds: 1 }), /exactly one/],
  [() => queen.lock('l', { ttl: '1s', renewEvery: '1s' }), /shorter than ttl/],
  [() => queen.semaphore('l', 0, { ttl: '1s' }), /limit must be/],
])

rejectsAll('an invalid option of a worker is an error', (queen) =>
  [
    [{ group: '' }, /group must be a name/],
    [{ group: undefined }, /needs a group/],
    [{ from: 'now' }, /from must be/],
    [{ retry: 'never' }, /retry must be/],
    [{ onDeadLetter: 1 }, /must be a function/],
    [{ *onDeadLetter() {} }, /generator/],
    [{ onceField: '' }, /onceField must be/],
    [{ concurrency: 0 }, /concurrency must be/],
    [{ lease: '0s' }, /lease in seconds/],
    [{ timeout: '0s' }, /timeout in milliseconds/],
    [{ grace: '25d' }, /at most '24d'/],
    [{ backoff: { max: '8d' } }, /at most '7d'/],
    [{ backoff: 'queue' }, /omit backoff/],
    [{ state: { ns: 'A', forever: true } }, /state.ns must be/],
    [{ state: { ns: 'a' } }, /exactly one/],
    [{ state: { ns: 'a', forever: true, migrate: 1 } }, /must be a function/],
  ].map(([options, error]) => [() => queen.worker('q', { group: 'g', ...options }, String), error]),
)

rejectsAll('an invalid argument of a workflow is an error', (queen) => {
  const define = (options) => defineWorkflow('w', options, String)
  const runs = queen.workflow(workflow)
  return [
    [() => defineWorkflow('a'.repeat(49), {}, String), /workflow name/],
    [() => defineWorkflow('w', {}), /and a function/],
    [() => define({ version: 1, oldestVersion: 2 }), /version must be/],
    [() => define({ retention: '0s' }), /retention/],
    [() => define({ signals: { 'a|b': {} } }), /signal name/],
    [() => define({ signals: { 'queen:in-order': {} } }), /reserved/],
    [() => queen.workflow({}), /result of defineWorkflow/],
    [() => queen.workflow(declareWorkflow('w')).check(), /only declared/],
    [() => runs.worker({ functions: -1 }), /functions must be/],
    [() => runs.start('é'.repeat(101)), /run id/],
    [() => runs.start('a', 1, { at: new Date(NaN) }), /valid Date/],
    [() => runs.start('a', 'x'.repeat(1e6), { at: new Date(0) }), /limit is 1000000/],
    [() => runs.signal('a', 's'), /unknown signal/],
    [() => runs.request('a', 's', 1, { key: '' }), /key must be/],
    [() => runs.schedule('s', 1, { every: '1h', timeZone: 'UTC' }), /either every/],
    [() => runs.schedule('', 1, { every: '1h' }), /name of a schedule/],
    [() => runs.retryAll({ limit: 1001 }), /at most 1000/],
    [() => context().run('f'), /and a function/],
    [() => context().run('f', String, { attempts: 0 }), /attempts must be/],
    [() => context().map('f', [], String, { concurrency: 129 }), /at most 128/],
    [() => context().call('c', 'w'), /result of defineWorkflow/],
    [() => context().receive('s'), /unknown signal/],
    [() => context().patched(''), /name of a patch/],
    [() => context().setProgress('x'.repeat(4095)), /limit is 4096/],
  ]
})

rejectsAll('an invalid argument of an inbox or outbox is an error', () => [
  [() => outbox({}), /needs a client/],
  [() => outbox(pool, { schema: 'a'.repeat(64) }), /1 to 63 bytes/],
  [() => new Inbox({ ...pool, connectionParameters: {} }), /connection pool/],
  ...['keep', 'idleTimeout', 'connectTimeout'].map((option) => [
    () => new Inbox(pool, { [option]: '0s' }),
    new RegExp(`${option} must be greater`),
  ]),
  [() => new Inbox(pool).transaction({}, String, { isolation: 'none' }), /isolation must be/],
])

test('every option of a fork becomes an argument of the broker', () => {
  const fork = { archive: 'a', beforeEntry: 0, until: new Date(0), cluster: 'c' }
  assert.equal(
    forkArguments(fork).join(' '),
    '--fork a --before-entry=0 --until=1970-01-01T00:00:00.000Z --cluster=c',
  )
  assert.throws(() => forkArguments({}), /fork.archive/)
})
