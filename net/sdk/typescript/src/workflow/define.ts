import type { WorkflowContext } from './context.js'
import { type SignalSchemas, Workflow, type WorkflowOptions } from './definition.js'

/**
 * Describes a function that survives crashes and deployments. It is replayed from its journal, so
 * it must be deterministic: I/O, clocks and randomness belong inside `ctx.run`.
 */
export function defineWorkflow<
  Parsed = void,
  Output = unknown,
  Signals extends SignalSchemas = SignalSchemas,
  Input = Parsed,
>(
  name: string,
  options: WorkflowOptions<Parsed, Input, Signals>,
  code: (ctx: WorkflowContext<Signals>, input: Parsed) => Promise<Output>,
): Workflow<Input, Output, Signals> {
  return new Workflow(name, options, code as Workflow['code'])
}
