// A plain Queen step for reference: it checks a marker, updates a balance, pushes a receipt and sets
// a timer. A payment has 256 bytes, and each customer makes two.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { defineQueue } from '../../../../net/sdk/typescript/dist/index.mjs'
import { createClient } from '../../support/servers/queen.mjs'

export { start } from '../../support/servers/queen.mjs'

const payments = defineQueue('payments', { deliveryLimit: 5 })
let committed = 0
let onCommit

export function connect(options) {
  const queen = createClient(options)
  const customers = Math.ceil(options.functions / 2)
  return {
    async submit(id) {
      for (let index = 0; index < options.functions; index++) {
        const data = {
          paymentId: `${id}-${index}`,
          cents: 1,
          note: randomBytes(101).toString('hex'),
        }
        await queen.queue(payments).push(data, { partition: `${id}-${index % customers}` })
      }
    },
  }
}

export function work(options) {
  async function book({ data: { paymentId, cents } }, step) {
    if (!(await step.once(paymentId, { ttl: '30d' }))) return
    step.state.balance += cents
    step.push('receipts', { paymentId, balance: step.state.balance })
    step.schedule('reminders', paymentId, { paymentId }, { delay: '24h' })
  }
  function onEvent({ type, messages }) {
    if (type === 'committed') committed += messages.length
    onCommit?.()
  }
  const state = { ns: 'accounts', initial: { balance: 0 }, forever: true }
  void createClient(options)
    .worker(payments, { group: 'billing', concurrency: options.concurrency, state, onEvent }, book)
    .run()
}

/** The client awaits no result, so the worker waits until it has committed every step. */
export async function drain(steps) {
  while (committed < steps) await new Promise((resolve) => (onCommit = resolve))
  assert.equal(committed, steps)
  committed = 0
}
