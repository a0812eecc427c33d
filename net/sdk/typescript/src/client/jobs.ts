import { describeError, hasCode } from '../errors.js'
import type { Operations, Schemas } from '../generated/openapi.js'
import { route } from '../http/path.js'
import type { Request, Transport } from '../http/transport.js'

/** `retrying` lasts while a backoff runs; the job is `waiting` after it. */
export type JobStatus = Schemas['JobStatus']

/** A job with its progress in each consumer group. `data` has not passed the queue's schema. */
export type JobInfo = Schemas['Job']

/** `status` is `cancelled`, or tells how the job had already ended. */
export type JobCancellation = Operations['cancelJob']['response']

/** Jobs, with counts by status. A page may be short or empty until `nextAfter` is null. */
export type JobPage = Operations['listJobs']['response']

/** Options of `jobs`. */
export interface JobListOptions {
  status?: JobStatus
  /** Default 100, at most 1000. */
  limit?: number
  /** The `nextAfter` of the previous page. */
  after?: string | null
}

export async function sendRetry(
  transport: Transport,
  queue: string,
  body: { names?: string[]; all?: true; dead?: true; consumerGroup?: string },
): Promise<number> {
  const { retried } = await transport.replay<Operations['retryJobs']['response']>({
    method: 'POST',
    path: route`/jobs/${queue}/retry`,
    expects: 'retried',
    body,
  })
  return retried
}

/** Options of `cancelJobs`. */
export interface JobCancelOptions {
  /** A `status` without a value is always rejected, so this changes nothing. */
  strict?: boolean
  /** Default: all of these. */
  status?: 'scheduled' | 'waiting' | 'running' | 'retrying'
}

export async function cancelMatching(
  transport: Transport,
  queue: string,
  filter: JobCancelOptions & { partition?: string },
): Promise<number> {
  let total = 0
  let after: string | undefined
  do {
    const page = await transport.write<Operations['cancelJobs']['response']>({
      method: 'POST',
      path: route`/jobs/${queue}/cancel`,
      expects: 'cancelled',
      body: { ...filter, all: true, after },
    })
    total += page.cancelled
    after = page.nextAfter ?? undefined
  } while (after)
  return total
}

function nullIfMissing(error: unknown): null {
  if (hasCode(error, 'not_found')) return null
  throw error
}

/** One job of an unordered queue. */
export class Job {
  /** @internal */
  constructor(
    private readonly transport: Transport,
    private readonly queue: string,
    private readonly name: string,
    private readonly group?: string,
  ) {
    if (name === '') throw new TypeError("a job's name must not be empty")
  }

  /** Resolves with null if there is no such job, or it has been erased. */
  status(): Promise<JobInfo | null> {
    return this.transport.send<JobInfo>(this.#request('GET')).catch(nullIfMissing)
  }

  /**
   * Cancels it for every group that has not finished it, so that a running step cannot commit.
   * Resolves with null if there is no such job.
   */
  cancel(): Promise<JobCancellation | null> {
    return this.transport
      .write<JobCancellation>(this.#request('DELETE'))
      .catch((error: unknown) => {
        if (!hasCode(error, 'not_found')) throw error
        this.transport.log.write('warn', `nothing was cancelled: ${describeError(error)}`)
        return null
      })
  }

  /** Ends its backoff in the builder's group, or in all groups. Resolves with whether it had one. */
  async retry(): Promise<boolean> {
    const selection = { names: [this.name], consumerGroup: this.group }
    return (await sendRetry(this.transport, this.queue, selection)) > 0
  }

  /**
   * Runs a dead job again in the builder's group, or in each group in which it failed. Resolves with
   * whether it had a dead letter.
   */
  async replay(): Promise<boolean> {
    const selection = { names: [this.name], consumerGroup: this.group }
    return (await sendRetry(this.transport, this.queue, { ...selection, dead: true })) > 0
  }

  #request(method: 'GET' | 'DELETE'): Request {
    return { method, path: route`/jobs/${this.queue}/${this.name}`, expects: 'groups' }
  }
}
