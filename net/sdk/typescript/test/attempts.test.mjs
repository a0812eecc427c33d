import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Attempts } from '../dist/http/attempts.js'

test('a write is not repeated after a suspension has outlasted its stored response', (t) => {
  const attempts = new Attempts(true)
  attempts.begin()
  const later = Date.now() + 540_000
  t.mock.method(Date, 'now', () => later)
  attempts.abandon()
  assert.throws(() => attempts.begin(), { code: 'OUTCOME_UNKNOWN' })
})
