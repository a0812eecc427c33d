import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  decode,
  encode,
  encodeAccepted,
  encodeAllowing,
  hasLongInteger,
  maxEncodedBytes,
  quote,
} from '../dist/support/json.js'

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
  assert.deepEqual(decode(encode(value)), value)
})

test('non-finite numbers and undefined are rejected', () => {
  for (const value of [NaN, { a: [Infinity] }, [1n, -Infinity], undefined])
    assert.throws(() => encode(value), /cannot be sent/)
})

test('values that JSON would lose are rejected, and the others follow plain JSON', () => {
  const circular = {}
  circular.self = circular
  const lossy = [
    new Set([1]),
    new Map(),
    new Uint8Array(1),
    new Error('x'),
    /x/,
    () => 1,
    Symbol(),
    circular,
  ]
  for (const value of lossy)
    assert.throws(() => encode({ list: [{ value }] }), /cannot be sent.*\(at "(value|self)"\)/)
  class Money {
    cents = 5
  }
  const plain = [new Date(0), Buffer.from('a'), { a: undefined }, new Money(), new URL('http://a/')]
  assert.equal(encode(plain), JSON.stringify(plain))
})

test('a bigint stays an integer when the application defines BigInt.prototype.toJSON', (t) => {
  BigInt.prototype.toJSON = function () {
    return this.toString()
  }
  t.after(() => delete BigInt.prototype.toJSON)
  assert.deepEqual(
    [encode(-5n), encodeAccepted({ wei: [10n ** 18n] })],
    ['-5', '{"wei":[1000000000000000000]}'],
  )
})

test('duplicate keys and deep nesting do not fail a response with a big integer', () => {
  assert.deepEqual(decode('{"a":1,"a":9007199254740993}'), { a: 9007199254740993n })
  const deep = '['.repeat(100_000) + ']'.repeat(100_000)
  const { big, text } = decode(
    `{"big":9007199254740993,"text":"\\"9007199254740993","deep":${deep}}`,
    true,
  )
  assert.deepEqual([big, text], [9007199254740993n, '"9007199254740993'])
})

test('quote equals JSON.stringify for every code unit', () => {
  for (let code = 0; code <= 0xffff; code++) {
    const text = `a${String.fromCharCode(code)}`
    assert.equal(quote(text), JSON.stringify(text))
  }
})

test('the shortcuts for decoded values agree with encode', () => {
  const values = [
    '\0\ud800€',
    -0.0000012345678901234567,
    -Number.MAX_VALUE,
    10n ** 40n,
    null,
    [],
    {},
  ]
  for (const value of values.flatMap((item) => [[item], { '\0': item }])) {
    assert.equal(encodeAccepted(value), encode(value))
    assert.ok(maxEncodedBytes(value) >= Buffer.byteLength(encode(value)), encode(value))
  }
})

test('an iterator is rejected, and an inherited getter is not called', () => {
  assert.throws(() => encode(new Map().keys()), /cannot be sent/)
  const value = Object.create({
    get lazy() {
      throw new Error('called')
    },
  })
  assert.throws(() => encode(value), /without enumerable properties/)
  value.id = 1
  assert.equal(encode(value), '{"id":1}')
})

test('a big integer is found at every position', () => {
  for (let length = 0; length < 40; length++) {
    assert.equal(decode(`${' '.repeat(length)}9007199254740993`), 9007199254740993n)
    const value = [...Array(length).fill(length ** 9), 9007199254740993n]
    assert.deepEqual(decode(encode(value)), value)
  }
})

test('a long integer is found after digits in strings, white space and a sign', () => {
  const digits = '12345678901234567'
  for (const gap of ['', ' \n\t', '-', ' -'])
    for (const text of [`["${digits.repeat(2)}",${gap}${digits}]`, `{"1":${gap}${digits}}`])
      assert.equal(decode(text)[1], BigInt(gap + digits))
  assert.equal(decode(` -${digits}`), -BigInt(digits))
})

test('a safe integer of 16 digits, such as a version after a restore, needs no search', () => {
  assert.equal(hasLongInteger('[1798851543000000]'), false)
  assert.deepEqual(decode('[1798851543000000]'), [1798851543000000])
})

test('an invalid Date is rejected instead of becoming null', () => {
  assert.throws(() => encode({ due: new Date('soon') }), /invalid Date.*"due"/)
})

test('an object with only private fields is rejected unless it has toJSON', () => {
  class Money {
    #cents = 5
    get cents() {
      return this.#cents
    }
  }
  class Euro extends Money {}
  for (const price of [new Money(), new Euro(), new Blob(['5'])])
    assert.throws(() => encode({ price }), /without enumerable properties.*"price".*toJSON/)
  Euro.prototype.toJSON = () => 5
  assert.equal(encode([new Euro(), new (class {})(), Object.create(null)]), '[5,{},{}]')
})

test('an instance that would become {} is rejected, unless a caller accepts a built-in one', () => {
  class Refresh {
    describe() {
      return 'refresh'
    }
  }
  const accepted = []
  const accept = (name) => accepted.push(name)
  assert.throws(() => encode(new Response('5')), /instance of Response/)
  assert.equal(encodeAllowing([new Response('5')], accept), '[{}]')
  for (const value of [new Refresh(), new Blob(['5'])])
    assert.throws(() => encodeAllowing(value, accept), /without enumerable properties/)
  assert.deepEqual(accepted, ['Response'])
})

test('a large number and a large integer keep their types', () => {
  const values = [2 ** 53 - 1, 2 ** 53, -(2 ** 60), 1e20, 1e21, 2n ** 53n, -(10n ** 30n)]
  for (const value of [values, ...values.map((each) => [each])])
    for (const text of [encode(value), encodeAccepted(value)]) assert.deepEqual(decode(text), value)
})

test('a big integer changes nothing else in a text', () => {
  const texts = [
    '{"__proto__":{"approved":true}}',
    String.raw`["\\",1,"\\\",12345678901234567890","\ud83d"]`,
    '[12345678901234567890.5,0.12345678901234567890,12345678901234567890e1,-0]',
  ]
  for (const text of texts)
    assert.deepEqual(decode(`[${text},9007199254740993]`), [JSON.parse(text), 9007199254740993n])
  assert.equal(encode(decode('{"__proto__":9007199254740993}')), '{"__proto__":9007199254740993}')
})

test('a text with a big integer uses the native parser, whose strings are compact', (t) => {
  const parse = t.mock.method(JSON, 'parse')
  decode('["text",9007199254740993]')
  assert.equal(parse.mock.callCount(), 1)
})
