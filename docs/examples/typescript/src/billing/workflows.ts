// An invoice collects the money for one order. A payout transfers a day's revenue.
import { defineWorkflow } from 'queen-sdk'
import { type Order, payments } from './queues.js'
import { callProvider, pool } from './services.js'

export const invoice = defineWorkflow('invoice', { version: 1 }, async (ctx, order: Order) => {
  await ctx.run('charge', () => callProvider('/charges', order.id, order), { attempts: 5 })
  await ctx.sleep('settlement', '2s')
  await ctx.run('publish', (step) => step.push(payments, order, { partition: order.customer }))
})

interface Payout {
  id: string
  cents: number
}

async function collect(id: string): Promise<Payout[]> {
  const { rows } = await pool.query<{ payout: Payout }>('SELECT collect_payouts($1) payout', [id])
  return rows.map((row) => row.payout)
}

async function transfer(unpaid: Payout[]): Promise<void> {
  for (const each of unpaid) {
    await callProvider('/transfers', each.id, each)
    await pool.query('UPDATE payouts SET paid = true WHERE id = $1', [each.id])
  }
}

export const payout = defineWorkflow('payout', {}, async (ctx) => {
  const unpaid = await ctx.run('collect', () => collect(ctx.id))
  await ctx.run('transfer', () => transfer(unpaid))
})
