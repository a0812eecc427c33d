// The simulated application, as in application.py. Usage: node application.mjs <built package>
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'

const { Queen, defineWorkflow, Cancelled, NonRetryable, StepFailed } = createRequire(
  import.meta.url,
)(process.argv[2])

const write = (line) => process.stdout.write(`${JSON.stringify(line)}\n`)
const mapValues = (object, convert) =>
  Object.fromEntries(Object.entries(object).map(([key, value]) => [key, convert(value)]))

/** The workers of one simulation, and the provider that their functions call. */
class Deployment {
  hanging = new Set()
  #reported = new Set()
  #workers = []

  constructor(client, settings) {
    this.settings = settings
    this.padding = settings.large ? ' '.repeat(40_000) : ''
    const options = { version: settings.version, retention: '3d' }
    const code = (ctx, input) => new Program(this, ctx).execute(input)
    this.definitions = mapValues(settings.workflows, (name) => defineWorkflow(name, options, code))
    this.runs = mapValues(this.definitions, (definition) => client.workflow(definition))
  }

  work() {
    this.#workers = Object.values(this.runs).map((runs) => runs.worker({ lease: '1h' }))
    for (const worker of this.#workers) void worker.run()
  }

  async stop() {
    await Promise.all(this.#workers.map((worker) => worker.stop()))
  }

  update(settings) {
    Object.assign(this.settings, settings)
    if (this.settings.released) for (const release of this.hanging) release()
    return this.hanging.size
  }

  report(event, fields) {
    write({ event, worker: this.settings.workflows.parent, ...fields })
  }

  /** A replay repeats its observations. */
  observe(event, fields) {
    const key = JSON.stringify([event, fields])
    if (!this.#reported.has(key)) this.report(event, fields)
    this.#reported.add(key)
  }

  async pay(step, { provider }, op, payment) {
    const { keyed, repaired, crashed, released, effects } = this.settings
    const fails = provider === 'down' && !repaired
    this.report('call', { op, payment, key: keyed ? step.key : null, fails })
    if (fails) throw new Error('the provider is down')
    if (provider === 'declines') throw new NonRetryable('declined')
    if (provider === 'crashes' && !crashed) process.exit(9)
    if (provider === 'slow' && !released) await this.#hang(step.signal)
    step.push(effects, payment, { partition: 'p' })
    return payment + this.padding
  }

  async #hang(signal) {
    let release
    signal.throwIfAborted()
    await new Promise((resolve) => {
      this.hanging.add((release = resolve))
      signal.addEventListener('abort', resolve)
    })
    this.hanging.delete(release)
    signal.throwIfAborted()
  }
}

const shield = ({ shielded }) => (shielded ? { cancellable: false } : {})
const policy = ({ attempts = 1, ...node }) => ({
  attempts: attempts ?? Infinity,
  backoff: '30s',
  timeout: '1h',
  ...shield(node),
})
const isOutcome = (error) => error instanceof Cancelled || error instanceof StepFailed

/** One replay. A node's `op` is its path from the root run, and the id of its payment. */
class Program {
  /** The first operation that has thrown `Cancelled` in this replay. */
  #cancelled = ''

  constructor(deployment, ctx) {
    this.deployment = deployment
    this.ctx = ctx
  }

  async execute({ path, phases: [phase, ...phases] }) {
    path ??= this.ctx.id
    this.deployment.observe('run', { run: this.ctx.id, path, at: +this.ctx.now() })
    await this.#evaluate(phase, path)
    return phases.length ? this.ctx.restart({ path, phases }) : path + this.deployment.padding
  }

  #name(kind, op) {
    return this.deployment.settings.hasOneLanguage ? kind : op.slice(-60)
  }

  #evaluate(node, path) {
    return this[node.kind](node, `${path}/${node.id}`)
  }

  async #observed(kind, { id, shielded = false, ms = null }, op, operation) {
    const { ctx, deployment } = this
    const fields = { shielded, ms, node: id, cancelled: this.#cancelled }
    deployment.observe('open', { op, kind, run: ctx.id, at: +ctx.now(), ...fields })
    try {
      const value = await operation
      deployment.observe('end', { op, outcome: 'ok' })
      return value
    } catch (error) {
      if (error instanceof Cancelled) this.#cancelled ||= op
      if (isOutcome(error)) deployment.observe('end', { op, outcome: error.name })
      throw error
    }
  }

