import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Queen } from 'queen-sdk'
import { startBroker } from 'queen-sdk/testing'
import { persistent, retryDelay } from '../dist/http/retry.js'
import {
  eventually,
  gate,
  healthAt,
  quiet,
  range,
  scriptedServer,
  temporaryDirectory,
} from './support/helpers.mjs'

function client(t, options) {
  const queen = new Queen({ handleSignals: false, retryDelayMillis: 1, ...options })
  t.after(() => queen.close())
  return queen
}

test('a missing URL and an unknown option are errors', () => {
  assert.throws(() => new Queen(), /URL/)
  assert.throws(() => new Queen({ url: 'http://127.0.0.1', timeout: 1 }), /"timeout"/)
})

test('a write fails over with the same bytes and key, and the failed node is then avoided', async (t) => {
  const down = await scriptedServer(t, () => [503, { code: 'no_leader' }])
  const up = await scriptedServer(t, () => [200, { results: [{ applied: true }] }])
  const queen = client(t, {
    urls: [down.url, up.url],
    loadBalancingStrategy: 'round-robin',
    healthRetryAfterMillis: 600_000,
  })
  for (const n of range(3)) await queen.kv.put('ns', 'k', n, { forever: true })
  const identity = ({ body, headers }) => [body, headers['idempotency-key']]
  assert.deepEqual(down.requests.map(identity), [identity(up.requests[0])])
  assert.equal(new Set(up.requests.map(({ headers }) => headers['idempotency-key'])).size, 3)
})

test('5xx and 429 have separate budgets, and the error carries the details', async (t) => {
  const server = await scriptedServer(t, ({ url }) => [
    url === '/metrics' ? 429 : 503,
    { code: 'busy' },
    { 'retry-after': '0' },
  ])
  const queen = client(t, { url: server.url, retry429: { maxAttempts: 5, baseMs: 1 } })
  await assert.rejects(queen.admin.getStatus(), { status: 503, code: 'busy', retryAfterSeconds: 0 })
  assert.equal(server.requests.length, 3)
  await assert.rejects(queen.admin.metrics(), { status: 429 })
  assert.equal(server.requests.length, 8)
})

test('a refused repeat of an administrative write leaves its outcome unknown', async (t) => {
  for (const status of [403, 507]) {
    const failures = [[503, { code: 'no_leader' }]]
    const server = await scriptedServer(t, () => failures.pop() ?? [status, { code: 'refused' }])
    const { admin } = client(t, { url: server.url })
    await assert.rejects(admin.pauseConsumerGroup('g', 'q'), { code: 'OUTCOME_UNKNOWN' })
    await assert.rejects(admin.pauseConsumerGroup('g', 'q'), { status })
  }
})

test('close ends the wait between attempts', async (t) => {
  const server = await scriptedServer(t, () => [
    429,
    { code: 'queue_full' },
    { 'retry-after': '3600' },
  ])
  const queen = client(t, { url: server.url })
  const refused = assert.rejects(queen.transaction().queue('full').push(1).commit(), {
    code: 'CLIENT_CLOSED',
  })
  await eventually(() => server.requests.length === 1)
  await queen.close()
  await refused
})

test('a 401 refreshes the token once, and warnings are logged once', async (t) => {
  const server = await scriptedServer(t, ({ headers }) =>
    headers.authorization === 'Bearer new'
      ? [200, { warnings: ['a warning'] }]
      : [401, { code: 'invalid_token' }],
  )
  const lines = []
  const logger = { warn: (_, message) => lines.push(message) }
  const bearerToken = ({ refresh }) => (refresh ? 'new' : 'old')
  const queen = client(t, {
    url: server.url,
    bearerToken,
    logger,
    structuredLogs: true,
    hostHeader: 'queen.test',
    headers: { 'x-a': 'b' },
  })
  await queen.admin.metrics()
  await queen.admin.metrics()
  assert.deepEqual(lines, ['a warning'])
  assert.deepEqual(
    [server.requests[0].headers.host, server.requests[0].headers['x-a']],
    ['queen.test', 'b'],
  )
  await assert.rejects(client(t, { url: server.url, bearerToken: () => 'old' }).admin.metrics(), {
    status: 401,
  })
})

