// Lua scripts that do what Queen's step does: a stream for each customer, a checked lease, a
// versioned state that the claim returns, a receipt stream and a timer with its payload. The handler
// runs in the application. One call commits a batch and claims the next.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { requireInstalled } from '../../support/packages.mjs'
import { launch, retry } from '../../support/processes.mjs'
import { merged } from '../merge.mjs'
import { batchSize, markerDays, pollMillis, reminderSeconds } from '../workload.mjs'

const { Redis } = requireInstalled('ioredis')
const leaseMillis = 300_000

// `ready` orders customers by the time from which they can be leased.
const submit = `
  for i = 2, #ARGV, 2 do
    redis.call('XADD', 'in:' .. ARGV[i], '*', 'data', ARGV[i + 1])
    redis.call('ZADD', 'ready', 'NX', ARGV[1], ARGV[i])
  end`

// A step's result is the state's new version, 0 for a duplicate, or -1 for a lost lease.
const commitAndClaim = `
  local call, now, held, lease = redis.call, ARGV[1], ARGV[2], ARGV[3]
  local expiry, due = tostring(now + ${leaseMillis}), tostring(now + ${reminderSeconds * 1000})
  local results, batch = {}, {}
  for i = 4, #ARGV, 6 do
    local customer, id, payment, state, receipt, timer = unpack(ARGV, i, i + 5)
    local cursor, result = call('HMGET', 'cursor:' .. customer, 'lease', 'until', 'id'), -1
    if cursor[1] == held and tonumber(cursor[2]) > tonumber(now) and cursor[3] == id then
      result = 0
      if call('SET', 'once:' .. payment, '1', 'NX', 'EX', '${markerDays * 86_400}') then
        call('HSET', 'accounts:' .. customer, 'value', state)
        result = call('HINCRBY', 'accounts:' .. customer, 'version', '1')
        call('XADD', 'receipts:' .. customer, '*', 'data', receipt)
        call('ZADD', 'receipts-ready', 'NX', now, customer)
        call('HSET', 'timers', payment, timer)
        call('ZADD', 'timers-due', due, payment)
      end
      call('HSET', 'cursor:' .. customer, 'lease', '', 'done', id)
      if #call('XRANGE', 'in:' .. customer, '(' .. id, '+', 'COUNT', '1') > 0 then
        call('ZADD', 'ready', now, customer)
      else
        call('ZREM', 'ready', customer)
      end
    end
    results[#results + 1] = result
  end
  for _, customer in ipairs(call('ZRANGEBYSCORE', 'ready', '-inf', now, 'LIMIT', 0, ${batchSize})) do
    local done = call('HGET', 'cursor:' .. customer, 'done')
    local message = call('XRANGE', 'in:' .. customer, done and '(' .. done or '-', '+', 'COUNT', '1')[1]
    call('HSET', 'cursor:' .. customer, 'lease', lease, 'until', expiry, 'id', message[1])
    call('ZADD', 'ready', expiry, customer)
    batch[#batch + 1] = {message[1], message[2][2], call('HMGET', 'accounts:' .. customer, 'value', 'version')}
  end
  return {results, batch}`

async function connect({ ports }) {
  const redis = new Redis(ports[0], '127.0.0.1', { lazyConnect: true, retryStrategy: null })
  // Without reconnection, an error also rejects the pending calls.
  redis.on('error', () => {})
  for (const [name, lua] of Object.entries({ submit, commitAndClaim }))
    redis.defineCommand(name, { lua, numberOfKeys: 0 })
  await redis.connect()
  return redis
}

export async function start(dir, options) {
  const program = join(import.meta.dirname, '../../serve-redis')
  const server = launch(program, [options.ports[0], dir], { dir, env: { PATH: process.env.PATH } })
  await retry('Redis', async () => (await connect(options)).quit())
  return server
}

export async function producer(options) {
  const redis = await connect(options)
  const encode = (payment) => [payment.customer, JSON.stringify(payment)]
  return merged((list) => redis.submit(Date.now(), list.flatMap(encode)))
}

function book([id, data, [state]]) {
  const { customer, paymentId, cents } = JSON.parse(data)
  const balance = (state ? JSON.parse(state).balance : 0) + cents
  const payloads = [{ balance }, { paymentId, balance }, { paymentId }]
  return [customer, id, paymentId, ...payloads.map((payload) => JSON.stringify(payload))]
}

export async function worker(options, onHandled) {
  async function loop(redis) {
    let held = { lease: '', steps: [] }
    for (;;) {
      const lease = randomUUID()
      const [results, batch] = await redis.commitAndClaim(Date.now(), held.lease, lease, held.steps)
      assert(!results.includes(-1), 'a lease was lost')
      onHandled(results.length)
      held = { lease, steps: batch.flatMap(book) }
      if (batch.length < batchSize) await sleep(pollMillis)
    }
  }
  for (let index = 0; index < options.connections; index++) void loop(await connect(options))
}

export async function read(options) {
  const redis = await connect(options)
  const stored = { balances: new Map(), receipts: [], timers: [] }
  for (const key of await redis.keys('accounts:*'))
    stored.balances.set(key.split(':')[1], JSON.parse(await redis.hget(key, 'value')).balance)
  for (const key of await redis.keys('receipts:*'))
    for (const [, [, data]] of await redis.xrange(key, '-', '+'))
      stored.receipts.push(JSON.parse(data))
  const payloads = await redis.hgetall('timers')
  for (const key of await redis.zrangebyscore('timers-due', Date.now() + 23 * 3_600_000, '+inf'))
    stored.timers.push(JSON.parse(payloads[key]).paymentId)
  await redis.quit()
  return stored
}
