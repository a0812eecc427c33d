// A client or a worker process. main.mjs sends it commands and waits for each reply.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { serveCommands } from '../support/children.mjs'

const system = await import(`./systems/${process.argv[2]}.mjs`)
const options = JSON.parse(process.argv[3])
let client

/** The workflow. `run(fn)` is the system's durable call of a function. */
async function countUp(run, total) {
  for (let index = 0; index < options.functions; index++) total = await run(async () => total + 1)
  return total
}

const commands = {
  work: () => system.work(options, countUp),
  connect: async () => (client = await system.connect(options)),
  async execute({ phase, count }) {
    let next = 0
    async function lane() {
      while (next < count) {
        const input = next++
        // Scattered ids, because ascending keys would favour sorted stores.
        const id = createHash('sha256').update(`${phase}${input}`).digest('hex').slice(0, 16)
        if (client.submit) await client.submit(id)
        else assert.equal(await client.execute(id, input), input + options.functions)
      }
    }
    await Promise.all(Array.from({ length: options.concurrency }, lane))
  },
  drain: (steps) => system.drain?.(steps),
}

serveCommands(commands)
