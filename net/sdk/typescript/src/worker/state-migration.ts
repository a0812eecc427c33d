// Stored state that is older than the handler's code.
import { isPromise } from '../support/async.js'
import { decode } from '../support/json.js'

export type Migration = (stored: unknown) => unknown

/** A forgotten `return` must not delete the row. */
export function migrateState(migrate: Migration, stored: unknown): unknown {
  const migrated = migrate(stored)
  if (isPromise(migrated)) migrated.catch(() => undefined)
  else if (migrated !== undefined) return migrated
  throw new TypeError('state.migrate must return the state, and cannot be async')
}

const isRecord = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** A hint for a handler's error, if the stored row lacks members of `initial`. */
export function describeMissingMembers(
  initialJson: string | undefined,
  stored: unknown,
): string | undefined {
  const initial = initialJson && decode(initialJson)
  if (!isRecord(initial) || !isRecord(stored)) return undefined
  const missing = Object.keys(initial).filter((name) => !Object.hasOwn(stored, name))
  if (missing.length === 0) return undefined
  const names = missing.map((name) => JSON.stringify(name)).join(', ')
  return `the stored state lacks ${names} of state.initial; state.migrate can update older rows`
}
