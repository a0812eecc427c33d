// The workload of the single-node comparison, with a number `n` in each message to time it.
import { payments as generate } from '../payments/workload.mjs'

export { batchSize, lanes, reminderSeconds, verify } from '../payments/workload.mjs'

/** The most steps in progress, and the most pushes in flight. */
export const concurrency = 256
/** Queen's lease and NATS's ack wait. Both default to 30 seconds, which a short run cannot wait for. */
export const leaseSeconds = 5

/** Milliseconds on a clock that all processes of the machine share. */
export const now = () => Number(process.hrtime.bigint()) / 1e6

export const payments = (load) => generate({ ...load, numbered: true })
