// A Restate workflow. One ingress request starts a run and returns its result.
import { retry } from '../../support/processes.mjs'
import { deploy, loadSdk, portsOf, post } from '../../support/servers/restate.mjs'

export { start } from '../../support/servers/restate.mjs'

export async function connect(options) {
  const execute = (id, input) => post(portsOf(options).ingress, `/count/${id}/run`, input)
  await retry('the ingress', () => execute(`probe-${Date.now()}`, 0))
  return { execute }
}

export async function work(options, code) {
  const run = (ctx, input) => code((fn) => ctx.run('add', fn), input)
  await deploy(options, [loadSdk().workflow({ name: 'count', handlers: { run } })])
}
