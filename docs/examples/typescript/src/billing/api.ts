// Accepts orders at POST /orders. It needs only PostgreSQL, so it works without the broker.
import { createServer, type IncomingMessage } from 'node:http'
import { json } from 'node:stream/consumers'
import { outbox } from 'queen-sdk/postgres'
import { type Order, orders } from './queues.js'
import { pool } from './services.js'

const insertOrder = 'INSERT INTO orders VALUES ($1, $2, $3) ON CONFLICT DO NOTHING'
const isName = (value: unknown) => typeof value === 'string' && /^[\w-]{1,64}$/.test(value)

async function parseOrder(request: IncomingMessage): Promise<Order | undefined> {
  if (!(Number(request.headers['content-length']) <= 512)) return undefined
  const { id, customer, cents } = (await json(request)) as Order
  const isAmount = Number.isInteger(cents) && cents > 0 && cents < 1e9
  return isName(id) && isName(customer) && isAmount ? { id, customer, cents } : undefined
}

async function placeOrder(order: Order): Promise<void> {
  const sql = await pool.connect()
  try {
    await sql.query('BEGIN')
    const { rowCount } = await sql.query(insertOrder, [order.id, order.customer, order.cents])
    if (rowCount) await outbox(sql).push(orders, order, { partition: order.customer })
    await sql.query('COMMIT')
    sql.release()
  } catch (error) {
    sql.release(true) // Closing the connection rolls the transaction back.
    throw error
  }
}

async function respond(request: IncomingMessage): Promise<[number, string]> {
  if (request.method !== 'POST' || request.url !== '/orders') return [404, 'use POST /orders']
  const order = await parseOrder(request).catch(() => undefined)
  if (!order) return [400, 'expected JSON with id, customer and positive cents']
  try {
    await placeOrder(order)
    return [202, 'accepted']
  } catch (error) {
    console.error('cannot store the order', error)
    return [503, 'send the order again']
  }
}

createServer((request, response) => {
  void respond(request).then(([status, text]) => response.writeHead(status).end(`${text}\n`))
}).listen(Number(process.env.API_PORT ?? 8080), '127.0.0.1')
