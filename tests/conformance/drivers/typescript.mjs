// The driver of the TypeScript SDK. Usage: node typescript.mjs <folder of the built package>
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'
import { interpret } from './typescript_programs.mjs'

const load = (path) => createRequire(import.meta.url)(process.argv[2] + path)
const sdk = load('')
const { Queen, defineQueue, defineWorkflow, NonRetryable, RetryAfter } = sdk

const forever = { forever: true }
const objects = new Map()
const messages = new Map()
const inboxes = new Map()
let calls = 0

// Integers beyond the safe range pass through JSON as strings with this prefix.
const bigPrefix = 'bigint:'

function parse(line) {
  if (!/\d{16}/.test(line)) return JSON.parse(line)
  const quoted = line.replace(/"(?:[^"\\]|\\.)*"|-?\d[\d.e+-]*/g, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(+token) ? `"${bigPrefix}${token}"` : token,
  )
  return JSON.parse(quoted, (_, value) =>
    value?.startsWith?.(bigPrefix) ? BigInt(value.slice(bigPrefix.length)) : value,
  )
}

function write(line) {
  const text = JSON.stringify(line, (_, value) =>
    typeof value === 'bigint' ? bigPrefix + value : value,
  )
  process.stdout.write(`${text.replace(/"bigint:(-?\d+)"/g, '$1')}\n`)
}

const present = (options) =>
  Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
const duration = (millis) => (millis === undefined ? undefined : `${millis}ms`)
const discard = async (result) => void (await result)

const objectSchema = {
  '~standard': {
    version: 1,
    vendor: 'conformance',
    validate: (value) =>
      value?.constructor === Object
        ? { value }
        : { issues: [{ message: 'the schema expects an object' }] },
  },
}

const toQueue = ({ name, options, schema }) =>
  defineQueue(name, present({ ...options, schema: schema ? objectSchema : undefined }))
const describe = ({ id, data, partition, deliveryAttempt }) => ({
  id,
  data,
  partition,
  deliveryAttempt,
})
const keep = (message) => (messages.set(message.id, message), describe(message))
const builder = ({ client, queue }) => objects.get(client).queue(toQueue(queue))
const reader = (command) =>
  builder(command).group(command.group).subscriptionMode('all').batch(command.batch)

const toItem = ({ delayMs, ...item }) => present({ ...item, delay: duration(delayMs) })

function selection(command) {
  const queue = builder(command)
  if (command.group) queue.group(command.group)
  return command.partition ? queue.partition(command.partition) : queue
}

function execute(command, step) {
  const run = () => commands[command.op](command, step)
  return command.outside ? step.outside(run) : run()
}

async function replyTo(command, step) {
  try {
    write({ id: command.id, result: (await execute(command, step)) ?? null })
  } catch ({ message, code, status }) {
    write({ id: command.id, error: { message, code, status } })
  }
}

/** Commands run in this loop, so that they share the asynchronous context of the SDK's call. */
async function callBack(callback, args, step) {
  const call = ++calls
  const inbox = { commands: [], wake() {} }
  inboxes.set(call, inbox)
  write({ call, callback, args })
  for (;;) {
    if (inbox.commands.length === 0) await new Promise((resolve) => (inbox.wake = resolve))
    const command = inbox.commands.shift()
    if (command.op === 'return' || command.op === 'throw') {
      inboxes.delete(call)
      if (command.op === 'throw') throw toError(command)
      return command.value ?? undefined
    }
    await replyTo(command, step)
  }
}

function toError({ kind, message, cause, delayMs }) {
  const options = cause ? { cause: new Error(cause) } : undefined
  if (kind === 'retry_after') return new RetryAfter(duration(delayMs), message, options)
  return new (kind === 'non_retryable' ? NonRetryable : Error)(message, options)
}

function createClient(command) {
  const { tokenFile, caFile } = command
  return new Queen(
    present({
      urls: command.urls,
      timeoutMillis: command.timeoutMs,
      retryDelayMillis: command.retryDelayMs,
      tls: caFile && { ca: readFileSync(caFile) },
      bearerToken: tokenFile && (() => readFileSync(tokenFile, 'utf8')),
      retryAttempts: command.impatient ? 1 : undefined,
      retry429: command.impatient ? { maxAttempts: 1 } : undefined,
      handleSignals: command.handleSignals,
    }),
  )
}

