import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { Attempts } from '../dist/http/attempts.js'
import { Queen } from '../dist/index.mjs'
import { healthAt } from './support/helpers.mjs'

async function connect(t, handle) {
  const server = createServer((request, response) =>
    request.url === '/health'
      ? response.end(JSON.stringify(healthAt(11)))
      : handle(request, response),
  ).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${server.address().port}`
  const queen = new Queen({ url, retryDelayMillis: 1, timeoutMillis: 3_600_000 })
  t.after(async () => {
    await queen.close()
    server.close()
  })
  return { server, queen }
}

test('a refused connection does not hide an earlier attempt', async (t) => {
  const { server, queen } = await connect(t, (request) => {
    server.close()
    request.socket.destroy()
  })
  for (const code of ['OUTCOME_UNKNOWN', 'ECONNREFUSED'])
    await assert.rejects(async () => queen.queue('q').push({ n: 1 }), { code })
})

test('a lock repeats a renewal that gets no response', { timeout: 120_000 }, async (t) => {
  const keys = []
  const { queen } = await connect(t, (request, response) => {
    if (keys.push(request.headers['idempotency-key']) === 2) return
    response.end(
      JSON.stringify({ results: [{ acquired: true, renewed: true, token: 1, slot: 0 }] }),
    )
  })
  const lock = queen.lock('l', { ttl: '5s', autoRenew: false })
  await lock.acquire()
  await lock.renew()
  assert.equal(keys[2], keys[1])
})

test('a write is not repeated after a suspension has outlasted its stored response', (t) => {
  const attempts = new Attempts(540_000)
  attempts.begin()
  const later = Date.now() + 540_000
  t.mock.method(Date, 'now', () => later)
  attempts.abandon()
  assert.throws(() => attempts.begin(), { code: 'OUTCOME_UNKNOWN' })
})
