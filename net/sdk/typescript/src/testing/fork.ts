import { fromTemporal, type TemporalTime } from '../support/duration.js'
import { rejectUnknown } from '../support/options.js'

/** The point in an archive at which a test broker starts. By default it has all entries. */
export interface ForkOptions {
  /** The directory with a copy of the archive. */
  archive: string
  /** An index, or `'GROUP:INDEX'`. */
  beforeEntry?: number | string
  /** Includes the entries up to this time. A string needs a zone. */
  until?: Date | TemporalTime | string
  /** Needed if the archive has several clusters. */
  cluster?: string
}

/** The command line of `queend` for this fork. */
export function forkArguments(fork: ForkOptions): string[] {
  rejectUnknown(fork, ['archive', 'beforeEntry', 'until', 'cluster'], 'fork')
  if (!fork.archive) throw new TypeError('fork.archive must be the directory of an archive')
  const time = fromTemporal(fork.until)
  const until = time instanceof Date ? time.toISOString() : time
  const options = { 'before-entry': fork.beforeEntry, until, cluster: fork.cluster }
  const flags = Object.entries(options).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}=${value}`],
  )
  return ['--fork', fork.archive, ...flags]
}