function createTransaction({ client, acks, pushes = [], incr, guard, strict, ...rest }) {
  const transaction = objects.get(client).transaction()
  const acked = acks?.map((id) => messages.get(id))
  if (acked) transaction.ack(acked, 'completed', { through: rest.through })
  if (rest.once) transaction.once(rest.once.ns, rest.once.key, forever)
  for (const { queue, ...item } of pushes) transaction.queue(toQueue(queue)).push([toItem(item)])
  if (incr) transaction.kv.incr(incr.ns, incr.key, 1, forever)
  if (guard) transaction.guard(objects.get(guard))
  if (strict) transaction.strict()
  return transaction
}

function createBuffer(command) {
  return builder(command).buffer(
    present({
      messageCount: command.messageCount,
      timeMillis: command.timeMs,
      retryDelayMillis: command.retryDelayMs,
      onBufferError(items, error) {
        for (const { payload } of items)
          write({ event: 'dropped', buffer: command.name, data: payload, error: error.message })
      },
    }),
  )
}

function consume(command) {
  const controller = new AbortController()
  objects.set(command.name, controller)
  const source = reader(command).each()
  if (command.limit) source.limit(command.limit)
  if (command.autoAck === false) source.autoAck(false)
  if (command.commitOnDelivery) source.commitOnDelivery()
  const handle = (message) => callBack(command.handler, { message: keep(message) })
  const timeout = duration(command.timeoutMs)
  const operation = source.consume(handle, { signal: controller.signal, timeout })
  if (command.onError) {
    operation.onError((message, error) =>
      callBack(command.onError, { message: describe(message), error: error.message }),
    )
  }
  return operation
}

function createWorker(command) {
  async function handle(message, step) {
    if (command.handler)
      await callBack(command.handler, { message: describe(message), key: step.key }, step)
    else for (const operation of message.data.ops) await execute(operation, step)
  }
  function onDeadLetter(message, error, step) {
    const args = { message: describe(message), key: step.key, error: error.message }
    return callBack(command.onDeadLetter, args, step)
  }
  function onEvent({ type, message, messages = [message], error }) {
    const event = type.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
    for (const each of messages)
      write({ event, worker: command.name, data: each?.data, error: error?.message })
  }
  const limits = { initial: duration(command.backoffMs), max: duration(command.backoffMaxMs) }
  const options = present({
    group: command.group,
    state: command.state && { ...command.state, ...forever },
    where: command.where,
    onceField: command.onceField,
    concurrency: command.concurrency,
    batch: command.batch,
    lease: duration(command.leaseMs),
    timeout: duration(command.timeoutMs),
    grace: duration(command.graceMs),
    backoff: (limits.initial ?? limits.max) && present(limits),
    retry: command.retryForever ? 'forever' : undefined,
    onDeadLetter: command.onDeadLetter && onDeadLetter,
    onEvent,
  })
  return objects.get(command.client).worker(toQueue(command.queue), options, handle)
}

function createWorkflow({ client, workflowName, program, options }) {
  const { input, signals, ...settings } = options
  const schemas = present({
    input: input ? objectSchema : undefined,
    signals: signals && Object.fromEntries(signals.map((name) => [name, objectSchema])),
  })
  const code = (ctx, input) => interpret(sdk, callBack, ctx, input, program)
  const definition = defineWorkflow(workflowName, { ...settings, ...schemas }, code)
  return { definition, runs: objects.get(client).workflow(definition) }
}

function createWorkflowWorker({ workflow, options, withoutResultLease, withoutCache }) {
  if (withoutCache)
    load('/dist/workflow/replay-cache.js').ReplayCache.prototype.keep = (_, { replay }) =>
      replay.close()
  if (withoutResultLease) {
    const { prototype } = load('/dist/workflow/run.js').Run
    const { save } = prototype
    prototype.save = function (...args) {
      this.record.resultLease = null
      save.apply(this, args)
    }
  }
  return objects.get(workflow).runs.worker({ ...options, onEvent() {} })
}

function block({ until }) {
  const cell = new Int32Array(new SharedArrayBuffer(4))
  while (!existsSync(until)) Atomics.wait(cell, 0, 0, 20)
}

const creates = (create) => (command) => void objects.set(command.name, create(command))

/** Without messages, no response can be on its way, so the pop need not drain for two seconds. */
function stopWorker({ worker, idle }) {
  if (!idle) return objects.get(worker).stop()
  const sockets = load('/dist/http/sockets.js')
  const { halfClose } = sockets
  sockets.halfClose = sockets.reset
  const stopped = objects.get(worker).stop()
  sockets.halfClose = halfClose
  return stopped
}

