import assert from 'node:assert/strict'
import { test } from 'node:test'
import { memoize } from '../dist/support/memoize.js'

test('a result is reused until many other names have displaced it', () => {
  const lookUp = memoize((name) => ({ name }))
  const first = lookUp('orders')
  assert.equal(lookUp('orders'), first)
  for (let index = 0; index < 1000; index++) assert.equal(lookUp(`q${index}`).name, `q${index}`)
  assert.notEqual(lookUp('orders'), first)
  assert.deepEqual(lookUp('orders'), first)
})
