// The stored formats of workflows, which all SDKs and tools share. See docs/api/workflows.md.
import { NonRetryable } from '../errors.js'
import type { QueueDefinition } from '../queue-definition.js'
import { copyDecoded, decode, encode } from '../support/json.js'

export const limits = {
  valueBytes: 32 << 10,
  /** Leaves room for envelopes in the parsers of the broker and of every SDK. */
  depth: 100,
  idBytes: 200,
  nameBytes: 100,
  errorBytes: 1024,
  tailBytes: 4 << 10,
  pageBytes: 60 << 10,
  recordBytes: 60 << 10,
  pending: 128,
  journal: { entries: 1000, bytes: 1 << 20 },
  restart: { entries: 200, bytes: 256 << 10 },
}

export const recordFormat = 1
export const workflowGroup = 'workflow'
export const hintExpiry = { ttlSeconds: 3600 }

/** Why an operation or a run failed, or why a run is blocked. */
export interface RunError {
  code: string
  message: string
  /** For `step_failed`: the id of the operation. */
  op?: string
}

/** An operation that has not ended. Times are milliseconds since 1970. */
export interface PendingOperation {
  since: number
  /** The earliest end of its sleep, timeout or backoff. */
  until?: number
  failures?: number
  error?: RunError
  /** The workflow of a child. */
  child?: string
}

/** What `status()` returns. */
export interface RunStatus<Output = unknown> {
  status: 'unstarted' | 'queued' | 'running' | 'blocked' | 'completed' | 'failed' | 'cancelled'
  version: number | null
  /** By operation id. */
  pending: Record<string, PendingOperation>
  value?: Output
  error: RunError | null
}

export interface Parent {
  workflow: string
  id: string
  uid: string
  op: string
}

export interface Entry {
  at: number
  start?: true
  /** With `start`: the number of entries that a restart has carried over. */
  carried?: number
  signal?: string
  cancel?: true
  op?: string
  value?: unknown
  error?: RunError
  shouldRestart?: true
}

export interface RunRecord extends RunStatus {
  format: number
  uid: string | null
  parent: Parent | null
  pages: number
  tail: Entry[]
  resultLease: string | null
  cancelled: boolean
  retries?: number
  startedAt: number | null
  endedAt: number | null
}

export type Hint = 'cancel' | 'terminate'

export type RunMessage =
  | { type: 'start'; input?: unknown; parent?: Parent | null }
  | { type: 'signal'; name: string; value?: unknown }
  | { type: 'cancel' }
  | { type: 'terminate' }
  | { type: 'continue'; uid: string }
  | { type: 'retry'; uid: string; op?: string }
  | { type: 'timer'; uid: string; op: string; remainingMs?: number }
  | { type: 'result'; uid: string; op: string; value?: unknown; error?: RunError }
  | { type: 'purge'; uid: string; pages: number; remainingMs?: number }

/** The queue and the KV namespaces of one workflow. */
export interface Resources {
  queue: QueueDefinition
  records: string
  journal: string
  index: string
  hints: string
}

export const resourcesOf = (workflow: string): Resources => ({
  queue: {
    name: `wf.${workflow}`,
    options: {
      deliveryLimit: 5,
      retentionEnabled: true,
      completedRetentionSeconds: 3600,
      idlePartitionSeconds: 3600,
    },
  },
  records: `wf.${workflow}`,
  journal: `wf.${workflow}.journal`,
  index: `wf.${workflow}.index`,
  hints: `wf.${workflow}.cancel`,
})

export const newRecord = (status: 'unstarted' | 'queued'): RunRecord => ({
  format: recordFormat,
  uid: null,
  status,
  version: null,
  parent: null,
  pending: {},
  pages: 0,
  tail: [],
  resultLease: null,
  cancelled: false,
  error: null,
  startedAt: null,
  endedAt: null,
})

/** A copy that a turn may change. It shares the entries, which never change. */
export const copyRecord = (record: RunRecord): RunRecord => ({
  ...record,
  pending: copyDecoded(record.pending) as RunRecord['pending'],
  tail: record.tail.slice(),
})

export const isOpen = ({ status }: Pick<RunStatus, 'status'>): boolean =>
  status === 'running' || status === 'blocked'

