// A DBOS workflow on PostgreSQL. The client enqueues a run and polls for its result.
import { createClient, DBOS, launchDbos } from '../../support/servers/dbos.mjs'

export { start } from '../../support/servers/postgres.mjs'

export async function connect(options) {
  const client = await createClient(options)
  const target = { queueName: 'runs', workflowName: 'count' }
  return {
    execute: async (id, input) =>
      (await client.enqueue({ ...target, workflowID: id }, input)).getResult(),
  }
}

export async function work(options, code) {
  DBOS.registerWorkflow((input) => code((fn) => DBOS.runStep(fn, { name: 'add' }), input), {
    name: 'count',
  })
  await launchDbos(options)
  await DBOS.registerQueue('runs', { minPollingIntervalMs: 100 })
}
