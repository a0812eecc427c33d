import { QueenError } from '../errors.js'
import { decode } from '../support/json.js'
import type { KeyId } from '../worker/effects.js'
import type { StepHost } from '../worker/step-host.js'
import type { Entry } from './formats.js'
import type { Page } from './journal.js'

/** The committed journal pages that were used last. They never change. */
export class PageCache {
  readonly #pages = new Map<KeyId, Page>()
  #bytes = 0

  constructor(private readonly maxBytes = 64 << 20) {}

  async load(id: KeyId, host: Pick<StepHost, 'read' | 'committed'>): Promise<Page> {
    const cached = this.#pages.get(id)
    if (cached) return this.#keep(id, cached)
    const json = await host.read(id)
    if (json === undefined)
      throw new QueenError(`journal page "${id}" is missing`, 'JOURNAL_MISSING')
    const page = { entries: decode(json, true) as Entry[], bytes: Buffer.byteLength(json) }
    // If the step that staged a page rolls back, the page can be written again with other entries.
    return host.committed(id) === json ? this.#keep(id, page) : page
  }

  #keep(id: KeyId, page: Page): Page {
    this.#remove(id)
    this.#pages.set(id, page)
    this.#bytes += page.bytes
    while (this.#bytes > this.maxBytes) this.#remove(this.#pages.keys().next().value!)
    return page
  }

  #remove(id: KeyId): void {
    this.#bytes -= this.#pages.get(id)?.bytes ?? 0
    this.#pages.delete(id)
  }
}
