// Workflow code that evaluates a scenario's program. README.md defines the language.
import { randomUUID } from 'node:crypto'

function toValue(value) {
  if (value !== '<not JSON>') return value
  const cycle = []
  cycle.push(cycle)
  return cycle
}

/** One replay. The forms that are operations return the SDK's own promises, as `ctx.race` needs. */
export function interpret(
  { Cancelled, declareWorkflow, NonRetryable, StepFailed },
  callBack,
  ctx,
  input,
  program,
) {
  const seen = []
  const start = ([form, ...args]) => forms[form](...args)
  const evaluate = async (program) => (await start(program)) ?? null
  const forms = {
    run(name, callback, options) {
      const args = { id: ctx.id, seen: [...seen] }
      const fn = (step) =>
        callback ? callBack(callback, { ...args, key: step.key }, step).then(toValue) : name
      return ctx.run(name, fn, options)
    },
    items(count, callback, options) {
      const fn = (item, step) =>
        callback ? callBack(callback, { id: ctx.id, key: step.key, seen: [], item }, step) : item
      return ctx.map('item', Array(count).keys(), fn, options)
    },
    async every(...args) {
      const results = await forms.items(...args)
      for (const each of results) if (each instanceof StepFailed) throw each
      return results
    },
    async map(...args) {
      const results = await forms.items(...args)
      return results.map((each) => (each instanceof StepFailed ? each.reason : each))
    },
    until: (name, millis) => ctx.sleepUntil(name, new Date(millis)),
    patched: (name, program) => (ctx.patched(name) ? evaluate(program) : null),
    async moved(name, program, meanwhile, asks) {
      async function helper() {
        if (asks === 'task') await null
        return ctx.patched(name)
      }
      const ask = () => (asks === 'task' ? Promise.race([helper()]) : helper())
      const isMoved = await ask()
      if (!isMoved) await evaluate(program)
      await evaluate(meanwhile)
      if (asks === 'once' ? isMoved : await ask()) await evaluate(program)
    },
    answer: async (name, program) => (await ctx.receive(name)).reply(await evaluate(program)),
    progress: (value) => ctx.setProgress(value),
    cancelled: () => ctx.cancelled,
    refuse: async (name) => (await ctx.receive(name)).reject('refused'),
    async serve(limit) {
      let count = input
      while (count < limit && !ctx.shouldRestart) {
        const request = await ctx.receive('ask')
        request.reply([request.value, ++count])
      }
      return count < limit ? ctx.restart(count) : count
    },
    async branch(program, meanwhile) {
      const promise = evaluate(program)
      await evaluate(meanwhile)
      return promise
    },
    sleep: (name, duration, options) => ctx.sleep(name, duration, options),
    receive: (names, options) => ctx.receive(names, options),
    call: (name, id, data = input, options) => ctx.call(name, declareWorkflow(id), data, options),
    async race(...operations) {
      const { index, value = null } = await ctx.race(operations.map(start))
      return { index, value }
    },
    first: (...operations) =>
      Promise.race(operations.map((each, index) => start(each).then(() => index))),
    either: (...operations) => Promise.race(operations.map(start)),
    async keep(operation, rival, meanwhile) {
      const promise = start(operation)
      await Promise.race([promise, evaluate(rival)])
      await evaluate(meanwhile)
      return await promise
    },
    async again(operation, rival, meanwhile) {
      const promise = start(operation)
      for (let round = 0; round < 2; round++) {
        await Promise.race([promise, evaluate(rival)])
        await evaluate(meanwhile)
      }
    },
    then: (operation) => start(operation).then((value) => value),
    async poll(operation, rival, meanwhile) {
      const promise = start(operation)
      await Promise.race([promise, evaluate(rival)])
      await evaluate(meanwhile)
      return Promise.race([promise, 'open'])
    },
    async seq(...programs) {
      const values = []
      for (const program of programs) {
        values.push(await evaluate(program))
        seen.push(values.at(-1))
      }
      return values
    },
    last: async (...programs) => (await forms.seq(...programs)).at(-1),
    all: (...programs) => Promise.all(programs.map(evaluate)),
    catch: (program) => evaluate(program).catch(({ name }) => ({ caught: name })),
    compensate: (program, undo) =>
      evaluate(program).catch(async (error) => {
        await evaluate(undo)
        throw error
      }),
    guard: (program, undo) =>
      evaluate(program).catch(async (error) => {
        if (![StepFailed, NonRetryable, Cancelled].some((kind) => error instanceof kind))
          throw error
        await evaluate(undo)
        ctx.setProgress(error.op ?? null)
        throw error
      }),
    group: (...programs) => Promise.any(programs.map(evaluate)),
    since: (version, program) => (ctx.version >= version ? evaluate(program) : null),
    input: () => input,
    now: () => ctx.now().getTime(),
    value: toValue,
    async throw(kind) {
      class Declined extends NonRetryable {
        errors = undefined // A group has this field too.
      }
      throw new ({ non_retryable: NonRetryable, subclass: Declined }[kind] ?? Error)('thrown')
    },
    detach: async (operation) => void evaluate(operation),
    hang: () => new Promise(() => {}),
    random: () => ctx.sleep(randomUUID(), '1d'),
    async restart(program) {
      const value = await evaluate(program)
      return Array.isArray(input) ? [...input, value] : ctx.restart([value])
    },
    async count(program) {
      let count = input
      for (; !ctx.shouldRestart; count++) {
        const { name, value } = await ctx.receive(['next', 'stop'])
        if (name === 'stop') return count
        if (value !== count) throw new NonRetryable(`expected ${count}, but received ${value}`)
        await evaluate(program)
      }
      return ctx.restart(count)
    },
  }
  return evaluate(program)
}
