import { Cancelled, LostRace, StepFailed } from './errors.js'
import type { Operation, OperationHost } from './operation.js'

/** Keeps `concurrency` items of a `ctx.map` open, and ends `whole` with their results. */
export function fanOut(
  table: OperationHost,
  whole: Operation,
  count: number,
  concurrency: number,
  itemAt: (index: number) => Operation,
): void {
  const results: unknown[] = []
  const running = new Set<Operation>()
  const retried: Operation[] = []
  const unfinished = new Map<number, Operation>()
  let next = 0

  function create(index: number): Operation {
    const item = itemAt(index)
    unfinished.set(index, item)
    item.onEnd = [
      (value, error) => {
        running.delete(item)
        if (error instanceof Cancelled && !whole.hasEnded) reportCompleted(error)
        if (error && !(error instanceof StepFailed)) return table.finish(whole, undefined, error)
        unfinished.delete(index)
        results[index] = error ?? value
        fill()
      },
    ]
    // The journal has the items that followed the failure, so this one must give up its place.
    const requeue = () => {
      running.delete(item)
      table.open.delete(item.id)
      retried.push(item)
      fill()
    }
    item.onRetry = requeue
    return item
  }

  function reportCompleted({ completed }: Cancelled): void {
    for (const [index, { late }] of unfinished) if (late) results[index] = late.value
    results.forEach((result, index) => {
      if (!(result instanceof StepFailed)) completed.set(index, result)
    })
  }

  function fill(): void {
    while (running.size < concurrency) {
      const item = next < count ? create(next++) : retried.shift()
      if (!item) break
      running.add(item)
      table.begin(item)
    }
    if (running.size === 0) table.finish(whole, results)
  }

  whole.onEnd = [
    () => running.forEach((item) => table.finish(item, undefined, new LostRace(item.id))),
  ]
  fill()
}
