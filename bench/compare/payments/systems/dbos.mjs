// One DBOS workflow for each payment, on a queue that is partitioned by customer. The workflow id
// is the once marker, and the timer is a delayed workflow.
import { createClient, DBOS, launchDbos } from '../../support/servers/dbos.mjs'
import { reminderSeconds } from '../workload.mjs'
import { createPool, readLedger, startLedger } from './postgres.mjs'

export const dropsRepeatsAtSubmission = true
export const start = (dir, options) =>
  startLedger(dir, options, 'CREATE TABLE booked (payment_id text PRIMARY KEY)')

// A step can run again, so it is one idempotent statement. That takes fewer round trips than a
// DBOS data source, which records each transaction in a table of its own.
const bookOnce = `
  WITH first AS (INSERT INTO booked VALUES ($2) ON CONFLICT DO NOTHING RETURNING 1),
  account AS (
    INSERT INTO accounts SELECT $1, $3 FROM first
    ON CONFLICT (customer) DO UPDATE SET balance = accounts.balance + excluded.balance RETURNING *)
  INSERT INTO receipts (customer, payload)
  SELECT customer, jsonb_build_object('paymentId', $2::text, 'balance', balance) FROM account`

export async function producer(options) {
  const client = await createClient(options)
  return (payment) =>
    client.enqueue(
      {
        queueName: 'payments',
        workflowName: 'pay',
        workflowID: payment.paymentId,
        queuePartitionKey: payment.customer,
      },
      payment,
    )
}

export async function worker(options, onHandled) {
  const pool = createPool(options)
  const book = DBOS.registerStep(
    async ({ customer, paymentId, cents }) => {
      await pool.query({ name: 'book', text: bookOnce, values: [customer, paymentId, cents] })
    },
    { name: 'book' },
  )
  const remind = DBOS.registerWorkflow(async () => {}, { name: 'remind' })
  DBOS.registerWorkflow(
    async (payment) => {
      await book(payment)
      await DBOS.startWorkflow(remind, {
        workflowID: `remind-${payment.paymentId}`,
        queueName: 'reminders',
        enqueueOptions: { delaySeconds: reminderSeconds },
      })({ paymentId: payment.paymentId })
      onHandled(1)
    },
    { name: 'pay' },
  )
  await launchDbos(options)
  await DBOS.registerQueue('payments', { partitionConcurrency: 1, minPollingIntervalMs: 100 })
  await DBOS.registerQueue('reminders')
}

export const read = (options) =>
  readLedger(
    options,
    "SELECT substr(workflow_uuid, 8) FROM dbos.workflow_status WHERE name = 'remind' AND status = 'DELAYED'",
  )
