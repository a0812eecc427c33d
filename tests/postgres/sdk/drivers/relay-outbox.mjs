// relay-outbox.mjs PACKAGE DATABASE: prints what a test sees of an outbox that its broker relays.
import { createRequire } from 'node:module'
import { join } from 'node:path'

const [sdk, url] = process.argv.slice(2)
const require = createRequire(join(sdk, 'package.json'))
const { Pool } = require('pg')
const { outbox } = require('queen-sdk/postgres')
const { startBroker } = require('queen-sdk/testing')

const pool = new Pool({ connectionString: url })
const broker = await startBroker({ settleTimeout: '60s' })
const receipts = async () => (await broker.messages('receipts')).map(({ data }) => data)

async function publish(queue, data, options, ending = 'COMMIT') {
  const sql = await pool.connect()
  await sql.query('BEGIN')
  await outbox(sql).push(queue, data, options)
  await sql.query(ending)
  sql.release()
}

const seen = []
try {
  await broker.relayOutbox(url, { pool })
  void broker.queen.worker('orders', { group: 'g' }, ({ data }) => publish('receipts', data)).run()
  await publish('orders', 'paid')
  await publish('orders', 'rolled back', {}, 'ROLLBACK')
  await publish('orders', 'later', { delay: '1h' })
  await broker.settle()
  seen.push(await receipts())
  await broker.advance('2h')
  seen.push(await receipts())
  seen.push(await broker.relayOutbox(url, { pool, schema: 'absent' }).catch(({ code }) => code))
} finally {
  await broker.stop()
  await pool.end()
}
console.log(JSON.stringify(seen))