export const hasEnded = ({ status }: RunStatus): boolean =>
  status === 'completed' || status === 'failed' || status === 'cancelled'

export const byteSize = (value: unknown): number =>
  value === undefined ? 0 : Buffer.byteLength(encode(value))

export class TooLarge extends RangeError {}

/** A copy of `value` as replay will see it. Throws if it is not JSON or is too large. */
export function toStored(value: unknown, subject: string): unknown {
  if (value === undefined || value === null || typeof value === 'boolean') return value
  if (Number.isSafeInteger(value)) return value || 0 // JSON has no -0.
  const json = encode(value)
  if (isTooDeep(json))
    throw new TooLarge(`${subject} is nested more than ${limits.depth} levels deep`)
  const bytes = Buffer.byteLength(json)
  if (bytes <= limits.valueBytes) return decode(json, true)
  throw new TooLarge(
    `${subject} has ${bytes} bytes, but the limit is ${limits.valueBytes}; store it elsewhere and pass a reference`,
  )
}

/** The outermost `envelope` levels of the JSON text do not count. */
export function isTooDeep(json: string, envelope = 0): boolean {
  let depth = -envelope
  let inString = false
  for (let index = 0; index < json.length && depth <= limits.depth; index++) {
    const character = json[index]
    if (character === '\\') index++
    else if (character === '"') inString = !inString
    else if (inString) continue
    else if (character === '[' || character === '{') depth++
    else if (character === ']' || character === '}') depth--
  }
  return depth > limits.depth
}

const isText = (value: unknown, maxBytes: number): value is string =>
  typeof value === 'string' &&
  /^[^\0\p{Cs}]+$/u.test(value) &&
  (3 * value.length <= maxBytes || Buffer.byteLength(value) <= maxBytes)

export const isWorkflowName = (name: unknown): boolean =>
  typeof name === 'string' && /^[a-z0-9][a-z0-9_-]{0,47}$/.test(name)
export const isId = (id: unknown): boolean => isText(id, limits.idBytes)
export const isOperationName = (name: unknown): boolean => isText(name, limits.nameBytes)
export const isSignalName = (name: unknown): boolean =>
  isText(name, limits.nameBytes) && !name.includes('|')

type Fields = Record<string, unknown>
type Check = (value: unknown) => boolean

const isCount: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0
const fits: Check = (value) => {
  try {
    toStored(value, 'the value')
    return true
  } catch {
    return false
  }
}
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || value === null || check(value)
const hasFields =
  (checks: Record<string, Check>): Check =>
  (value) =>
    byteSize(value) <= 8 * limits.errorBytes &&
    Object.entries(checks).every(([name, check]) => check((value as Fields)[name]))
const isError = hasFields({ code: isId, message: (text) => typeof text === 'string' })

const messageFields: Record<RunMessage['type'], Record<string, Check>> = {
  start: {
    parent: optional(hasFields({ workflow: isWorkflowName, id: isId, uid: isId, op: isId })),
  },
  signal: { name: isSignalName, value: fits },
  cancel: {},
  terminate: {},
  continue: { uid: isId },
  retry: { uid: isId, op: optional(isId) },
  timer: { uid: isId, op: isId, remainingMs: optional(isCount) },
  result: { uid: isId, op: isId, value: fits, error: optional(isError) },
  purge: {
    uid: isId,
    pages: (pages) => isCount(pages) && (pages as number) <= limits.journal.entries,
    remainingMs: optional(isCount),
  },
}

/** Throws `NonRetryable`, which dead-letters the message, for any other payload. */
export function parseMessage(payload: unknown): RunMessage {
  const type = (payload as RunMessage | null)?.type
  if (typeof type !== 'string' || !Object.hasOwn(messageFields, type))
    throw new NonRetryable(
      'not a workflow message: "type" must be start, signal, cancel or terminate',
    )
  const checks = messageFields[type]
  for (const name of Object.keys(checks))
    if (!checks[name]!((payload as Fields)[name]))
      throw new NonRetryable(`"${name}" of this ${type} message is missing, invalid or too large`)
  return payload as RunMessage
}