test("a success that is not the broker's is an outage", async (t) => {
  const responses = [[200, { status: 'maintenance' }], [204], [201, [{ status: 'queued' }]]]
  const server = await scriptedServer(t, (_, count) => responses[count - 1])
  const [{ status }] = await client(t, { url: server.url }).queue('q').push(1)
  const keys = new Set(server.requests.map(({ headers }) => headers['idempotency-key']))
  assert.deepEqual([status, server.requests.length, keys.size], ['queued', 3, 1])
})

test('a token file is read again after a 401', async (t) => {
  let valid = 'first'
  const server = await scriptedServer(t, ({ headers }) =>
    headers.authorization === `Bearer ${valid}` ? [200, {}] : [401, { code: 'invalid_token' }],
  )
  const bearerTokenFile = join(temporaryDirectory(), 'token')
  const queen = client(t, { url: server.url, bearerTokenFile })
  for (valid of ['first', 'second']) {
    writeFileSync(bearerTokenFile, `${valid}\n`)
    await queen.admin.metrics()
  }
  assert.deepEqual(
    server.requests.map(({ headers }) => headers.authorization),
    ['Bearer first', 'Bearer first', 'Bearer second'],
  )
})

test('a token function that hangs defeats neither the timeout nor a stop', async (t) => {
  const { url } = await scriptedServer(t, () => [200, {}])
  const called = gate()
  const hang = () => new Promise(() => {})
  await assert.rejects(client(t, { url, bearerToken: hang, timeoutMillis: 10 }).admin.health(), {
    code: 'TOKEN_UNAVAILABLE',
  })
  const bearerToken = () => (called.open(), hang())
  const worker = client(t, { url, bearerToken, timeoutMillis: 3_600_000 }).worker(
    'q',
    { group: 'g' },
    () => {},
  )
  const running = worker.run()
  await called
  await worker.stop()
  assert.equal(await running, undefined)
})

test('settle waits for a pop that has taken its tokens but not committed its lease', async (t) => {
  let flowReads = 0
  const server = await scriptedServer(t, ({ url }) => {
    if (url.includes('explain'))
      return [200, { partitions: [{ partition: 'p', state: 'rate limit' }] }]
    if (url.endsWith('/flow')) return [200, { leased: ++flowReads < 3 ? 5 : 0 }]
    return url.includes('wait=true')
      ? [503, { code: 'no_leader' }]
      : [200, { options: {}, messages: [] }]
  })
  const { port } = new URL(server.url)
  const program = script(`echo PORT=${port}; exec sleep 600`)
  const broker = await startBroker({ program, settleTimeout: '60s', client: { logger: quiet } })
  void broker.queen.worker('limited', { group: 'g' }, () => {}).run()
  await broker.settle().finally(() => broker.stop())
  assert.equal(flowReads, 3)
})

test('settle names the partition that is still busy, also in a client of localhost', async (t) => {
  const broker = await startBroker({ settleTimeout: '100ms', client: { logger: quiet } })
  t.after(() => broker.stop())
  const [started, release] = [gate(), gate()]
  await broker.queen.queue('stuck').partition('p').push(1)
  const url = broker.url.replace('127.0.0.1', 'localhost')
  const queen = new Queen({ url, logger: quiet, handleSignals: false })
  void queen.worker('stuck', { group: 'g' }, () => (started.open(), release)).run()
  await started
  await assert.rejects(broker.settle(), /group "g" on "stuck": partition "p"/)
  release.open()
  await queen.close()
})

/** A program for `startBroker` that runs shell commands. */
function script(commands) {
  const program = join(temporaryDirectory(), 'queend')
  writeFileSync(program, `#!/bin/sh\n${commands}\n`, { mode: 0o755 })
  return program
}

