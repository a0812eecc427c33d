// The shop takes its orders from PostgreSQL and keeps a read model there; see ../../shop.sql.
import type { Queen } from 'queen-sdk'
import { type Inbox, outbox, type Queryable } from 'queen-sdk/postgres'
import type { Cart } from './shop-services.js'
import { order, orderEvents } from './shop.js'

/** Call this inside a transaction. The workflow starts if and only if that commits. */
export async function placeOrder(sql: Queryable, id: string, cart: Cart) {
  await sql.query('INSERT INTO orders VALUES ($1, $2, $3)', [id, cart.item, cart.cents])
  await order.within(outbox(sql)).start(id, cart)
}

export const readModel = (queen: Queen, inbox: Inbox) =>
  queen.worker(orderEvents, { group: 'history', retry: 'forever' }, ({ partition, data }, step) =>
    inbox.transaction(step, async (sql) => {
      await sql.query('INSERT INTO order_history VALUES ($1, $2)', [partition, data.status])
    }),
  )
