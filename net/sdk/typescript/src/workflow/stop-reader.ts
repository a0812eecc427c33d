// Reads the stop that applies to a run: its own hint, or the stop of an ancestor.
import { isRejection } from '../errors.js'
import type { Log } from '../support/log.js'
import { type KeyId, keyId } from '../worker/effects.js'
import type { StoredKey } from '../worker/stored-key.js'
import { hasEnded, type Parent, resourcesOf, type RunMessage, type RunRecord } from './formats.js'
import { readKey, type ReadValue } from './reads.js'
import { markExpiry } from './redelivery.js'
import type { Run } from './run.js'
import {
  isRecordOf,
  pendingCall,
  staleHintKey,
  type Stop,
  stopForChild,
  stopOf,
  terminationKey,
} from './stop.js'

const maxAncestors = 32

const describeDenial = (workflow: string): string =>
  `the token cannot read the runs of the workflow ${workflow}, so their descendants can start functions after a termination; add "wf.${workflow}" and "wf.${workflow}.*" to the token's kv scope`

/**
 * It needs no worker of an ancestor. The stop of one that is too distant, or outside the token's
 * scope, arrives only through the turns of the runs in between.
 *
 * A parent that drops a child moves the stop from its record to `childHint` in one commit. The watch
 * may lag, so that key is then read after the record.
 */
export async function readInheritedStop(
  readStored: (id: KeyId) => Promise<StoredKey>,
  parent: Parent | null,
  onDenied?: (workflow: string) => void,
  now = 0,
  childHint?: KeyId,
  depth = 0,
): Promise<Stop | undefined> {
  if (!parent || depth === maxAncestors) return undefined
  const { hints, records, seen } = resourcesOf(parent.workflow)
  const read = async (ns: string, key = parent.id) => (await readStored(keyId(ns, key))).value
  try {
    const [hint, stored] = await Promise.all([read(hints), read(records)])
    const record = stored as RunRecord | undefined
    const isDropped = childHint && !(record && pendingCall(record, parent))
    const stop = isDropped ? stopOf((await readStored(childHint)).value, 'none') : undefined
    if (!isRecordOf(parent, record))
      return (await read(seen, terminationKey(parent.uid))) ? 'terminate' : stop
    const inherited = await readInheritedStop(
      readStored,
      record.parent,
      onDenied,
      now,
      childHint && keyId(hints, parent.id),
      depth + 1,
    )
    return stopForChild(record, parent, [hint, inherited], now) ?? stop
  } catch (error) {
    if (!isRejection(error, 403)) throw error
    onDenied?.(parent.workflow)
    return undefined
  }
}

/** Reads the stop before a turn, and updates the hint after it. */
export class StopReader {
  readonly #isStopMessage: boolean
  /** The turn may delete the hint, so its commit must depend on it. */
  readonly #ownsHint: boolean
  #hint: unknown
  #inherited?: Stop

  constructor(
    private readonly run: Run,
    private readonly message: RunMessage,
    private readonly log: Log,
  ) {
    this.#isStopMessage = message.type === 'cancel' || message.type === 'terminate'
    this.#ownsHint = this.#isStopMessage || run.cancellation === 'draining'
  }

  /** Whether the message is a stop from before the client's start, whose hint has been deleted. */
  get isMessageStale(): boolean {
    const { again, hadStaleHint } = this.run.record
    return this.#isStopMessage && !this.#hint && Boolean(again ?? hadStaleHint)
  }

  async read(mayHaveHint: boolean, read: ReadValue): Promise<Stop | undefined> {
    const { run, message } = this
    const { id, record, resources, step } = run
    const parent = record.parent ?? (message.type === 'start' && !record.uid && message.parent)
    if (parent && !hasEnded(record)) {
      run.ancestorsReadAt = performance.now()
      this.#inherited = await readInheritedStop(
        (key) => readKey(step.host.worker.reader, key),
        parent,
        (workflow) => this.log.warnOnce(describeDenial(workflow)),
        run.now(),
        keyId(resources.hints, id),
      )
    }
    if (this.#ownsHint) this.#hint = await step.kv.get(resources.hints, id)
    else if (mayHaveHint || 'deadline' in message) this.#hint = await read(resources.hints, id)
    if (record.status === 'queued' && !record.uid && message.type !== 'start')
      await this.#dropStaleHint()
    if (this.#inherited === 'terminate') return 'terminate'
    return stopOf(this.#hint ?? this.#inherited, run.cancellation)
  }

  /** Deletes a hint that has had its effect, and turns an inherited cancellation into the run's own. */
  updateHint(): void {
    const { run } = this
    const { id, record, resources, step, cancellation } = run
    if (this.#hint) {
      const isApplied =
        this.#hint === 'terminate'
          ? this.message.type === 'terminate'
          : this.#ownsHint && cancellation !== 'draining'
      if (!(isApplied || hasEnded(record)) || step.redeliver) return
      step.kv.delete(resources.hints, id)
      if (record.status === 'unstarted')
        step.kv.put(resources.seen, staleHintKey(id), true, markExpiry)
    } else if (stopOf(this.#inherited, cancellation) === 'cancel' && !hasEnded(record)) {
      step.putIfAbsent(resources.hints, id, 'cancel')
      run.send({ type: 'cancel' })
    }
  }

  /** A hint that is older than the queued record was written for an id that had no run. */
  async #dropStaleHint(): Promise<void> {
    const { id, record, resources, step } = this.run
    const read = (ns: string) => readKey(step.host.worker.reader, keyId(ns, id))
    record.queuedVersion ??= (await read(resources.records)).version
    this.#hint &&= await step.kv.get(resources.hints, id)
    if (!this.#hint || (await read(resources.hints)).version >= record.queuedVersion) return
    step.kv.delete(resources.hints, id)
    this.#hint = undefined
    record.hadStaleHint = true
    this.run.save()
  }
}
