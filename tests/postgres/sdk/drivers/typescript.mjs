// typescript.mjs PACKAGE: an application that the tests control; see ../application.py.
import { EventEmitter, on } from 'node:events'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { createInterface } from 'node:readline'

const require = createRequire(join(process.argv[2], 'package.json'))
const { Pool } = require('pg')
const { NonRetryable, Queen, defineQueue, defineWorkflow } = require('queen-sdk')
const { Inbox, TransactionInbox, outbox } = require('queen-sdk/postgres')
const { decode, encode } = require('./dist/support/json.js')
const { context, propagation } = require('@opentelemetry/api')
const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks')
const { W3CTraceContextPropagator } = require('@opentelemetry/core')

context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
propagation.setGlobalPropagator(new W3CTraceContextPropagator())

const commands = new EventEmitter().setMaxListeners(0)
const write = (line) => process.stdout.write(`${encode(line)}\n`)
const ignore = () => undefined
const validate = (value) =>
  Number.isInteger(value) ? { value } : { issues: [{ message: 'not an integer' }] }
const integers = { '~standard': { version: 1, vendor: 'test', validate } }
const clients = new Map()
let calls = 0
let app

/** Executes the commands of a test's callback, and ends as that callback does. */
async function callBack(callback, scope, args = {}) {
  const call = ++calls
  const received = on(commands, String(call))
  write({ call, callback, args })
  for await (const [command] of received) {
    if (command.op === 'return') return scope.result
    if (command.op === 'throw') throw scope.error ?? new Error(command.message)
    await execute(command, scope)
  }
}

