// Tells whether only the losers of native races wait for a promise, through `then` callbacks and
// async functions. Promise hooks report what each `await` waits for, but not which function it
// suspends. That follows from the order of creation: the promise of an async function and its first
// `await` nest like brackets, and each later `await` happens in the continuation of the previous one.
import { promiseHooks } from 'node:v8'
import { handlerScope } from '../handler-scope.js'
import { wrapCombinators } from './combinators.js'

/** One synchronous stretch of code. */
interface Continuation {
  /** The reaction that has resumed it. */
  cause?: PromiseNode
  /** The promise that it works to settle. */
  owner?: PromiseNode
  latest?: PromiseNode
}

/** Each cancellation begins a new one, so that it can tell what preceded it. */
let epoch = 0

class PromiseNode {
  readonly createdIn = epoch
  readonly reactions: PromiseNode[] = []
  readonly previous?: PromiseNode
  /** It is known to be neither an `await` nor the promise of a suspended function. */
  isPlain = false
  /** The combinator that has attached it to a member. */
  combinator?: PromiseNode
  isDecidedRace = false
  /** For a combinator: its reaction to the member that settled first. */
  winner?: PromiseNode
  /** It is the promise of a function that has continued after an `await`. */
  hasResumed = false
  isSettled = false
  /** How often code has run for it: once if it is a reaction, and again to adopt another promise. */
  jobs = 0
  /** For a reaction: the other promises that its code has settled. */
  settles?: PromiseNode[]
  /** For a reaction: its code has gone on to an operation or another wait. Or it ends the run's code. */
  isActedOn = false
  readonly index: number

  constructor(
    readonly continuation: Continuation,
    readonly parent?: PromiseNode,
  ) {
    this.previous = continuation.latest
    this.index = (this.previous?.index ?? 0) + 1
    continuation.latest = this
    parent?.reactions.push(this)
    if (parent) noteAction()
  }

  get hasAdopted(): boolean {
    return this.jobs > (this.parent ? 1 : 0)
  }

  /** Nothing can attach to the promise that an `await` creates. */
  get isAwait(): boolean {
    return this.parent !== undefined && !this.isPlain && this.reactions.length === 0
  }

  /** The promise that this reaction helps to settle. */
  get owner(): PromiseNode | undefined {
    if (!this.isAwait) return this.combinator ?? this
    let unobserved: PromiseNode | undefined
    let enclosing: PromiseNode | undefined
    for (let node = this.previous, depth = 0; node; node = node.previous) {
      if (node.isAwait) depth++
      if (node.parent || node.isPlain) continue
      const [first] = node.reactions
      if (depth === 0 && first) return unobserved ? node : (enclosing ?? node)
      // It may come from `new Promise`, which no `await` closes.
      if (depth === 0) unobserved ??= enclosing ?? node
      else depth--
      // A `then` whose result is dropped looks like an `await`, and closes its function too soon.
      if (first?.continuation === this.continuation && first.index > this.index) enclosing ??= node
    }
    return unobserved ?? enclosing ?? this.continuation.owner
  }
}

const nodes = new WeakMap<object, PromiseNode>()
const tracedScopes = new Set<unknown>()
let continuation: Continuation = {}
let isPaused = false
let stopTracing: (() => void) | undefined

const isTracing = () =>
  tracedScopes.size > 0 && !isPaused && tracedScopes.has(handlerScope.getStore())

function noteAction(): void {
  if (continuation.cause?.hasAdopted === false) continuation.cause.isActedOn = true
}

const hooks = {
  init(promise: object, parent?: object) {
    if (isTracing() && (!parent || nodes.has(parent)))
      nodes.set(promise, new PromiseNode(continuation, parent && nodes.get(parent)))
  },
  before(promise: object) {
    const node = nodes.get(promise)
    const owner = node?.owner
    continuation = { owner, cause: node }
    if (node) node.jobs++
    if (node?.combinator) node.combinator.winner ??= node
    if (!owner) return
    if (owner !== node) owner.hasResumed = true
    // It adopts a promise that its function has returned without any `await`.
    else if (!owner.parent && !owner.hasResumed) owner.isPlain = true
  },
  after() {
    continuation = {}
  },
  settled(promise: object) {
    const node = nodes.get(promise)
    if (!node) return
    node.isSettled = true
    const { cause } = continuation
    if (cause && cause !== node) (cause.settles ??= []).push(node)
    if (node.continuation !== continuation) return
    node.isPlain = true
    // An `await` wraps a plain value in a promise whose parent is that of its own function.
    if (node.parent?.reactions.at(-1) === node) node.parent.reactions.pop()
  },
}

function startTracing(): () => void {
  const stopHooks = promiseHooks.createHook(hooks) as () => void
  const unwrap = wrapCombinators(['all', 'allSettled'], (original, self, members) =>
    noteCombinator(original.call(self, members)),
  )
  return () => {
    stopHooks()
    unwrap()
  }
}

