// Runs all workers until SIGTERM or SIGINT. Any number of these processes can run together.
import { Queen } from 'queen-sdk'
import { Inbox } from 'queen-sdk/postgres'
import { orders, payments, receipts } from './queues.js'
import { callProvider, pool } from './services.js'
import { invoice, payout } from './workflows.js'

const queen = new Queen({
  urls: (process.env.QUEEN_URL ?? 'http://127.0.0.1:6632').split(','),
  bearerTokenFile: process.env.QUEEN_TOKEN_FILE,
})
const inbox = new Inbox(pool)
const insertEntry = 'INSERT INTO ledger (order_id, cents) VALUES ($1, $2)'

const state = { ns: 'accounts', initial: { cents: 0 }, forever: true as const }
const accounts = queen.worker(orders, { group: 'accounts', state }, ({ data }, step) => {
  step.state.cents += data.cents
  invoice.within(step).start(data.id, data)
})

const ledger = queen.worker(payments, { group: 'ledger' }, async ({ data }, step) => {
  await inbox.transaction(step, async (sql) => {
    await sql.query(insertEntry, [data.id, data.cents])
  })
  step.push(receipts, data)
})

const mailer = queen.worker(receipts, { group: 'mailer' }, ({ data }) =>
  callProvider('/mails', data.id, data),
)

await queen.queue(receipts).create()
// An existing policy stays, because an operator may have changed it.
if (!(await queen.admin.getFlowPolicy('mailer', 'receipts')).flow)
  await queen.admin.setFlowPolicy('mailer', 'receipts', {
    rate: { messages: 10, perMs: 1000, burst: 5 },
  })

await queen.workflow(payout).schedule('nightly', undefined, { cron: '@daily' })

const workflows = [queen.workflow(invoice).worker(), queen.workflow(payout).worker()]
await Promise.all([accounts, ledger, mailer, ...workflows].map((worker) => worker.run()))
await pool.end()
