// Signals that the code is not ready for. They wait as keys outside the journal, so that no sender
// can fill it, and enter it when a `receive` waits for their name.
import { NonRetryable, QueenError } from '../errors.js'
import { type BacklogRange, type Entry, forever, isLarger } from './formats.js'
import type { OperationTable } from './operations.js'
import type { ReadValue } from './reads.js'
import type { Run } from './run.js'
import { loadValue } from './values.js'

type Row = Entry & { arrival: number }

/** What the journal holds before signals go to the backlog. */
const maxUnconsumed = { entries: 100, bytes: 128 << 10 }
const maxBacklog = { signals: 100_000, names: 50 }

/** The first uid is part of the keys, because the backlog outlasts restarts. */
const rowKey = (run: Run, name: string, number: number) => `${run.firstUid}|${name}|${number}`
const chunkOwner = (run: Run, arrival: number) => `${run.firstUid}+${arrival}`

/** Whether a new signal would overtake one in the backlog, or is one too many for the journal. */
export function mustWait(
  { record, journal }: Run,
  name: string,
  operations: OperationTable,
  isRunning: boolean,
): boolean {
  if (journal!.isFull) return true
  const ranges = record.backlog?.ranges ?? []
  const awaited = operations.signals.awaited
  if (isRunning && awaited.has(name)) return ranges.some((range) => awaited.has(range.name))
  const signals = operations.signals.unconsumed
  return (
    ranges.length > 0 ||
    signals.length >= maxUnconsumed.entries ||
    isLarger(signals, maxUnconsumed.bytes)
  )
}

export function addToBacklog(run: Run, entry: Entry): void {
  const backlog = (run.record.backlog ??= { arrivals: 0, ranges: [] })
  const { ranges } = backlog
  let range = ranges.find(({ name }) => name === entry.signal)
  if (!range) ranges.push((range = { name: entry.signal!, first: 0, end: 0 }))
  const count = ranges.reduce((sum, { first, end }) => sum + end - first, 0)
  if (count >= maxBacklog.signals || ranges.length > maxBacklog.names)
    throw new NonRetryable(
      `a run holds at most ${maxBacklog.signals} waiting signals with ${maxBacklog.names} names; resume it once it has caught up`,
    )
  const arrival = backlog.arrivals++
  const row = run.store<Row>({ ...entry, arrival }, chunkOwner(run, arrival))
  run.step.kv.put(run.resources.values, rowKey(run, range.name, range.end++), row, forever)
  run.budget.spend(1)
}

export function awaitedRanges({ record }: Run, operations: OperationTable): BacklogRange[] {
  if (!record.backlog?.ranges.length) return []
  const awaited = operations.signals.awaited
  return record.backlog.ranges.filter(({ name }) => awaited.has(name))
}

/** Removes the oldest signal of these ranges. It must have been added in an earlier turn. */
export async function takeFromBacklog(
  run: Run,
  ranges: BacklogRange[],
  read: ReadValue,
): Promise<Entry> {
  const { resources, record } = run
  const load = async (range: BacklogRange) => {
    const key = rowKey(run, range.name, range.first)
    const row = (await read(resources.values, key)) as Row | undefined
    if (row) return { range, key, row }
    throw new QueenError(`waiting signal ${JSON.stringify(key)} is missing`, 'JOURNAL_MISSING')
  }
  const heads = await Promise.all(ranges.map(load))
  const { range, key, row } = heads.sort((a, b) => a.row.arrival - b.row.arrival)[0]!
  run.step.kv.delete(resources.values, key)
  range.first++
  record.backlog!.ranges = record.backlog!.ranges.filter(({ first, end }) => first < end)
  const owner = chunkOwner(run, row.arrival)
  if (row.stored) run.send({ type: 'purge', uid: owner, pages: 0, values: `${owner}/` })
  const value = await loadValue(read, resources, owner, row)
  return { at: row.at, signal: row.signal, replyTo: row.replyTo, value }
}
