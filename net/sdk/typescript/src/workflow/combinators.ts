// Wraps `Promise.race` and its relatives while workflow code runs. Another copy of the SDK can do
// the same at overlapping times, so wrappers form a stack, from which each can be removed first.

/** On a wrapper that is no longer needed: the function below it. All copies share this symbol. */
const replacement = Symbol.for('queen.workflow.replacement')

export interface Combinator {
  (this: unknown, members: Iterable<unknown>): Promise<unknown>
  [replacement]?: Combinator
}

type Name = 'race' | 'any' | 'all' | 'allSettled'
type Around = (original: Combinator, self: unknown, members: Iterable<unknown>) => Promise<unknown>

const combinators = Promise as unknown as Record<Name, Combinator>
const canWrap = !Object.isFrozen(Promise)

/** Returns the function that removes the wrappers. */
export function wrapCombinators(names: readonly Name[], around: Around): () => void {
  const removals = canWrap ? names.map((name) => wrap(name, around)) : []
  return () => removals.forEach((remove) => remove())
}

function wrap(name: Name, around: Around): () => void {
  const original = combinators[name]
  const wrapper: Combinator = function (members) {
    return wrapper[replacement] ? original.call(this, members) : around(original, this, members)
  }
  combinators[name] = wrapper
  return () => {
    wrapper[replacement] = original
    for (let below; (below = combinators[name][replacement]);) combinators[name] = below
  }
}