/** An adapter that parses the columns that look like JSON, as a plugin of Kysely does. */
const parsingJson = (sql) => ({
  async query(text, values) {
    const { rows } = await sql.query(text, values)
    for (const row of rows)
      for (const name in row) if (/^[[{]/.test(row[name])) row[name] = JSON.parse(row[name])
    return { rows }
  },
})

/** Tests share a client, because each new one starts a thread that costs more than most tests. */
function sharedClient(urls, caFile, tokenFile) {
  const key = JSON.stringify([urls, caFile, tokenFile])
  if (!clients.has(key)) {
    const tls = caFile ? { ca: readFileSync(caFile) } : undefined
    clients.set(key, new Queen({ urls, tls, bearerTokenFile: tokenFile, handleSignals: false }))
  }
  return clients.get(key)
}

function runWorker(worker) {
  app.workers.push(worker)
  void worker.run()
}

const operations = {
  open({ database, urls, caFile, tokenFile, options }) {
    const pool = new Pool({ connectionString: database, max: 4 })
    const inbox = new Inbox(pool, options)
    const queen = sharedClient(urls, caFile, tokenFile)
    app = { pool, inbox, queen, options, workers: [], settings: { schema: options.schema } }
  },
  close() {
    // Closing can take seconds, and does not disturb the next test.
    const { workers, pool } = app
    void Promise.all(workers.map((worker) => worker.stop())).then(() => pool.end())
  },
  check: () => app.inbox.check(),
  skipped: () => app.inbox.skipped,
  worker({ queue, callback, hook, stateless, options }) {
    if (hook) options.onDeadLetter = (message, error, step) => callBack(hook, { step })
    const handle = ({ data, partition }, step) => callBack(callback, { step }, { data, partition })
    if (!stateless) options.state = { ns: queue, initial: [], forever: true }
    runWorker(app.queen.worker(queue, { ...options, onEvent: ignore }, handle))
  },
  workflow({ name, callback, distinct_names: distinctNames }) {
    const workflow = defineWorkflow(name, { distinctNames }, async (ctx, data) => {
      const call = (step) => callBack(callback, { step }, { data, partition: ctx.id })
      if (Array.isArray(data))
        return ctx.call('child', defineWorkflow(data[0], {}, ignore), data[1])
      if (data === 'signalled') data = (await ctx.receive('amount')).value
      if (data === 'twice') await ctx.run('only', call)
      const result = await ctx.run('only', call)
      return data === 'restart' ? ctx.restart('restarted') : result
    })
    runWorker(app.queen.workflow(workflow).worker())
  },
  async transaction({ callback, trace }, { step }) {
    const sql = (await app.pool.connect()).on('error', ignore)
    try {
      await sql.query('BEGIN')
      await context.with(propagation.extract(context.active(), trace), () =>
        callBack(callback, { step, sql }),
      )
      await sql.query('COMMIT')
    } catch (error) {
      sql.release(true)
      throw error
    }
    sql.off('error', ignore).release()
  },

  query: async ({ text }, { sql }) => (await sql.query({ text, rowMode: 'array' })).rows?.[0]?.[0],
  publish: ({ queue, data, typed, definition, options }, { sql }) =>
    outbox(sql, app.settings).push(
      defineQueue(queue, typed ? { schema: integers } : definition),
      data,
      options,
    ),
  async publish_after({ text }) {
    const sql = await app.pool.connect()
    try {
      await sql.query(text)
      return await outbox(sql).push('q', 1)
    } finally {
      await sql.query('COMMIT')
      sql.release()
    }
  },
  /** Runs `text`, and with `overlap` another push, after `position` statements of a push. */
  async publish_interrupted({ text, position, overlap }) {
    const sql = await app.pool.connect()
    const query = async (...statement) => {
      if (position-- === 0) {
        await sql.query(text)
        if (overlap) await outbox(sql).push('q', 2)
      }
      return sql.query(...statement)
    }
    try {
      await sql.query('BEGIN; SAVEPOINT s')
      return await outbox({ query }).push('q', 1)
    } finally {
      await sql.query(position < 0 ? 'COMMIT' : 'ROLLBACK')
      sql.release()
    }
  },
  start: ({ name, run, data }, { step, sql }) =>
    defineWorkflow(name, {}, ignore)
      .within(step ?? outbox(sql))
      .start(run, data),
  inbox({ callback, options }, scope) {
    const apply = (sql) => {
      scope.lastInboxSql = sql
      return callBack(callback, { step: scope.step, sql })
    }
    return app.inbox.transaction(scope.step, apply, options)
  },
  start_inbox: (command, scope) =>
    void Promise.resolve(command.hook && callBack(command.hook, { step: scope.step }))
      .then(() => operations.inbox(command, scope))
      .catch(ignore),
  once({ callback, same_inbox, options: { pool, ...options } }, { step, sql }) {
    if (!same_inbox) app.lastInbox = new TransactionInbox({ pool: pool && app.pool })
    return app.lastInbox.once(
      step,
      pool ? parsingJson(sql) : sql,
      () => callBack(callback, { step, sql }),
      options,
    )
  },
  async abandon({ options }, { step }) {
    const sql = await app.pool.connect()
    await sql.query('BEGIN')
    await new TransactionInbox({ pool: app.pool }).once(step, sql, () => 1, options)
    sql.release()
  },
  async hold() {
    app.held = await Promise.all(Array.from({ length: 4 }, () => app.pool.connect()))
  },
  async once_on_held({ text, value, options }, { step }) {
    const [sql] = app.held
    const inbox = new TransactionInbox({ pool: app.pool, ...app.options })
    await sql.query('BEGIN')
    const result = await inbox.once(step, sql, () => value, options)
    await sql.query(text)
    return result
  },
  release: () => app.held.forEach((sql) => sql.release()),
  straggle: ({ text }, { lastInboxSql }) => lastInboxSql.query(text).then(ignore),
  push: ({ queue, data, partition }, { step }) => step.push(queue, data, { partition }),
  delay: ({ queue, data }, { step }) => step.push(queue, data, { delay: '1s' }),
  give_up: () => Promise.reject(new NonRetryable('given up')),
  mutate: (_, { step }) => step.state.push(1),
  key: (_, { step }) => step.key,
  result: ({ value }, scope) => void (scope.result = value),
}

async function execute(command, scope) {
  try {
    write({ id: command.id, result: await operations[command.op](command, scope) })
  } catch (error) {
    scope.error = error
    write({ id: command.id, error: { message: String(error), code: error.code?.toLowerCase() } })
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const command = decode(line)
  if (command.in) commands.emit(String(command.in), command)
  else void execute(command, {})
}
process.exit()
