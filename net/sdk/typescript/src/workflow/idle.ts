import { nextTick } from 'node:process'

const resolved = Promise.resolve()
let waiting: (() => void)[] = []

/** A tick that a microtask requests runs only after the microtask queue has drained. */
function requestTick(): void {
  const due = waiting
  waiting = []
  nextTick(() => {
    for (const callback of due) callback()
  })
}

/**
 * Calls back once the microtasks queued so far, and all that follow from them, have run. Concurrent
 * replays share one tick, so `callback` must restore its own asynchronous context and must not throw.
 */
export function whenIdle(callback: () => void): void {
  if (waiting.push(callback) === 1) void resolved.then(requestTick)
}
