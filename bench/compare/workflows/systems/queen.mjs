import { defineWorkflow } from '../../support/sdk.mjs'
import { createClient } from '../../support/servers/queen.mjs'

export { start } from '../../support/servers/queen.mjs'

export function connect(options, code) {
  const workflow = defineWorkflow('count', {}, (ctx, input) =>
    code((fn) => ctx.run('add', fn), input),
  )
  return createClient(options).workflow(workflow)
}

export function work(options, code) {
  void connect(options, code).worker({ concurrency: options.concurrency }).run()
}