  #received(expected, value) {
    this.deployment.observe('result', { run: this.ctx.id, expected, value: value.trimEnd() })
  }

  #function(node, op, payment) {
    const pay = (step) => this.deployment.pay(step, node, op, payment)
    return this.ctx.run(this.#name('pay', op), pay, policy(node))
  }

  #timer(node, op) {
    return this.ctx.sleep(this.#name('sleep', op), `${node.ms}ms`, shield(node))
  }

  async pay(node, op, payment = op) {
    this.#received(
      payment,
      await this.#observed('pay', node, op, this.#function(node, op, payment)),
    )
  }

  async sleep(node, op) {
    await this.#observed('sleep', node, op, this.#timer(node, op))
  }

  async deadline(node, op) {
    const race = this.ctx.race([this.#function(node, op, op), this.#timer(node, op)])
    const { index, value } = await this.#observed('deadline', node, op, race)
    if (index === 0) this.#received(op, value)
  }

  async map(node, op) {
    const items = Array.from({ length: node.count }, (_, index) => `${op}.${index}`)
    const pay = (item, step) => this.deployment.pay(step, node, op, item)
    const results = this.ctx.map(this.#name('map', op), items, pay, policy(node))
    for (const [index, result] of (await this.#observed('map', node, op, results)).entries()) {
      if (result instanceof StepFailed) throw result
      this.#received(items[index], result)
    }
  }

  async #nextSignal(node, op) {
    const name = `signal-${node.id}`
    if (node.style === 'plain') return await this.ctx.receive(name)
    if (node.style === 'timeout') return await this.ctx.receive(name, { timeout: `${node.ms}ms` })
    const rivals = [this.ctx.receive(name), this.#timer(node, op)]
    if (node.style === 'race') return (await this.ctx.race(rivals)).value
    return await new Promise((resolve, reject) => {
      for (const rival of rivals) rival.then(resolve, reject)
    })
  }

  async serve(node, op) {
    for (let index = 0; index < node.count; index++) {
      const turn = `${op}.${index}`
      const signal = await this.#observed('receive', node, turn, this.#nextSignal(node, turn))
      if (!signal) continue
      this.deployment.observe('signal', { value: signal.value })
      await this.pay(node, `${turn}.pay`, signal.value)
      if (signal.value.startsWith('request')) signal.reply(signal.value)
    }
  }

  async child(node, op) {
    const input = { path: op, phases: [{ kind: 'seq', id: 0, body: node.body }] }
    const { child } = this.deployment.definitions
    const result = this.ctx.call(this.#name('child', op), child, input, shield(node))
    if (!node.ms) return this.#received(op, await this.#observed('child', node, op, result))
    const race = this.ctx.race([result, this.#timer(node, op)])
    const { index, value } = await this.#observed('child', node, op, race)
    if (index === 0) this.#received(op, value)
  }

  async seq({ body }, op) {
    for (const each of body) await this.#evaluate(each, op)
  }

  async all({ body }, op) {
    await Promise.all(body.map((each) => this.#evaluate(each, op)))
  }

  async settled({ body }, op) {
    for (const { reason } of await Promise.allSettled(body.map((each) => this.#evaluate(each, op))))
      if (reason) throw reason
  }

  async joined(node, op) {
    const finished = this.#function(node, op, op)
    const branch = async (each, index) => {
      await Promise.all(index ? [] : [finished])
      await this.#evaluate(each, op)
    }
    await this.#observed('pay', node, op, finished)
    await Promise.all(node.body.map(branch))
  }

  async fan(node, op) {
    const branch = (_, index) => {
      const body = node.body.map((each) => ({ ...each, ms: (each.ms ?? 0) * (index + 1) }))
      return this.seq({ body }, `${op}.${index + 1}`)
    }
    await Promise.all(Array.from({ length: node.count }, branch))
  }

  async guard({ body: [work, undo], rethrows, id }, op) {
    try {
      const result = this.#evaluate(work, op)
      await (id % 2 ? Promise.any([result]) : result)
    } catch (error) {
      this.deployment.observe('undo', { work: `${op}/${work.id}`, isSkipped: !isOutcome(error) })
      if (isOutcome(error)) await this.#evaluate(undo, op)
      if (rethrows || !(error instanceof StepFailed)) throw error
    }
  }

  async moved(node, op) {
    const isMoved = async () => {
      if (node.id % 2) await null
      return this.deployment.settings.version > 1 && this.ctx.patched(`move-${node.id}`)
    }
    if (!(await isMoved())) await this.pay(node, `${op}.before`, op)
    await this.seq(node, op)
    if (await isMoved()) await this.pay(node, `${op}.after`, op)
  }
}

let client, deployment
const log = (text) => deployment.report('log', { text: text.split('\n')[0] })

const commands = {
  deploy({ url, certificate, token, settings }) {
    client ??= new Queen({
      urls: [url],
      tls: { ca: readFileSync(certificate) },
      bearerToken: token,
      retryDelayMillis: 5,
      handleSignals: false,
      logger: { warn: log, error: log },
    })
    deployment = new Deployment(client, settings)
  },
  async disconnect() {
    await client?.close()
    client = undefined
  },
  work: () => deployment.work(),
  stop: () => deployment.stop(),
  update: ({ settings }) => deployment.update(settings),
  async call({ role, method, args, options }) {
    if (options.at) options.at = new Date(options.at)
    const result = await deployment.runs[role][method](...args, options)
    return typeof result === 'string' ? result.trimEnd() : null
  },
}

createInterface({ input: process.stdin })
  .on('line', async (line) => {
    const { id, op, ...command } = JSON.parse(line)
    try {
      write({ id, result: await commands[op](command) })
    } catch ({ message, name }) {
      write({ id, error: { message, code: name } })
    }
  })
  .on('close', () => process.exit(0))
