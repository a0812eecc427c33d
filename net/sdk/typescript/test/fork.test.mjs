import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import { startBroker } from 'queen-sdk/testing'
import { eventually, temporaryDirectory, testBroker } from './support/helpers.mjs'

test('a fork has the state from before its entry', async (t) => {
  const archive = temporaryDirectory()
  const env = { QUEEN_RAFT_DISK_HIGH_PCT: '100', LOG_LEVEL: 'error' }
  const source = await testBroker({
    env: { QUEEN_ARCHIVE_DIR: archive, QUEEN_ARCHIVE_INTERVAL_S: '1' },
  })
  t.after(() => source.stop())
  await eventually(() => readdirSync(archive, { recursive: true }).join().includes('MANIFEST.json'))
  for (const value of [1, 2]) await source.queen.kv.put('accounts', 'ada', value, { ttl: '1h' })
  const line = await eventually(() =>
    execFileSync(process.env.QUEEND, ['--history', archive], { env, encoding: 'utf8' })
      .split('\n')
      .find((text) => text.includes('"after":2')),
  )

  const fork = await startBroker({ env, fork: { archive, beforeEntry: JSON.parse(line).entry } })
  t.after(() => fork.stop())
  assert.equal(await fork.state('accounts', 'ada'), 1)
  await assert.rejects(startBroker({ env, fork: { archive, until: new Date(1) } }), /restorable/)
  await assert.rejects(startBroker({ fork: { archive, entry: 1 } }), /entry/)
})
