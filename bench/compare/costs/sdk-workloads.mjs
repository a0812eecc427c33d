// Workloads whose worker and producer use the SDK, each in a process of its own.
import assert from 'node:assert/strict'
import { read } from '../payments/systems/queen.mjs'
import { payments, verify } from '../payments/workload.mjs'
import { startChild } from '../support/children.mjs'
import { createClient } from '../support/servers/queen.mjs'

async function startClients(script, options, env) {
  const start = () => startChild(new URL(script, import.meta.url), 'queen', options, env)
  const [worker, producer] = await Promise.all([start(), start()])
  await worker.send('work')
  await producer.send('connect')
  return { worker, producer }
}

export async function payment({ server, options, env, count, measure }) {
  const { worker, producer } = await startClients('../payments/child.mjs', options, env)
  const loads = []
  return {
    async slice(number) {
      const load = { phase: `s${number}-`, count }
      loads.push(load)
      await Promise.all([producer.send('prepare', load), worker.send('expect', load)])
      return measure({ server, worker, producer }, count, () =>
        Promise.all([producer.send('produce'), worker.send('drain')]),
      )
    },
    verify: async () => verify(loads.flatMap(payments), await read(options, ['s'])),
  }
}

export async function job({ server, options, env, count, measure }) {
  const { worker, producer } = await startClients('job-child.mjs', options, env)
  return {
    slice: () =>
      measure({ server, worker, producer }, count, () =>
        Promise.all([producer.send('produce', count), worker.send('drain', count)]),
      ),
    async verify() {
      const queen = createClient(options)
      assert.equal((await queen.admin.getQueueDepth('jobs', 'bench')).pending, 0)
      await queen.close()
    },
  }
}

/** The figures are per function. The producer checks the result of each run. */
export async function workflow({ server, options, env, count, measure }) {
  const { worker, producer } = await startClients('../workflows/child.mjs', options, env)
  return {
    slice: (number) =>
      measure({ server, worker, producer }, count * options.functions, () =>
        producer.send('execute', { phase: `s${number}-`, count }),
      ),
  }
}