test('a test broker has the port that its own process reports, or fails to start', async (t) => {
  const { port } = new URL((await scriptedServer(t, () => [200, {}])).url)
  const broker = await startBroker({ program: script(`echo PORT=${port}; exec sleep 600`) })
  await broker.stop()
  assert.equal(broker.url, `http://127.0.0.1:${port}`)
  await assert.rejects(
    startBroker({ program: script('echo address in use >&2; exit 1') }),
    /could not start.*\naddress in use/,
  )
})

test('stop reports a broker that crashed, with its log', async () => {
  const program = script(`echo $$ >"$0.pid"; exec "${process.env.QUEEND ?? 'queend'}"`)
  const broker = await startBroker({ program })
  const pid = Number(readFileSync(`${program}.pid`, 'utf8'))
  process.kill(pid, 'SIGKILL')
  await eventually(() => !existsSync(`/proc/${pid}`))
  await assert.rejects(broker.stop(), /exited with SIGKILL\n.*listens on/s)
})

/** Two nodes. Each tenant's token is the id of its leader. `nodeOfPush` says where a push went. */
async function twoTenants(t, options) {
  const start = (id) =>
    scriptedServer(t, ({ headers }) => [
      200,
      [{ node: id }],
      { 'queen-node': id, 'queen-leader': headers.authorization.at(-1) },
    ])
  const urls = [(await start(1)).url, (await start(2)).url]
  let token
  const queen = client(t, { urls, bearerToken: () => token, ...options })
  return async function nodeOfPush(tenant) {
    token = String(tenant)
    return (await queen.queue('q').push(1))[0].node
  }
}

test("each tenant's requests go to the leader of its own Raft group", async (t) => {
  const nodeOfPush = await twoTenants(t)
  for (const tenant of [1, 2]) await eventually(async () => (await nodeOfPush(tenant)) === tenant)
  for (const tenant of [1, 2, 1, 2]) assert.equal(await nodeOfPush(tenant), tenant)
})

for (const options of [{ loadBalancingStrategy: 'affinity' }, { enableFailover: false }]) {
  test(`${Object.keys(options)} turns leader routing off`, async (t) => {
    const nodeOfPush = await twoTenants(t, options)
    const home = await nodeOfPush(1)
    for (const n of range(20)) assert.equal(await nodeOfPush(1 + (n % 2)), home)
  })
}

test('a second argument of the constructor is an error', () => {
  assert.throws(() => new Queen('http://127.0.0.1:1', { tls: {} }), /pass \{ url, ...options \}/)
})

test('a node that misses one probe keeps its requests', async (t) => {
  let probes = 0
  const secondProbe = gate()
  const suspect = await scriptedServer(
    t,
    async ({ url }, count) => {
      if (count === 1) return [200, healthAt(11)]
      if (url === '/health' && ++probes === 2) secondProbe.open()
      await secondProbe
      return [200, { status: 'healthy', value: 'suspect' }]
    },
    { scriptsHealth: true },
  )
  const other = await scriptedServer(t, () => [200, { status: 'healthy', value: 'other' }])
  const queen = client(t, { urls: [suspect.url, other.url], loadBalancingStrategy: 'round-robin' })
  // Only the first probe may time out, however busy the machine is.
  const { setTimeout } = globalThis
  t.mock.method(globalThis, 'setTimeout', (callback, millis, ...rest) =>
    setTimeout(callback, probes > 0 ? Math.max(millis, 60_000) : millis, ...rest).unref(),
  )
  assert.equal((await queen.kv.get('ns', 'k')).value, 'suspect')
})

test('a retry waits for the longer of Retry-After and the backoff', () => {
  for (const budget of ['capacity', 'election']) {
    for (const [retryAfterSeconds, count, nodes, random, millis] of [
      [undefined, 1, 1, 0, 100],
      [undefined, 1, 3, 0, 0],
      [3, 1, 1, 0, 3000],
      [3, 1, 3, 0, 3000],
      [3, 1, 1, 0.5, 3300],
      [1, 10, 1, 0, 2000],
    ]) {
      const delay = retryDelay(persistent, { budget, count, retryAfterSeconds }, nodes, random)
      assert.equal(Math.round(delay), millis)
    }
  }
})
