// A provider may send one payment twice. `once` gives it one receipt and one reminder.
import { defineQueue, type Queen } from 'queen-sdk'

export const payments = defineQueue<{ paymentId: string; cents: number }>('payments', {
  deliveryLimit: 5,
})
export const receipts = defineQueue<{ paymentId: string; balance: number }>('receipts')
export const reminders = defineQueue<{ paymentId: string }>('reminders')

/** The partition is the customer. */
export const billing = (queen: Queen) =>
  queen.worker(
    payments,
    { group: 'billing', state: { ns: 'accounts', initial: { balance: 0 }, forever: true } },
    async ({ data: { paymentId, cents } }, step) => {
      if (!(await step.once(paymentId, { ttl: '30d' }))) return
      step.state.balance += cents
      step.push(receipts, { paymentId, balance: step.state.balance })
      step.schedule(reminders, paymentId, { paymentId }, { delay: '24h' })
    },
  )
