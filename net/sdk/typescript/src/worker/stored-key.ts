import { decode, encode } from '../support/json.js'
import { encodeExactly, exactValues } from '../support/long-fractions.js'

/** A key's value, which is decoded or encoded on demand. An absent key has version 0. */
export class StoredKey {
  static readonly absent = new StoredKey(0, undefined)
  #value: unknown
  #exactValue: unknown
  #json?: string

  constructor(
    readonly version: number,
    value: unknown,
  ) {
    this.#value = value
  }

  /** `row` is a part of a response. Its long fractions keep their digits in `json`. */
  static fromRow(row: { version: number; value?: unknown }): StoredKey {
    const stored = new StoredKey(row.version, row.value)
    stored.#exactValue = exactValues.get(row)
    return stored
  }

  static fromJson(version: number, json: string | undefined): StoredKey {
    const stored = new StoredKey(version, undefined)
    stored.#json = json
    return stored
  }

  /** Shared by all callers, which must not change it. */
  get value(): unknown {
    if (this.#value === undefined && this.#json !== undefined) this.#value = decode(this.#json)
    return this.#value
  }

  /** Throws for a value such as `1e999`, which so fails only the message that reads it. */
  get json(): string | undefined {
    if (this.#exactValue !== undefined) this.#json ??= encodeExactly(this.#exactValue)
    return (this.#json ??= this.#value === undefined ? undefined : encode(this.#value))
  }
}
