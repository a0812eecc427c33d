// All customers share an API that allows ten calls a second. The broker enforces the limits across
// all workers, so the worker contains no code for them.
import { defineQueue, type FlowPolicy, type Queen } from 'queen-sdk'

export interface Call {
  customer: string
  path: string
}

export const calls = defineQueue<Call>('api-calls', { unordered: true })

export const policy: FlowPolicy = {
  rate: { messages: 10, perMs: 1000, burst: 5 },
  // A job's partition is `<customer>/<transactionId>`, so its key is the customer.
  keySeparator: '/',
  perKey: { concurrency: 2 },
  keys: { premium: { priority: 1 } },
}

export async function createCalls(queen: Queen): Promise<void> {
  await queen.queue(calls).create()
  await queen.admin.ensureFlowPolicy('caller', calls.name, policy)
}

export const enqueueCall = (queen: Queen, call: Call) =>
  queen.queue(calls).partition(call.customer).push(call)

export const caller = (queen: Queen, request: (call: Call) => Promise<void>) =>
  queen.worker(calls, { group: 'caller', concurrency: 20 }, ({ data }) => request(data))
