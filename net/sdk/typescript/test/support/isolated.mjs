// Runs a module of the SDK with replaced imports and globals, on a simulated clock.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { compileFunction } from 'node:vm'

/** Loads a fresh copy of `dist/FILE`. `imports` replaces members of the modules that it imports. */
export function loadIsolated(file, imports = {}, globals = {}) {
  const filename = fileURLToPath(new URL(`../../dist/${file}`, import.meta.url))
  const load = createRequire(filename)
  const require = (name) => (name in imports ? { ...load(name), ...imports[name] } : load(name))
  const scope = { exports: {}, require, __filename: filename, ...globals }
  const source = readFileSync(filename, 'utf8')
  compileFunction(source, Object.keys(scope), { filename })(...Object.values(scope))
  return scope.exports
}

/** A clock that starts at 0 and jumps from timer to timer. */
export class SimulatedClock {
  now = 0
  #timers = new Set()

  globals = {
    performance: { now: () => this.now },
    clearTimeout: (timer) => this.#timers.delete(timer),
    setTimeout: (action, millis) => {
      const refresh = () => {
        timer.at = this.now + Math.max(0, millis)
        this.#timers.add(timer)
        return timer
      }
      const timer = { action, refresh, unref: () => timer }
      return refresh()
    },
  }

  sleep = (millis, signal) =>
    new Promise((resolve) => {
      if (signal?.aborted) return resolve()
      this.globals.setTimeout(resolve, millis)
      signal?.addEventListener('abort', resolve)
    })

  /** Fires the timers of the next `millis` in order, and lets promises settle after each. */
  async advance(millis) {
    const end = this.now + millis
    for (let fired = 0; fired < 1000; fired++) {
      await setImmediate()
      const [next] = [...this.#timers].sort((a, b) => a.at - b.at)
      if (!next || next.at > end) return void (this.now = end)
      this.#timers.delete(next)
      this.now = next.at
      next.action()
    }
    throw new Error('the timers never end')
  }

  /** Returns the result of `promise`, which must settle within a simulated hour. */
  async run(promise) {
    const stalled = this.advance(3_600_000).then(() => Promise.reject(new Error('it never ends')))
    const [result] = await Promise.allSettled([Promise.race([promise, stalled]), stalled])
    if (result.status === 'rejected') throw result.reason
    return result.value
  }
}
