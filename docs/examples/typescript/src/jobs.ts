// Emails need no order. Each is leased and retried on its own, so one that fails delays no other.
import { defineQueue, NonRetryable, type Queen } from 'queen-sdk'

export interface Email {
  to: string
  subject: string
}

/** Retries after at most 1, 2, 4, 8 and 10 seconds; jitter takes off up to a fifth. */
export const emails = defineQueue<Email>('emails', {
  unordered: true,
  retryLimit: 5,
  retryDelay: 1000,
  retryBackoff: 2,
  retryDelayMax: 10_000,
})

/** Applies the definition's options, also to a queue that exists. */
export const createEmails = (queen: Queen) => queen.queue(emails).create()

/** A repeated `id` is dropped as a duplicate within the dedup window. */
export const enqueue = (queen: Queen, id: string, email: Email) =>
  queen.queue(emails).push(email, { transactionId: id })

export const mailer = (
  queen: Queen,
  send: (email: Email, idempotencyKey: string) => Promise<void>,
) =>
  queen.worker(emails, { group: 'mailer', concurrency: 50 }, async ({ data }, step) => {
    if (!data.to.includes('@')) throw new NonRetryable(`invalid address "${data.to}"`)
    await send(data, step.key)
    step.kv.incr('mail', 'sent', 1, { forever: true })
  })
