// The check of the cluster's format level. tests/conformance has the rules that all SDKs share.
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { test } from 'node:test'
import { Queen } from 'queen-sdk'
import { eventually, gate, healthAt, range, scriptedServer } from './support/helpers.mjs'

const tooOld = {
  code: 'cluster_version',
  message:
    'the cluster is at format level 10, but this SDK needs level 11: upgrade every node to 0.12.0, then run `queenctl cluster format 11`',
}

/** A client of a server on which `health(request, count)` responds to `/health`. */
async function connect(t, health, options) {
  const { url, requests } = await scriptedServer(
    t,
    (request, count) =>
      request.url === '/health' ? health(request, count) : [200, { messages: [], results: [{}] }],
    { scriptsHealth: true },
  )
  const lines = []
  const logger = { warn: (line) => lines.push(line), error: assert.fail }
  const queen = new Queen({ url, logger, handleSignals: false, retryDelayMillis: 1, ...options })
  t.after(() => queen.close())
  const routes = () => requests.map(({ url }) => url.replace('/api/v1', '').split(/[/?]/)[1])
  return { queen, requests, routes, lines }
}

const put = (queen) => queen.kv.put('ns', 'k', 1, { forever: true })

test('concurrent calls share one read of the level, and every request states it', async (t) => {
  const { queen, requests, routes } = await connect(t, () => [200, healthAt(11)])
  await Promise.all(range(3).map(() => put(queen)))
  await put(queen)
  assert.deepEqual(routes(), ['health', 'kv', 'kv', 'kv', 'kv'])
  assert.ok(requests.every(({ headers }) => headers['queen-level'] === '11'))
})

test('below level 11 only health() works, and a refusal is not remembered', async (t) => {
  let level = 10
  const { queen, routes } = await connect(t, () => [200, healthAt(level)])
  await Promise.all(range(2).map(() => assert.rejects(put(queen), tooOld)))
  assert.equal((await queen.admin.health()).raft.clusterVersion, 10)
  level = 11
  await put(queen)
  assert.deepEqual(routes(), ['health', 'health', 'health', 'kv'])
})

test('a response without a sufficient level is an outage that leaves no write in doubt', async (t) => {
  for (const response of [[503, healthAt(1)], [502, 'proxy'], [200, { status: 'ok' }], [204]]) {
    const { queen, requests, routes } = await connect(t, (_, count) =>
      count <= 4 ? response : [503, healthAt(11)],
    )
    await assert.rejects(queen.deleteConsumerGroup('g'), {
      status: response[0],
      message: /\/health reports no format level/,
    })
    await queen.deleteConsumerGroup('g')
    assert.deepEqual(routes(), [...Array(5).fill('health'), 'consumer-groups'])
    assert.match(requests.at(-1).headers['queen-attempt'], /^1;/)
  }
})

test('a rejection of /health is an outage, and not the result of the call', async (t) => {
  for (const status of [400, 404, 413]) {
    const { queen, routes } = await connect(t, () => [status, { code: 'not_found' }])
    await assert.rejects(put(queen), { code: 'NETWORK', message: /reports no format level/ })
    assert.deepEqual(new Set(routes()), new Set(['health']))
  }
})

test('a cancelled call ends at once, and the calls that shared its read continue', async (t) => {
  const release = gate()
  const { queen, routes } = await connect(t, () => release.then(() => [200, healthAt(11)]))
  const stops = range(2).map(() => new AbortController())
  const [reader, sharer] = stops.map(({ signal }) => queen.admin.watchKeys({}, { signal }))
  const written = put(queen)
  await eventually(() => routes().length === 1)
  stops[1].abort()
  await assert.rejects(sharer, { name: 'AbortError' })
  stops[0].abort()
  await assert.rejects(reader, { name: 'AbortError' })
  release.open()
  await written
  assert.deepEqual(routes(), ['health', 'health', 'kv'])
})

test("one tenant's invalid token does not fail another tenant's call", async (t) => {
  const tokens = new AsyncLocalStorage()
  const { queen, requests } = await connect(
    t,
    ({ headers }) =>
      headers.authorization === 'Bearer valid'
        ? [200, healthAt(11)]
        : [401, { code: 'invalid_token' }],
    { bearerToken: () => tokens.getStore() },
  )
  const calls = ['invalid', 'valid'].map((token) => tokens.run(token, put, queen))
  assert.equal((await Promise.allSettled(calls))[1].status, 'fulfilled')
  assert.equal(requests[0].headers.authorization, 'Bearer invalid')
})

test('a worker logs the level once, even if its outage began with another error', async (t) => {
  const { queen, routes, lines } = await connect(t, (_, count) => [
    count === 1 ? 503 : 200,
    healthAt(10),
  ])
  const worker = queen.worker('q', { group: 'g' }, assert.fail)
  const running = worker.run()
  await eventually(() => routes().length >= 4)
  await worker.stop()
  await running
  assert.deepEqual(new Set(routes()), new Set(['health']))
  assert.deepEqual(lines.slice(1), [`queen: ${tooOld.message}`])
})

test('a consumer that stops while it waits for the level has no pop to recover', async (t) => {
  const { queen, routes, lines } = await connect(t, () => [200, healthAt(10)])
  const stop = new AbortController()
  const running = queen.queue('q').consume(assert.fail, { signal: stop.signal }).then()
  await eventually(() => routes().length >= 2)
  stop.abort()
  await running
  assert.deepEqual(lines, [`queen: ${tooOld.message}`])
})
