// The failover policy against the table that all SDKs share.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { recoveryOf } from '../dist/client/pop-recovery.js'
import { HttpError, NetworkError } from '../dist/errors.js'
import {
  healthOf,
  leavesOutcomeUnknown,
  reactTo,
  repeatsUnfenced,
  stallLimitMillis,
} from '../dist/http/failover.js'
import { Leaders } from '../dist/http/leaders.js'
import { isTimeout, reactionTo, unsent } from '../dist/http/observation.js'
import { singleRound } from '../dist/http/retry.js'
import { Router } from '../dist/http/router.js'
import { SilenceWatch } from '../dist/http/silence-watch.js'

const table = JSON.parse(
  readFileSync(new URL('../../../../tests/conformance/golden/failover.json', import.meta.url)),
)

const decisions = {
  attempts: reactTo,
  unfenced: (row) => ({ repeats: repeatsUnfenced(row.method, row.target, row.status, row.code) }),
  probes: (row) => ({ health: healthOf(row.timedOut, row.status, row.fromBroker) }),
  oneAddress: (row) => ({
    limitMs: stallLimitMillis(row.target, row.bodyBytes, row.stalls) ?? null,
  }),
  afterDoubt: (row) => ({
    unknown: leavesOutcomeUnknown(row.status, row.body, row.final, row.doubtMs),
  }),
}

// This SDK has no call that takes a raw request target.
delete table.rawPops

for (const [section, rows] of Object.entries(table))
  test(`the failover policy matches the table's section "${section}"`, () => {
    for (const row of rows) assert.deepEqual({ ...row, ...decisions[section](row) }, row)
  })

test('an error says whether its request may have applied, and whether to avoid the node', () => {
  const refused = new NetworkError('', 'ECONNREFUSED')
  unsent.add(refused)
  for (const [error, ...expected] of [
    [refused, false, true, false],
    [new NetworkError('', 'ETIMEDOUT'), true, true, true],
    [new NetworkError('', 'TOKEN_UNAVAILABLE'), false, false, false],
    [new HttpError(404, {}), true, true, false],
    [new HttpError(404, { reason: 'no_route' }), true, true, false],
    [new HttpError(404, { code: 'not_found' }), false, false, false],
  ]) {
    const { inDoubt, avoidsNode } = reactionTo(error)
    assert.deepEqual([inDoubt, avoidsNode, isTimeout(error)], expected, error.code)
  }
  assert.equal(reactionTo(new Error('other')), undefined)
})

test('an unknown leader is sought once a minute, and a load balancer is never the leader', () => {
  const leaders = new Leaders(2)
  assert.deepEqual([leaders.preferred('', 0), leaders.takeDueProbes(0)], [[], []])
  leaders.recordNode(0, 'a', 0)
  assert.deepEqual(
    [...'aab'].map((id) => leaders.recordLeader('', id)),
    [false, false, true],
  )
  assert.deepEqual(
    [0, 59_999, 60_000].map((now) => leaders.takeDueProbes(now)),
    [[1], [], [0, 1]],
  )
  leaders.recordHealthy(1)
  assert.deepEqual(leaders.preferred('', 0), [1])
  leaders.recordNode(1, 'b', 0)
  assert.deepEqual([leaders.preferred('new caller', 0), leaders.takeDueProbes(1e6)], [[1], []])
  assert.deepEqual(
    [0, 1].map((node) => leaders.betterNode(node, '', 0)),
    [1, undefined],
  )
  leaders.recordNode(0, 'c', 0)
  assert.deepEqual(
    [59_999, 60_000].map((now) => leaders.betterNode(0, '', now)),
    [undefined, 1],
  )
  leaders.recordLeader('', 'c')
  assert.deepEqual(
    [59_999, 60_000].map((now) => leaders.preferred('', now)),
    [[], [0]],
  )
})

const routing = { urls: ['a', 'b'], failover: true, healthRetryAfterMillis: 1e9 }

test('only a client with several URLs, failover and no strategy follows the leader', () => {
  const follows = (changes) => new Router({ ...routing, ...changes }).followsLeader
  assert.deepEqual(
    [{}, { urls: ['a'] }, { failover: false }, { strategy: 'session' }].map(follows),
    [true, false, false, false],
  )
})

test('a waiting pop moves to a new leader once that node is healthy', async () => {
  for (const isHealthy of [true, false]) {
    const probed = []
    const router = new Router(routing, async (node) => (probed.push(node), isHealthy))
    const observe = (node, leader) =>
      router.observe(node, '', {
        status: 200,
        headers: { 'queen-node': 'ab'[node], 'queen-leader': leader },
      })
    const moved = new AbortController()
    observe(0, 'a')
    observe(1, 'a')
    router.waitingPops.add({ node: 0, caller: '', moved })
    router.balancer.markDown(1, performance.now())
    observe(0, 'b')
    assert.deepEqual([probed, moved.signal.aborted, router.first('')], [[1], false, 0])
    await setImmediate()
    assert.deepEqual([moved.signal.aborted, router.first('')], [isHealthy, isHealthy ? 1 : 0])
  }
})

test('requests fail only after two quiet seconds and a silent probe', async (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const calls = []
  const answers = [() => false, () => (watch.end(true), true), () => true]
  const watch = new SilenceWatch({
    isSilent: async () => (calls.push(now), answers.shift()()),
    failRequests: () => (calls.push('failed'), watch.end(false)),
  })
  for (let request = 0; request < 3; request++) watch.begin()
  while (now < 12_000) {
    now += 1000
    t.mock.timers.tick(1000)
    if (now === 1000) watch.end(true)
    await setImmediate()
  }
  assert.deepEqual(calls, [3000, 5000, 7000, 'failed'])
})

test('the recovery of a pop keeps its name, and neither waits nor creates a queue', () => {
  const pop = {
    headers: { id: 1 },
    query: { batch: 2, wait: true },
    waitMillis: 9,
    drainOnAbort: true,
    followsLeader: true,
    queues: ['q'],
    signal: AbortSignal.abort(),
  }
  const { signal, ...recovery } = recoveryOf(pop, { settings: routing })
  assert.equal(signal.aborted, false)
  assert.deepEqual(recovery, {
    headers: { id: 1 },
    query: { batch: 2, wait: false },
    waitMillis: 0,
    timeoutMillis: 2000,
    retry: singleRound,
    drainOnAbort: false,
    followsLeader: false,
    queues: undefined,
  })
})
