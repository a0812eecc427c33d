// run-shop.mjs TREE BROKER DATABASE: places three orders, of which one rolls back, and runs the shop.
import { createRequire } from 'node:module'

const [tree, broker, connectionString] = process.argv.slice(2)
const require = createRequire(`${tree}/net/sdk/typescript/package.json`)
const { Pool } = require('pg')
const { Queen } = require('queen-sdk')
const { Inbox } = require('queen-sdk/postgres')
const examples = `${tree}/docs/examples/typescript/dist/src`
const { order } = await import(`${examples}/shop.js`)
const { placeOrder, readModel } = await import(`${examples}/shop-postgres.js`)

const pool = new Pool({ connectionString })
const sql = await pool.connect()
for (const card of ['abandoned', 'valid', 'declined']) {
  await sql.query('BEGIN')
  await placeOrder(sql, card, { item: 'book', cents: 1250, card })
  await sql.query(card === 'abandoned' ? 'ROLLBACK' : 'COMMIT')
}
sql.release()
const queen = new Queen(broker)
await Promise.all([readModel(queen, new Inbox(pool)).run(), queen.workflow(order).worker().run()])
