// The worker's decisions, against the tables that all SDKs share.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { NonRetryable, RetryAfter, TransactionError } from '../dist/errors.js'
import { FailurePolicy, reactionTo } from '../dist/worker/failures.js'
import { toSettings } from '../dist/worker/options.js'

function table(name) {
  const file = new URL(`../../../../tests/conformance/golden/worker/${name}.txt`, import.meta.url)
  const [columns, ...rows] = readFileSync(file, 'utf8')
    .match(/^[^#\n].*/gm)
    .map((line) => line.split(/ +/))
  assert.ok(rows.length > 0)
  return rows.map((cells) => Object.fromEntries(columns.map((column, i) => [column, cells[i]])))
}

const messageAfter = (retryCount) => ({
  id: 'm',
  partitionId: 'p',
  retryCount,
  deliveryAttempt: retryCount + 1,
})

test('a failed step gets the ack in the table', () => {
  const causes = {
    error: [new Error('no'), false],
    unprocessable: [new NonRetryable('no'), false],
    non_retryable: [new NonRetryable('no'), true],
    duplicate: [new TransactionError({ reason: 'duplicate' }), false],
    retry_after: [new RetryAfter('1s'), false],
  }
  for (const row of table('failures')) {
    const settings = toSettings({ group: 'g', retry: row.retry }, { retryLimit: 3 })
    const message = messageAfter(Number(row.retryCount))
    const { status, final } = new FailurePolicy().outcomeOf(message, ...causes[row.cause], settings)
    assert.deepEqual({ ...row, status, deadLetter: final ? 'yes' : 'no' }, row)
  }
})

test('a failed step gets the delay in the table', () => {
  for (const row of table('backoff')) {
    const backoff = { own: { initial: '200ms', max: '1s' } }[row.backoff]
    const queue = {}
    for (const name of ['retryDelay', 'retryBackoff', 'retryDelayMax', 'retryJitter'])
      queue[name] = Number(row[name])
    for (const retry of ['limit', 'forever']) {
      const settings = toSettings({ group: 'g', retry, backoff }, queue)
      const policy = new FailurePolicy(() => 0.5)
      const delays = [0, 2, 1999].flatMap(
        (count) =>
          policy.outcomeOf(messageAfter(count), new Error('no'), false, settings).delayMs ?? [],
      )
      assert.deepEqual({ ...row, [retry]: delays.join() || 'queue' }, row)
    }
  }
})

test('a rollback gets the reaction in the table', () => {
  for (const row of table('rollbacks'))
    assert.deepEqual({ ...row, reaction: reactionTo(row.reason, row.condition === 'version') }, row)
})
