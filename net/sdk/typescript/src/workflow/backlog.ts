// Signals that the code is not ready for. They wait as keys outside the journal, so that no sender
// can fill it, and enter it when a `receive` waits for their name.
//
// The code can poll an abandoned `receive` at any time, so its signal enters the journal early. The
// key stays as a placeholder, because for any other `receive` the signal must not overtake older ones.
import { NonRetryable, QueenError } from '../errors.js'
import {
  type BacklogRange,
  byteSize,
  type Entry,
  firstUidOf,
  forever,
  inOrderSignal,
  limits,
  isLarger,
  type Resources,
  type RunRecord,
} from './formats.js'
import type { OperationTable } from './operations.js'
import type { ReadValue } from './reads.js'
import type { Run } from './run.js'
import { loadValue } from './values.js'

type Row = Entry & { arrival: number }

/** What the journal holds before signals go to the backlog. */
const maxUnconsumed = { entries: 100, bytes: 128 << 10 }
const maxBacklog = { signals: 100_000, names: 50 }
/** Keeps a response below the broker's 4 MiB. */
const rowsPerRead = 64

/** The first uid is part of the keys, because the backlog outlasts restarts. */
const rowKey = (run: Pick<Run, 'firstUid'>, name: string, number: number) =>
  `${run.firstUid}|${name}|${number}`
/** It holds the row key of a waiting request. */
const pointerKey = (run: Run, replyTo: string) => `${run.firstUid}?${replyTo}`
const chunkOwner = (run: Pick<Run, 'firstUid'>, arrival: number) => `${run.firstUid}+${arrival}`

/** Whether a new signal would overtake a cancellation or the backlog, or is one too many for the journal. */
export function mustWait(
  { record, journal, cancellation }: Run,
  name: string,
  operations: OperationTable,
  isRunning: boolean,
): boolean {
  if (journal!.isFull || cancellation === 'draining') return true
  const ranges = record.backlog?.ranges ?? []
  const awaited = operations.signals.awaited
  if (isRunning && awaited.has(name)) return ranges.some((range) => awaited.has(range.name))
  const signals = operations.signals.unconsumed
  return (
    cancellation !== 'none' ||
    ranges.length > 0 ||
    signals.length >= maxUnconsumed.entries ||
    isLarger(signals, maxUnconsumed.bytes)
  )
}

export function addToBacklog(run: Run, entry: Entry): void {
  const backlog = (run.record.backlog ??= { arrivals: 0, ranges: [] })
  const { ranges } = backlog
  let range = ranges.find(({ name }) => name === entry.signal)
  const hasName = range !== undefined
  if (!range) ranges.push((range = { name: entry.signal!, first: 0, end: 0 }))
  const count = ranges.reduce((sum, { first, end }) => sum + end - first, 0)
  // After a backdated start, the backlog also holds the signals that the journal would have taken.
  const { backdated, startAt, tail } = run.record
  if (backdated) backlog.backdated = true
  const unsealed = startAt === undefined ? [] : tail
  const hasRoom =
    hasName ||
    ranges.length <= maxBacklog.names ||
    (backlog.backdated && byteSize([...unsealed, ...ranges]) <= limits.inlineBytes)
  if (count >= maxBacklog.signals || !hasRoom)
    throw new NonRetryable(
      `a run holds at most ${maxBacklog.signals} waiting signals with ${maxBacklog.names} names; resume it once it has caught up`,
    )
  const arrival = backlog.arrivals++
  const row = run.store<Row>({ ...entry, arrival }, chunkOwner(run, arrival))
  const key = rowKey(run, range.name, range.end++)
  run.step.kv.put(run.resources.values, key, row, forever)
  run.budget.spend(1)
  if (!entry.replyTo) return
  run.step.kv.put(run.resources.values, pointerKey(run, entry.replyTo), key, forever)
  run.budget.spend(1)
}

/** Checks the request's row too, because an older worker leaves the pointer behind. */
export async function isInBacklog(run: Run, replyTo: string, read: ReadValue): Promise<boolean> {
  if (!run.record.backlog?.ranges.length) return false
  const key = (await read(run.resources.values, pointerKey(run, replyTo))) as string | undefined
  if (!key) return false
  return ((await read(run.resources.values, key)) as Row | undefined)?.replyTo === replyTo
}

