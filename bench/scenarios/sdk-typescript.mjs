// Compares the TypeScript worker with a plain pop, get and commit loop at the same concurrency.
// Each message updates its partition's state and pushes one message. The two run in turn, each on
// a fresh broker. CPU is that of this process, including the lease keeper's thread.
//
//   (cd net/sdk/typescript && npm ci && npm run build)
//   bench/run sdk-typescript [messages=N] [partitions=N] [concurrency=N] [runs=N]
import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { startBroker } from '../../net/sdk/typescript/dist/testing/index.mjs'

const defaults = { messages: 50_000, partitions: 1000, concurrency: 8, runs: 3 }
const { values } = parseArgs({
  options: Object.fromEntries(Object.keys(defaults).map((name) => [name, { type: 'string' }])),
})
const { messages, partitions, concurrency, runs } = Object.fromEntries(
  Object.entries({ ...defaults, ...values }).map(([name, value]) => [name, Number(value)]),
)

async function plainLoop(queen) {
  let unclaimed = messages
  const input = queen.queue('input').group('bench').subscriptionMode('all').autopilot(false)
  const loop = async () => {
    while (unclaimed-- > 0) {
      const [message] = await input.pop()
      const { value = 0, version = 0 } = await queen.kv.get('counts', message.partition)
      await queen
        .transaction()
        .ack(message)
        .kv.put('counts', message.partition, value + 1, {
          forever: true,
          expect: version,
          required: true,
        })
        .queue('output')
        .partition(message.partition)
        .push({ data: message.data })
        .commit()
    }
  }
  await Promise.all(Array.from({ length: concurrency }, loop))
}

function worker(queen) {
  return new Promise((resolve, reject) => {
    let committed = 0
    const onEvent = (event) => {
      if (event.type === 'committed' && (committed += event.messages.length) === messages) resolve()
    }
    queen
      .worker(
        'input',
        {
          group: 'bench',
          concurrency,
          state: { ns: 'counts', initial: 0, forever: true },
          onEvent,
        },
        ({ data }, step) => {
          step.state++
          step.push('output', data)
        },
      )
      .run()
      .catch(reject)
  })
}

async function measure(contender) {
  const broker = await startBroker({ env: { QUEEN_CLOCK: 'system' } })
  try {
    const { queen } = broker
    await queen.queue('input').config({ deliveryLimit: 5 }).create()
    const items = Array.from({ length: messages }, (_, n) => ({
      data: { n },
      partition: `p${n % partitions}`,
    }))
    for (let n = 0; n < messages; n += 1000)
      await queen.queue('input').push(items.slice(n, n + 1000))

    const [startedAt, cpuBefore] = [performance.now(), process.cpuUsage()]
    await contender(queen)
    const [seconds, cpu] = [(performance.now() - startedAt) / 1000, process.cpuUsage(cpuBefore)]

    let counted = 0
    for await (const { value } of queen.kv.listAll('counts', 'p')) counted += value
    assert.equal(counted, messages)
    assert.equal((await queen.admin.getQueueDepth('output')).pending, messages)
    const rate = messages / seconds
    console.log(
      `${contender.name.padEnd(9)} ${rate.toFixed(0).padStart(7)} messages/s ${((cpu.user + cpu.system) / messages).toFixed(0).padStart(5)} us client CPU per message`,
    )
    return rate
  } finally {
    await broker.stop()
  }
}

console.log(`${messages} messages over ${partitions} partitions, concurrency ${concurrency}`)
const ratios = []
for (let run = 0; run < runs; run++)
  ratios.push((await measure(worker)) / (await measure(plainLoop)))
console.log(
  `worker / plain loop: ${ratios.sort((a, b) => a - b)[runs >> 1].toFixed(1)} (median of ${runs})`,
)
