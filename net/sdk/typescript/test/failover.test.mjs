// The failover policy against the table that all SDKs share.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import {
  healthOf,
  leavesOutcomeUnknown,
  reactTo,
  repeatsUnfenced,
  stallLimitMillis,
} from '../dist/http/failover.js'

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

for (const [section, rows] of Object.entries(table))
  test(`the failover policy matches the table's section "${section}"`, () => {
    for (const row of rows) assert.deepEqual({ ...row, ...decisions[section](row) }, row)
  })
