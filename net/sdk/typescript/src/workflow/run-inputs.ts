// What a run's code has received from outside, which the inbox compares after a restore.
import { contentDigest, digest } from '../worker/identity.js'
import type { Entry } from './formats.js'

/** Holds the journal's values. It hashes each once, and only if a function uses the inbox. */
export class RunInputs {
  #digests?: string[]

  constructor(
    private readonly input: unknown,
    private readonly signals: readonly Entry[],
  ) {}

  /** Covers the input, and that many of the signals that the code has received. */
  digest(signalCount: number): string {
    const digests = (this.#digests ??= [contentDigest(this.input ?? null)])
    for (const { signal, value } of this.signals.slice(digests.length - 1, signalCount))
      digests.push(digest(digests.at(-1)!, contentDigest(value ?? null, null, signal)))
    return digests[signalCount]!
  }
}