/** The waiting signals that the code can still get. Those that leave the backlog meanwhile are omitted. */
export async function* readBacklog(
  read: ReadValue,
  resources: Resources,
  { uid, status, backlog }: RunRecord,
): AsyncGenerator<Entry> {
  const run = { firstUid: firstUidOf(uid!) }
  const endedBelow = status === 'failed' ? Infinity : (backlog?.endedBelow ?? 0)
  for (const { name, first, end } of backlog?.ranges ?? [])
    for (let from = first; from < end; from += rowsPerRead) {
      const load = (_: unknown, index: number) =>
        read(resources.values, rowKey(run, name, from + index))
      const rows = Array.from({ length: Math.min(rowsPerRead, end - from) }, load)
      for (const row of (await Promise.all(rows)) as (Row | undefined)[]) {
        if (!row || (row.replyTo && row.arrival < endedBelow)) continue
        try {
          yield {
            ...row,
            value: await loadValue(read, resources, chunkOwner(run, row.arrival), row),
          }
        } catch (error) {
          if (!(error instanceof QueenError && error.code === 'JOURNAL_MISSING')) throw error
        }
      }
    }
}

/** The ranges that hold the next signal for the journal. */
export interface Demand {
  ranges: BacklogRange[]
  isEarly: boolean
}

export function findDemand({ record }: Run, { signals }: OperationTable): Demand | undefined {
  const all = record.backlog?.ranges
  if (!all?.length) return undefined
  const { awaited, pollable } = signals
  let ranges = all.filter(({ name }) => awaited.has(name))
  if (ranges.length > 0) return { ranges, isEarly: false }
  ranges = all.filter(
    ({ name, first, end, early = 0 }) => pollable.has(name) && first + early < end,
  )
  return ranges.length > 0 ? { ranges, isEarly: true } : undefined
}

/** A waiting signal that has been read, and not taken yet. */
interface Head {
  row: Row
  key: string
  range: BacklogRange
  isEarly: boolean
}

/** Reads the oldest signal in demand, which must have been added in an earlier turn. */
export async function readHead(
  run: Run,
  { ranges, isEarly }: Demand,
  read: ReadValue,
): Promise<Head> {
  const { resources } = run
  const load = async (range: BacklogRange) => {
    const key = rowKey(run, range.name, range.first + (isEarly ? (range.early ?? 0) : 0))
    const row = (await read(resources.values, key)) as Row | undefined
    if (row) return { range, key, row, isEarly }
    throw new QueenError(`waiting signal ${JSON.stringify(key)} is missing`, 'JOURNAL_MISSING')
  }
  const heads = await Promise.all(ranges.map(load))
  return heads.sort((a, b) => a.row.arrival - b.row.arrival)[0]!
}

/** Returns the signal's entry. A request whose caller got `RunEnded` has none. */
export async function takeFromBacklog(
  run: Run,
  { row, key, range, isEarly }: Head,
  read: ReadValue,
): Promise<Entry | undefined> {
  const { resources, record } = run
  if (isEarly) {
    range.early = (range.early ?? 0) + 1
    record.extended = true
  } else {
    run.step.kv.delete(resources.values, key)
    range.first++
    record.backlog!.ranges = record.backlog!.ranges.filter(({ first, end }) => first < end)
    if (range.early) {
      range.early--
      return { at: row.at, signal: inOrderSignal, value: row.arrival }
    }
  }
  if (row.replyTo) {
    run.step.kv.delete(resources.values, pointerKey(run, row.replyTo))
    run.budget.spend(1)
  }
  const owner = chunkOwner(run, row.arrival)
  if (row.stored) run.send({ type: 'purge', uid: owner, pages: 0, values: `${owner}/` })
  if (row.replyTo && row.arrival < (record.backlog!.endedBelow ?? 0)) {
    run.storeReply(row.replyTo, { ended: true })
    return undefined
  }
  const value = await loadValue(read, resources, owner, row)
  const early = isEarly ? row.arrival : undefined
  return { at: row.at, signal: row.signal, replyTo: row.replyTo, value, early }
}
