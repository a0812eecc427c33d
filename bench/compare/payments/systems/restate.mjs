// A Restate virtual object for each customer. The idempotency key is the once marker. Receipts and
// timers are delayed sends: as with the other contenders, a receipt is stored and not consumed.
import { retry } from '../../support/processes.mjs'
import {
  deploy,
  loadSdk,
  portsOf,
  post,
  start as startServer,
} from '../../support/servers/restate.mjs'
import { markerDays, reminderSeconds } from '../workload.mjs'

export const dropsRepeatsAtSubmission = true
// The step does not need the journal of a completed invocation.
export const start = (dir, options) => startServer(dir, options, 'default-journal-retention = "0s"')

export async function producer(options) {
  const { ingress } = portsOf(options)
  await retry('the ingress', () => post(ingress, '/mail/receipt', {}))
  return (payment) =>
    post(ingress, `/account/${payment.customer}/pay/send`, payment, {
      'idempotency-key': payment.paymentId,
    })
}

export async function worker(options, onHandled) {
  const restate = loadSdk()
  const mail = restate.service({
    name: 'mail',
    handlers: { receipt: async () => true, remind: async () => true },
  })
  const later = (seconds) => restate.rpc.sendOpts({ delay: { seconds } })
  const account = restate.object({
    name: 'account',
    options: { idempotencyRetention: { days: markerDays } },
    handlers: {
      async pay(context, { paymentId, cents }) {
        const balance = ((await context.get('balance')) ?? 0) + cents
        context.set('balance', balance)
        context.serviceSendClient(mail).receipt({ paymentId, balance }, later(3600))
        context.serviceSendClient(mail).remind({ paymentId }, later(reminderSeconds))
        onHandled(1)
      },
    },
  })
  await deploy(options, [account, mail])
}

export async function read(options) {
  const sql = async (query) => (await post(portsOf(options).admin, '/query', { query })).rows
  const balances = await sql(
    "SELECT service_key, value_utf8 FROM state WHERE service_name = 'account'",
  )
  const sends = await sql(`SELECT target_handler_name, entry_json FROM sys_invocation_status s
    JOIN sys_journal j ON j.id = s.id WHERE target_service_name = 'mail' AND status = 'scheduled' AND j.index = 0`)
  const payloads = (handler) =>
    sends
      .filter((row) => row.target_handler_name === handler)
      .map((row) => JSON.parse(Buffer.from(JSON.parse(row.entry_json).Command.Input.payload)))
  return {
    balances: new Map(balances.map((row) => [row.service_key, Number(row.value_utf8)])),
    receipts: payloads('receipt'),
    timers: payloads('remind').map(({ paymentId }) => paymentId),
  }
}
