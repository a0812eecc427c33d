// Queue options that are given as durations, and the error for options that the broker rejects.
import { isRejection } from './errors.js'
import type { Schemas } from './generated/openapi.js'
import { type Duration, isTemporalDuration, toMillis, toSeconds } from './support/duration.js'

/** Queue options as the broker names them. `null` resets one. */
export type QueueOptions = {
  [K in keyof Schemas['QueueOptions']]?: Schemas['QueueOptions'][K] | null
}

const converters = {
  leaseTime: toSeconds,
  retryDelay: toMillis,
  retryDelayMax: toMillis,
  dedupWindowSeconds: toSeconds,
  delayedProcessing: toSeconds,
  windowBuffer: toSeconds,
  retentionSeconds: toSeconds,
  completedRetentionSeconds: toSeconds,
  maxWaitTimeSeconds: toSeconds,
  idlePartitionSeconds: toSeconds,
}

/** Queue options in which each time is a number in the broker's unit, or a duration such as `'5s'`. */
export type QueueSettings = {
  [K in keyof QueueOptions]:
    QueueOptions[K] | (K extends keyof typeof converters ? Duration : never)
}

/** Converts durations to the broker's units. The broker validates every other value. */
export function toQueueOptions(settings: QueueSettings): QueueOptions {
  const options: Record<string, unknown> = { ...settings }
  for (const [name, convert] of Object.entries(converters)) {
    const value = options[name]
    if ((typeof value === 'string' && /[a-z]$/.test(value)) || isTemporalDuration(value))
      options[name] = convert(value, name)
  }
  return options
}

/** Adds the queue and the remedy, which the broker's text lacks. */
export function explainRejectedOptions(error: unknown, queue: string): unknown {
  if (!isRejection(error, 400)) return error
  const { message: original, stack } = error
  error.message = `cannot configure queue ${JSON.stringify(queue)}: ${original}`
  if (original.includes('unordered cannot be changed'))
    error.message +=
      '; a push without this definition may have created it. Drain and delete the queue, and create it before its producers start'
  error.stack = stack?.replace(original, () => error.message)
  return error
}
