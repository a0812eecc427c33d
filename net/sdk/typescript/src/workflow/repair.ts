import type { ClientContext } from '../client/context.js'
import { Kv } from '../client/kv.js'
import { Transaction } from '../client/transaction.js'
import { route } from '../http/path.js'
import { integerAtLeast, rejectUnknown } from '../support/options.js'
import { RetryRefused } from './errors.js'
import {
  forever,
  hasEnded,
  recordFormat,
  type Resources,
  type RunError,
  type RunRecord,
  workflowGroup,
} from './formats.js'
import { cancellationOf, stopOf } from './stop.js'
import { encodeRewrite, readForRewrite } from './record-rewrite.js'

/** Options of `retryAll` and `resumeAll`. */
export interface RepairOptions {
  /** Only the runs whose error has this code, or a message that contains this text. */
  error?: string
  /** Reports what would happen, and changes nothing. */
  dryRun?: boolean
  /** How many runs to examine. Default 100, at most 1,000. */
  limit?: number
  /** The `nextAfter` of the previous page. */
  after?: string
}

/** What `retryAll` or `resumeAll` did with one page of runs. */
export interface RepairReport {
  ids: string[]
  refused: { id: string; reason: string }[]
  /** Null after the last page. */
  nextAfter: string | null
}

const maxLimit = 1000

function retryObstacle({ format, status, error, parent, noRetry }: RunRecord): string | undefined {
  if (format > recordFormat) return `it has record format ${format}, which needs a newer SDK`
  if (status !== 'failed') return `it is ${status}`
  if (error?.code !== 'step_failed') return `it failed with ${error?.code}, not in a function`
  return parent ? 'it is a child, and its parent has received the failure' : noRetry
}

/** Makes runs continue after the cause of their trouble is gone. */
export class Repairer {
  constructor(
    private readonly context: ClientContext,
    private readonly resources: Resources,
  ) {}

  async resume(id: string): Promise<void> {
    const queue = this.resources.queue.name
    await this.context.transport.replay({
      method: 'POST',
      path: route`/dlq/replay`,
      body: { queue, partition: id, consumerGroup: workflowGroup, limit: 10_000 },
    })
    const record = (await this.#read(id))?.value
    if (record?.uid && !hasEnded(record)) await this.#wake(id, record).commit()
  }

  /** Queues the run again. The worker then drops the failure, because that takes a replay. */
  async retry(id: string, dryRun = false): Promise<void> {
    const { records, index } = this.resources
    for (;;) {
      const row = await this.#read(id)
      if (!row) throw new RetryRefused(id, 'it does not exist')
      const obstacle = retryObstacle(row.value)
      if (obstacle) throw new RetryRefused(id, obstacle)
      const hint = await new Kv(this.context.transport).get(this.resources.hints, id)
      const stop = stopOf(hint.found && hint.value, cancellationOf(row.value))
      if (stop) throw new RetryRefused(id, `a request to ${stop} it is pending`)
      if (dryRun) return
      const queued = {
        ...row.value,
        format: Math.max(2, row.value.format),
        status: 'queued',
        error: null,
        endedAt: null,
      }
      const options = { ...forever, expect: row.version }
      // A worker of 0.10.0 would apply this end's purge to the run's next end.
      const { success } = await this.#wake(id, row.value)
        .timer(this.resources.queue)
        .key(`${row.value.uid}:purge`)
        .cancel()
        .kv.addEncoded(encodeRewrite(records, id, queued, options))
        .kv.delete(index, `failed/${id}`)
        .tryCommit()
      if (success) return
    }
  }

  async repairAll(status: 'blocked' | 'failed', options: RepairOptions): Promise<RepairReport> {
    const call = status === 'failed' ? 'retryAll()' : 'resumeAll()'
    rejectUnknown(options, ['error', 'dryRun', 'limit', 'after'], call)
    const { error: text = '', dryRun, limit = 100, after } = options
    if (options.error !== undefined && (typeof text !== 'string' || text === ''))
      throw new TypeError('error must be text that is not empty; omit it to select every run')
    if (integerAtLeast(1, limit, 'limit') > maxLimit)
      throw new RangeError(`limit must be at most ${maxLimit}`)
    const prefix = `${status}/`
    const kv = new Kv(this.context.transport)
    const page = await kv.getPrefix<{ error: RunError }>(this.resources.index, prefix, {
      limit,
      after,
    })
    const report: RepairReport = {
      ids: [],
      refused: [],
      nextAfter: page.truncated ? page.nextAfter : null,
    }
    for (const { key, value } of page.rows) {
      if (value.error.code !== text && !value.error.message.includes(text)) continue
      const id = key.slice(prefix.length)
      try {
        if (status === 'failed') await this.retry(id, dryRun)
        else if (!dryRun) await this.resume(id)
        report.ids.push(id)
      } catch (error) {
        if (!(error instanceof RetryRefused)) throw error
        report.refused.push({ id, reason: error.reason })
      }
    }
    return report
  }

  #wake(partition: string, { uid }: RunRecord): Transaction {
    return new Transaction(this.context)
      .queue(this.resources.queue)
      .push({ type: 'retry', uid }, { partition })
  }

  #read(id: string) {
    return readForRewrite(this.context.transport, this.resources.records, id)
  }
}
