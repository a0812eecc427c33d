import { QueenError, toError } from '../errors.js'
import type { SharedMutex } from '../support/shared-mutex.js'
import type { KeyId } from './effects.js'
import type { Reader } from './reader.js'
import type { StoredKey } from './stored-key.js'

/** The committed value of every key that one partition's run has read. */
export class KeyCache extends Map<KeyId, StoredKey> {
  #cancellations?: Set<() => void>
  #closed = false

  constructor(
    private readonly reader: Reader,
    /** Commits hold it exclusively, so that no read overlaps a write of the same run. */
    private readonly mutex: SharedMutex,
  ) {
    super()
  }

  /** Adds a key. One that a concurrent load has added keeps its value, which a handler has seen. */
  load(id: KeyId): Promise<void> {
    const turn = this.mutex.acquire('shared')
    return turn ? turn.then(() => this.#fetch(id)) : this.#fetch(id)
  }

  /** See `StepHost`. */
  adopt(id: KeyId, stored: StoredKey): boolean {
    if (!this.has(id)) this.set(id, stored)
    return this.get(id)!.version === stored.version
  }

  /** Fails the loads in progress and all later ones. */
  close(): void {
    this.#closed = true
    this.cancelLoads()
  }

  /** Fails the loads in progress. */
  cancelLoads(): void {
    this.#cancellations?.forEach((cancel) => cancel())
  }

  #fetch(id: KeyId): Promise<void> {
    const cancellations = (this.#cancellations ??= new Set())
    return new Promise((resolve, reject) => {
      const finish = (stored: StoredKey | undefined, error?: Error) => {
        if (!cancellations.delete(cancel)) return
        if (stored && !this.has(id)) this.set(id, stored)
        this.mutex.release()
        if (stored) resolve()
        else reject(error!)
      }
      const cancel = () => finish(undefined, new QueenError('this step has ended', 'STEP_ENDED'))
      cancellations.add(cancel)
      if (this.#closed) cancel()
      else
        this.reader.read({
          id,
          resolve: finish,
          reject: (error) => finish(undefined, toError(error)),
        })
    })
  }
}
