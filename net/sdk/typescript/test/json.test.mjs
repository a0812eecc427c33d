import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, encode } from '../dist/support/json.js'

test('only unsafe integers become bigint', () => {
  const value = [
    9007199254740993n,
    -9007199254740993n,
    9007199254740991,
    0.5,
    1e21,
    '9007199254740993',
    null,
  ]
  assert.deepEqual(decode(encode(value), true), value)
})

test('non-finite numbers and undefined are rejected', () => {
  for (const value of [NaN, { a: [Infinity] }, [1n, -Infinity], undefined])
    assert.throws(() => encode(value), /cannot be sent/)
})

test('duplicate keys and deep nesting do not fail a response with a big integer', () => {
  assert.deepEqual(decode('{"a":1,"a":9007199254740993}', true), { a: 9007199254740993n })
  const deep = '['.repeat(100_000) + ']'.repeat(100_000)
  const { big, text } = decode(
    `{"big":9007199254740993,"text":"\\"9007199254740993","deep":${deep}}`,
    true,
  )
  assert.deepEqual([big, text], [9007199254740993n, '"9007199254740993'])
})
