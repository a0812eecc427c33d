// Runs the TypeScript snippets of the guides that are not excerpts of an example.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { compileFunction } from 'node:vm'
import { defineQueue, NonRetryable } from 'queen-sdk'
import { testBroker } from './support/helpers.mjs'

const broker = await testBroker()
const { queen } = broker
after(() => broker.stop())

function snippet(guide, heading) {
  const text = readFileSync(new URL(`../../../../docs/guides/${guide}.md`, import.meta.url), 'utf8')
  return /```ts\n(.*?)```/s.exec(text.split(`## ${heading}\n`)[1])[1]
}

const evaluate = (code, scope) =>
  compileFunction(`return (async () => {${code}})()`, Object.keys(scope))(...Object.values(scope))

test('one job is cancelled, and delayed jobs are scheduled', async () => {
  const emails = defineQueue('emails', { unordered: true })
  const queue = queen.queue(emails)
  const scope = { queen, queue, emails, email: { to: 'ada@example.com' } }
  const statusOf = async (name) => (await queue.job(name).status()).status
  const cancelled = await evaluate(`${snippet('jobs', 'One job')} return jobName`, scope)
  assert.equal(await statusOf(cancelled), 'cancelled')

  const [inProducer, inHandler] = snippet('jobs', 'Delaying a job').split('\n')
  await evaluate(inProducer, scope)
  let staged
  const worker = queen.worker('signups', { group: 'guide' }, async (_, step) => {
    staged = await evaluate(`${inHandler}\nreturn name`, { ...scope, step })
  })
  void worker.run()
  await queen.queue('signups').push(1)
  await broker.settle()
  for (const name of ['Default/reminder-7', staged]) assert.equal(await statusOf(name), 'scheduled')
})

test('a cron job that is declared twice is kept', async () => {
  const code = `return ${snippet('scheduling', 'Cron jobs')}`
  for (const status of ['scheduled', 'kept'])
    assert.equal((await evaluate(code, { queen })).status, status)
})

test('a dead letter is reported', async () => {
  const charge = () => Promise.reject(new NonRetryable('declined'))
  const scope = { queen, charges: 'charges', orderEvents: 'events', charge }
  void (await evaluate(`return ${snippet('retries', 'Compensating')}`, scope)).run()
  await queen.queue('charges').push(1)
  await broker.settle()
  const [event] = await broker.messages('events')
  assert.deepEqual(event.data, { type: 'charge-failed', reason: 'declined' })
})
