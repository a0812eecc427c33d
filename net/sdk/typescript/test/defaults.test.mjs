// A default is part of the API. These are the released ones; add to them, but change none.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Queen } from 'queen-sdk'
import { toBufferSettings } from '../dist/client/buffer.js'
import { toTransportSettings } from '../dist/client/options.js'
import { toSettings } from '../dist/worker/options.js'
import { defaultPolicy } from '../dist/workflow/context.js'
import { scriptedServer } from './support/helpers.mjs'

const assertIncludes = (actual, released) => assert.deepEqual(actual, { ...actual, ...released })

test('a client keeps its defaults', () =>
  assertIncludes(toTransportSettings({ url: 'http://127.0.0.1' }), {
    timeoutMillis: 30_000,
    retry: {
      attempts: 3,
      baseMillis: 1000,
      capMillis: 60_000,
      retry429: { maxAttempts: 10, baseMs: 500, capMs: 30_000 },
    },
    failover: true,
    healthRetryAfterMillis: 5000,
  }))

test('a worker keeps its defaults', () => {
  assertIncludes(toSettings({ group: 'g' }, {}), {
    subscription: {
      consumerGroup: 'g',
      subscriptionMode: undefined,
      where: 'none',
      conflation: 'false',
    },
    concurrency: 8,
    batch: 50,
    batchPerPartition: true,
    leaseSeconds: 30,
    timeoutMillis: 300_000,
    graceMillis: 25_000,
    retriesForever: false,
  })
  assertIncludes(toSettings({ group: 'g' }, { unordered: true, retryDelay: 500 }), {
    batch: 64,
    batchPerPartition: false,
    backoff: { of: 'queue', initialMillis: 500, maxMillis: 604_800_000, factor: 1 },
  })
})

test('a buffer keeps its defaults', () =>
  assertIncludes(toBufferSettings({}), {
    messageCount: 100,
    timeMillis: 1000,
    maxSize: 400,
    retryDelayMillis: 250,
  }))

test("a workflow's function keeps its defaults", () =>
  assertIncludes(defaultPolicy, {
    attempts: 20,
    initialMillis: 1000,
    maxMillis: 300000,
    timeoutMillis: 300000,
  }))

test('a push and a pop keep their defaults', async (t) => {
  const server = await scriptedServer(t, ({ body }) =>
    body ? [200, [{ status: 'queued' }]] : [204],
  )
  const queen = new Queen({ url: server.url, handleSignals: false })
  t.after(() => queen.close())
  await queen.queue('q').push(1)
  await queen.queue('q').pop()
  assert.equal(JSON.parse(server.requests[0].body).items[0].partition, 'Default')
  assert.equal(server.requests[1].url, '/api/v1/pop/queue/q?autopilot=true&wait=true&timeout=30000')
})