/** Follows the promises of the caller's handler scope, until the returned function is called. */
export function traceBranches(): () => void {
  const scope = handlerScope.getStore()
  if (!scope) return () => undefined
  tracedScopes.add(scope)
  continuation = {}
  stopTracing ??= startTracing()
  return () => {
    tracedScopes.delete(scope)
    if (tracedScopes.size > 0) return
    stopTracing?.()
    stopTracing = undefined
  }
}

/** For the SDK's own reactions, which do not mean that the code waits. */
export function untraced(attach: () => unknown): void {
  isPaused = true
  try {
    attach()
  } finally {
    isPaused = false
  }
}

/** Call it with a promise that the SDK has created for the code, and with those that decide it. */
export function noteOperation(promise: Promise<unknown>, members?: readonly object[]): void {
  const node = stopTracing && nodes.get(promise)
  if (!node) return
  node.isPlain = true
  noteAction()
  members?.forEach((member) => nodes.get(member)?.reactions.push(node))
}

/** Call it with what the workflow's own function has returned. */
export function noteCode(returned: unknown): void {
  const node = nodes.get(returned as object)
  if (node) node.isActedOn = true
}

/** Call it as soon as a native combinator has returned. */
export function noteCombinator(result: Promise<unknown>, isRace = false): Promise<unknown> {
  const combinator = nodes.get(result)
  if (!combinator) return result
  combinator.isPlain = true
  for (let node = continuation.latest; node && node !== combinator; node = node.previous) {
    if (node.isAwait) node.combinator = combinator
    node.isPlain = true
  }
  const decide = () => (combinator.isDecidedRace = true)
  if (isRace) untraced(() => result.then(decide, decide))
  return result
}

/** Whether everything that waits for the promise leads to a race that is decided. */
export function isInLosingBranch(promise: Promise<unknown>): boolean {
  const reached = new Set([nodes.get(promise)])
  let hasLost = false
  for (const node of reached)
    if (node?.isDecidedRace) hasLost = true
    else if (!node?.reactions.length) return false
    else for (const { owner } of node.reactions) reached.add(owner)
  return hasLost
}

const reads = (reaction: PromiseNode) =>
  !reaction.combinator?.isDecidedRace || reaction.combinator.winner === reaction

/** Whether the promise's value has reached code that went on, and not only promises that nothing awaits. */
export function isActedOn(promise: Promise<unknown>): boolean {
  const reached = new Set([nodes.get(promise)])
  for (const node of reached) {
    if (!node || node.isActedOn) return true
    for (const reaction of node.reactions.filter(reads)) {
      const { combinator, owner, settles = [] } = reaction
      for (const next of [reaction, ...settles]) reached.add(next)
      // No hook reports that a function has returned an older promise.
      if (owner?.hasAdopted && !owner.isActedOn && !combinator) reached.add(owner)
      if (combinator?.isSettled) reached.add(combinator)
    }
  }
  return false
}

/** Returns a test of whether code has since awaited the promise's branch, other than in a lost race. */
export function watchBranch(promise: Promise<unknown>): () => boolean {
  const reached = new Set([nodes.get(promise)])
  const watched: [reactions: PromiseNode[], count: number][] = []
  for (const node of reached) {
    if (!node || node.isDecidedRace) continue
    watched.push([node.reactions, node.reactions.length])
    for (const { owner } of node.reactions) reached.add(owner)
  }
  return () => watched.some(([reactions, count]) => reactions.slice(count).some(reads))
}

/** False also for a promise that was not traced. */
export const isUnawaited = (promise: object): boolean => nodes.get(promise)?.reactions.length === 0

/** Whether it is the promise of a `then` or of a function that has awaited, unlike an operation's. */
export const isBranch = (promise: object): boolean => nodes.get(promise)?.isPlain === false

/** Tells whether code that continues after a protected operation has already caught `Cancelled`. */
export class CancelReactions {
  /** The epochs in which the code reacted to each `cancel` entry, the latest first. */
  readonly #deliveries: { from: number; until: number }[] = []

  /** Call it before the code gets a `cancel` entry. */
  beginDelivery(): void {
    this.#deliveries.unshift({ from: ++epoch, until: Infinity })
  }

  /** Call it before the code gets the entry after that. */
  endDelivery(): void {
    this.#deliveries[0]!.until = ++epoch
  }

  /** Whether a `cancel` entry resumed the running code, which then awaited something else. */
  hasReacted(): boolean {
    let node = continuation.cause
    for (const { from, until } of this.#deliveries) {
      while (node && node.createdIn >= until) node = node.continuation.cause
      if (node && node.createdIn >= from) return true
    }
    return false
  }
}
