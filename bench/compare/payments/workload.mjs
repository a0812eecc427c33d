// The payments that every contender receives, and the outcome that they must produce.
import assert from 'node:assert/strict'

const payloadBytes = 256
const paymentsPerCustomer = 2
/** One message in this many repeats the customer's previous payment. */
const repeatEvery = 20
export const reminderSeconds = 24 * 3600
export const markerDays = 30
/** The most steps that a batching worker takes in one request. */
export const batchSize = 64
/** A polling worker pauses this long after a batch that was not full. */
export const pollMillis = 20

// Scattered ids, because ascending keys would favour sorted stores.
const scatter = (number) =>
  BigInt.asUintN(64, BigInt(number + 1) * 0xd6e8feb86659fd93n)
    .toString(16)
    .padStart(16, '0')

/** `phase` keeps the customers and payments of the warm-up apart from the measured ones. */
export function payments({ phase, count, numbered }) {
  const customers = Math.ceil(count / paymentsPerCustomer)
  return Array.from({ length: count }, (_, position) => {
    const repeats = position >= customers && position % (repeatEvery / paymentsPerCustomer) === 0
    const number = repeats ? position - customers : position
    const payment = {
      paymentId: `${phase}${scatter(number)}`,
      customer: `${phase}${scatter(number % customers).slice(0, 10)}`,
      cents: 1 + (number % 997),
      ...(numbered && { n: position }),
      note: '',
    }
    const noteBytes = payloadBytes - JSON.stringify(payment).length
    for (let part = 0; payment.note.length < noteBytes; part++)
      payment.note += scatter(number * 16 + part)
    payment.note = payment.note.slice(0, noteBytes)
    return payment
  })
}

export const distinctCount = (list) => new Set(list.map(({ paymentId }) => paymentId)).size

/** Splits payments among producers. One producer sends all payments of a customer, in order. */
export function lanes(list, count) {
  const laneOf = new Map()
  const result = Array.from({ length: count }, () => [])
  for (const payment of list) {
    if (!laneOf.has(payment.customer)) laneOf.set(payment.customer, laneOf.size % count)
    result[laneOf.get(payment.customer)].push(payment)
  }
  return result
}

/**
 * Checks what a contender stored. `balances` maps customers to cents, `receipts` is a list of
 * `{ paymentId, balance }`, and `timers` a list of payment ids. A receipt's balance proves the
 * order of its customer's payments.
 */
export function verify(list, { balances, receipts, timers }, mayReorder = false) {
  const expectedBalances = new Map()
  const expectedReceipts = new Map()
  for (const { paymentId, customer, cents } of list) {
    if (expectedReceipts.has(paymentId)) continue
    expectedBalances.set(customer, (expectedBalances.get(customer) ?? 0) + cents)
    expectedReceipts.set(paymentId, expectedBalances.get(customer))
  }
  const same = (name, actual, expected) => {
    assert.equal(
      actual.length,
      expected.size,
      `${actual.length} ${name}, expected ${expected.size}`,
    )
    assert.equal(new Set(actual.map(([key]) => key)).size, actual.length, `repeated ${name}`)
    for (const [key, value] of actual) assert.equal(value, expected.get(key), `${name} of ${key}`)
  }
  same('balances', [...balances], expectedBalances)
  same(
    'receipts',
    receipts.map(({ paymentId, balance }) => [
      paymentId,
      mayReorder ? expectedReceipts.get(paymentId) : balance,
    ]),
    expectedReceipts,
  )
  same(
    'timers',
    timers.map((id) => [id, true]),
    new Map([...expectedReceipts.keys()].map((id) => [id, true])),
  )
}
