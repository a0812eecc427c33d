// Reads "runs COUNT" or "turns ENTRIES" from stdin, and prints the CPU time of one run or turn.
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'

const [url, sdk] = process.argv.slice(2)
const { Queen, defineWorkflow } = createRequire(import.meta.url)(sdk)
const [concurrency, turns] = [64, 100]

function cpuMicros() {
  const { user, system } = process.cpuUsage()
  return user + system
}

const queen = new Queen(url)
const flow = queen.workflow(
  defineWorkflow(`cost-${process.pid}`, {}, async (ctx, entries) => {
    if (!entries) {
      for (let number = 0; number < 10; number++) await ctx.run('fast', () => 1)
      return null
    }
    await ctx.map('fill', Array(entries).keys(), () => 1, { concurrency })
    const times = []
    while (times.length <= turns) times.push(await ctx.run('measure', cpuMicros))
    return (times[turns] - times[0]) / turns
  }),
)
let nextId = 0
const execute = (entries) => flow.execute(nextId++, entries, { timeout: '10m' })

async function measureRuns(count) {
  const [end, startedAt] = [nextId + count, cpuMicros()]
  const call = async () => {
    while (nextId < end) await execute(0)
  }
  await Promise.all(Array.from({ length: concurrency }, call))
  return (cpuMicros() - startedAt) / count
}

void flow.worker({ concurrency }).run()
for await (const line of createInterface({ input: process.stdin })) {
  const [command, size] = line.split(' ')
  console.log(await (command === 'runs' ? measureRuns : execute)(Number(size)))
}
await queen.close()
