// The chain of calls that has led to the running code. After an `await`, the stack ends at the
// resumed function. Its callers come from the stack of that `await`, which a promise hook captures.
import { promiseHooks } from 'node:v8'
import { handlerScope } from '../handler-scope.js'

/** The stack's heading, and the frames of `capture` and its caller. */
const ownLines = 3

interface Chain {
  /** Most stacks are never needed, and V8 formats one only when it is read. */
  stack: Error | string[]
  /** That of the `await` or `then` which has resumed the code. */
  outer?: Chain
}

const chains = new WeakMap<object, Chain>()
const tracedScopes = new Set<unknown>()
let resumedBy: Chain | undefined
let stopHooks: (() => void) | undefined

function capture(): Chain {
  const { stackTraceLimit } = Error
  Reflect.set(Error, 'stackTraceLimit', Infinity)
  const stack = new Error()
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  return { stack, outer: resumedBy }
}

/** Leaves out the function that has awaited, because it is on the stack again when it resumes. */
function parseCallers(error: Error): string[] {
  const prepareStackTrace: unknown = Reflect.get(Error, 'prepareStackTrace')
  Reflect.set(Error, 'prepareStackTrace', undefined)
  const lines = String(error.stack).split('\n').slice(ownLines)
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
  return lines
    .filter((line) => !/at async |[ (]node:/.test(line))
    .slice(1)
    .flatMap((line) => /[^ (]+:\d+:\d+(?=\)?$)/.exec(line) ?? [])
}

/** Distinct source positions. Outside `traceCallers`, they end at the resumed function. */
export function currentCallers(): string[] {
  const unparsed: Chain[] = []
  let chain: Chain | undefined = capture()
  for (; chain && !Array.isArray(chain.stack); chain = chain.outer) unparsed.push(chain)
  let callers = (chain?.stack ?? []) as string[]
  for (const each of unparsed.reverse()) {
    each.stack = callers = [...new Set([...parseCallers(each.stack as Error), ...callers])]
    each.outer = undefined
  }
  return callers
}

const hooks = {
  init(promise: object, parent?: object) {
    if (parent && tracedScopes.has(handlerScope.getStore())) chains.set(promise, capture())
  },
  before(promise: object) {
    resumedBy = chains.get(promise)
  },
  after() {
    resumedBy = undefined
  },
}

/** Follows the caller's handler scope, until the returned function is called. */
export function traceCallers(): () => void {
  const scope = handlerScope.getStore()
  if (!scope) return () => undefined
  if (tracedScopes.size === 0) stopHooks = promiseHooks.createHook(hooks) as () => void
  tracedScopes.add(scope)
  return () => {
    if (tracedScopes.delete(scope) && tracedScopes.size === 0) stopHooks!()
  }
}