const commands = {
  client: creates(createClient),
  close: ({ client }) => objects.get(client).close(),
  create: (command) => discard(builder(command).create()),
  push: async (command) =>
    (await builder(command).push(command.items.map(toItem))).map(({ status, jobName }) => ({
      jobName,
      duplicate: status === 'duplicate',
    })),
  pop: async (command) => (await reader(command).wait(false).pop()).map(keep),
  ack: async ({ client, message, status, through }) =>
    (await objects.get(client).ack(messages.get(message), status, { through })).success,
  'job.status': (command) => selection(command).job(command.job).status(),
  'job.cancel': (command) => selection(command).job(command.job).cancel(),
  'job.retry': (command) => selection(command).job(command.job).retry(),
  'job.replay': (command) => selection(command).job(command.job).replay(),
  'jobs.cancel': (command) =>
    selection(command).cancelJobs(command.status ? { status: command.status } : {}),
  'jobs.schedule': ({ client, queue, key }) =>
    objects.get(client).timer(queue.name).key(key).cron('@yearly').payload(1).ensure(),
  'jobs.unschedule': ({ client, queue, key }) =>
    objects.get(client).timer(queue.name).key(key).cancel(),
  'jobs.limit': ({ client, queue, group, limit }) =>
    objects.get(client).admin.ensureFlowPolicy(group, queue.name, { concurrency: limit }),
  jobs: ({ status, limit, after, ...command }) => selection(command).jobs({ status, limit, after }),
  'jobs.retry': (command) => selection(command).retryJobs(),
  transaction: creates(createTransaction),
  commit: async ({ transaction }) => (await objects.get(transaction).commit()).success,
  buffer: creates(createBuffer),
  'buffer.push': ({ buffer, items }) => discard(objects.get(buffer).push(items.map(toItem))),
  'buffer.flush': ({ buffer }) => objects.get(buffer).flushBuffer(),
  consume,
  'consume.stop': ({ consumer }) => objects.get(consumer).abort(),
  lock: creates(({ client, key, ttlMs }) =>
    objects.get(client).lock(key, { ttl: duration(ttlMs) }),
  ),
  'lock.acquire': ({ lock }) => objects.get(lock).acquire(),
  'lock.renew': ({ lock }) => objects.get(lock).renew(),
  'lock.release': ({ lock }) => objects.get(lock).release(),
  'lock.run': async ({ lock, body, wait }) =>
    (await objects.get(lock).run(() => callBack(body, {}), { wait })).acquired,
  worker: creates(createWorker),
  'worker.run': ({ worker }) => objects.get(worker).run(),
  'worker.stop': stopWorker,
  'worker.health': ({ worker }) => objects.get(worker).health(),
  workflow: creates(createWorkflow),
  'workflow.worker': creates(createWorkflowWorker),
  'workflow.call': ({ workflow, method, args, options }) =>
    objects
      .get(workflow)
      .runs[method](...args, options.at ? { ...options, at: new Date(options.at) } : options),
  'step.workflow'({ workflow, method, args }, step) {
    const calls = objects.get(workflow).definition.within(step)
    calls[method](...args)
  },
  block,
  'step.state': (_, step) => step.state,
  'step.setState': ({ value }, step) => void (step.state = value ?? undefined),
  'step.push': ({ queue, data, partition, headers, delayMs }, step) =>
    step.push(toQueue(queue), data, toItem({ partition, headers, delayMs })),
  'step.schedule': ({ queue, key, data, delayMs, everyMs }, step) => {
    const timing = present({ delay: duration(delayMs), every: duration(everyMs) })
    step.schedule(toQueue(queue), key, data, timing)
  },
  'step.cancel': ({ queue, key }, step) => step.cancel(toQueue(queue), key),
  'step.get': ({ ns, key }, step) => step.kv.get(ns, key),
  'step.put': ({ ns, key, value }, step) => step.kv.put(ns, key, value, forever),
  'step.delete': ({ ns, key }, step) => step.kv.delete(ns, key),
  'step.incr': ({ ns, key, delta, max }, step) =>
    step.kv.incr(ns, key, delta, present({ max, ...forever })),
  'step.once': ({ key, unawaited }, step) => {
    const result = step.once(key, forever)
    return unawaited ? Boolean(result) : result
  },
  'step.guard': ({ lock }, step) => step.guard(objects.get(lock)),
  'step.aborted': async (_, { signal }) => {
    if (!signal.aborted) await once(signal, 'abort')
    return signal.reason
  },
}

createInterface({ input: process.stdin }).on('line', (line) => {
  const command = parse(line)
  const inbox = inboxes.get(command.in)
  if (!inbox) return void replyTo(command)
  inbox.commands.push(command)
  inbox.wake()
})
