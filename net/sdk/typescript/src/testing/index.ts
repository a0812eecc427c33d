// `queen-sdk/testing`: a real broker on a manual clock.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect, isDeepStrictEqual } from 'node:util'
import { toAck } from '../client/ack.js'
import type { Message } from '../client/message.js'
import { type QueenOptions, toBearerToken, toTransportSettings } from '../client/options.js'
import { Queen } from '../client/queen.js'
import type { Operations, Schemas } from '../generated/openapi.js'
import { type Query, route } from '../http/path.js'
import { Transport } from '../http/transport.js'
import { type ObservedWorker, probes } from '../probe.js'
import { type QueueRef, toDefinition } from '../queue-definition.js'
import { sleep } from '../support/async.js'
import { type Duration, toMillis } from '../support/duration.js'
import { Log } from '../support/log.js'
import { rejectUnknown } from '../support/options.js'
import { workflowGroup } from '../workflow/formats.js'
import { BrokerProcess } from './broker-process.js'
import { assertTimersRun } from './fake-timers.js'
import { findBroker } from './find-broker.js'
import { type ForkOptions, forkArguments } from './fork.js'
import { type RelayOptions, RelayProcess } from './relay-process.js'
import { snapshot } from './snapshot.js'

export type { ForkOptions, RelayOptions }

/** Options of `startBroker`. */
export interface BrokerOptions {
  /** Default: `QUEEND`, the package `queen-server`, or `queend` on the path. */
  program?: string
  /** Broker settings. */
  env?: Record<string, string>
  /** Client options that the broker's settings require, such as `tls` and `bearerToken`. */
  client?: QueenOptions
  /** How long `settle` waits. Default `'10s'`. */
  settleTimeout?: Duration
  /** Starts with production's state from an archive, instead of empty. */
  fork?: ForkOptions
}

/** A stored message or dead letter with a typed payload. */
export type Stored<Row, T> = Omit<Row, 'data'> & { data: T }

type Clock = Operations['moveClock']['response']

/** A broker for one test. It observes all workers of this process that use its `url`. */
export class TestBroker {
  /** A client that is closed with the broker. */
  readonly queen: Queen
  readonly #transport: Transport
  readonly #clients: Queen[] = []
  readonly #relays: RelayProcess[] = []
  readonly #workers = new Set<ObservedWorker>()
  readonly #faults = { answers: 0, leases: 0 }
  #commitsUntilCrash = 0
  #scenarios = 0
  #advancedMs = 0

  /** @internal */
  constructor(
    readonly url: string,
    private readonly options: BrokerOptions,
    private readonly cleanUp: () => Promise<void>,
  ) {
    const settings = toTransportSettings({ ...options.client, url })
    this.#transport = new Transport(
      settings,
      toBearerToken(options.client ?? {}),
      new Log(undefined, false),
    )
    this.queen = this.client()
    const take = (fault: 'answers' | 'leases') =>
      this.#faults[fault] > 0 && this.#faults[fault]-- > 0
    probes.set(url, {
      workers: this.#workers,
      willDropResponse: () => this.#faults.answers > 0,
      dropsResponse: (path) => path === route`/transaction` && take('answers'),
      beforeCommit: async (messages: Message[]) => {
        const message = take('leases')
          ? messages[0]
          : messages.find(
              ({ consumerGroup }) =>
                consumerGroup === workflowGroup && --this.#commitsUntilCrash === 0,
            )
        if (message)
          await this.#transport.send({
            method: 'POST',
            path: route`/ack`,
            body: toAck(message, 'retry', {}),
          })
      },
    })
  }

  /** Creates another client that is closed with the broker. */
  client(options: QueenOptions = {}): Queen {
    const queen = new Queen({
      handleSignals: false,
      ...this.options.client,
      url: this.url,
      ...options,
    })
    this.#clients.push(queen)
    return queen
  }

  /** Publishes the rows of a PostgreSQL outbox to this broker until `stop()`, as in production. */
  async relayOutbox(databaseUrl: string, options: RelayOptions): Promise<void> {
    rejectUnknown(options ?? {}, ['pool', 'schema'], 'relayOutbox()')
    if (typeof databaseUrl !== 'string' || typeof options?.pool?.query !== 'function')
      throw new TypeError('relayOutbox() needs a connection string and { pool }')
    const ca = this.options.client?.tls?.ca
    const relay = new RelayProcess(databaseUrl, options, {
      url: this.url,
      program: this.options.program ?? findBroker(),
      token: await this.#transport.resolveToken(false),
      ca: ca === undefined ? undefined : [ca].flat().join('\n'),
    })
    this.#relays.push(relay)
    await relay.backlog()
  }

  /** Resolves when relayed outboxes are empty, and all workers are idle and have no message to take. */
  async settle(): Promise<void> {
    if (this.#workers.size > 0) await assertTimersRun()
    const deadline =
      performance.now() + toMillis(this.options.settleTimeout ?? '10s', 'settleTimeout')
    const batches = () => [...this.#workers].map((worker) => worker.batches()).join()
    for (;;) {
      const before = batches()
      let busy = this.#describe((worker) => worker.busyWith())
      for (const relay of this.#relays) if (busy.length === 0) busy = await relay.backlog()
      if (busy.length === 0) busy = await this.#backlog()
      if (busy.length === 0 && batches() === before) return
      if (performance.now() > deadline)
        throw new Error(
          `the workers did not settle: ${busy.join('; ') || 'messages keep arriving'}`,
        )
      await sleep(5)
    }
  }

  /** Moves the clock from one due time to the next, and settles at each. */
  async advance(duration: Duration): Promise<void> {
    let left = toMillis(duration, 'the argument of advance()')
    await this.settle()
    while (left > 0) {
      const { now, next } = await this.#clock({ advanceMs: 0 })
      // The broker knows a token's due time only while a pop waits for it, which a settled
      // worker may not have sent yet.
      const explained = await Promise.all(
        [...this.#workers].map((worker) => this.#explainFor(worker)),
      )
      const tokens = explained.flat().filter(({ state }) => state === 'rate limit')
      const waits = [next?.at, ...tokens.map(({ until }) => until)].map((at) =>
        at ? Math.max(1, Date.parse(at) - Date.parse(now)) : left,
      )
      left -= (await this.#clock({ advanceMs: Math.min(left, ...waits) })).advancedMs
      await this.settle()
    }
  }

  /**
   * The messages that the queue still stores, by time, partition and offset. The clock is frozen
   * between calls of `advance`, so only each partition's messages are in the order of their pushes.
   * It consumes nothing, and warns if an empty result may be due to a typo or to retention.
   */
  async messages<T>(queue: QueueRef<unknown, T>): Promise<Stored<Schemas['SeenMessage'], T>[]> {
    const rows = await this.#list<Stored<Schemas['SeenMessage'], T>>(route`/messages`, {
      queue: toDefinition(queue).name,
      from: new Date(0),
    })
    if (rows.length === 0) await this.#warnIfMisleading(queue)
    return rows.sort(
      (a, b) =>
        // As text, because a `Date` drops the microseconds.
        a.createdAt.localeCompare(b.createdAt) ||
        Number(a.partitionId) - Number(b.partitionId) ||
        a.offset - b.offset,
    )
  }

  /** The queue's dead letters, oldest first. */
  async deadLetters<T>(queue: QueueRef<unknown, T>): Promise<Stored<Schemas['DeadLetter'], T>[]> {
    return (
      await this.#list<Stored<Schemas['DeadLetter'], T>>(route`/dlq`, {
        queue: toDefinition(queue).name,
      })
    ).reverse()
  }

  /** The value of a key, or undefined if it is absent. */
  async state<T = unknown>(ns: string, key: string): Promise<T | undefined> {
    const { found, value } = await this.#transport.send<{ found: boolean; value: T }>({
      method: 'GET',
      path: route`/kv/${ns}/${key}`,
    })
    return found ? value : undefined
  }

  /** The next transaction reaches the broker, but its response is lost. */
  loseNextAnswer(): void {
    this.#faults.answers++
  }

  /** A worker's next commit finds its lease gone, so its handlers run again. */
  loseNextLease(): void {
    this.#faults.leases++
  }

  /**
   * Calls `scenario` with a new run id: once undisturbed, and then once for each commit of the
   * workflow workers. That commit is lost after its functions have executed, as in a crash.
   * Resolves with the scenario's result, and throws if a crash changes it.
   */
  async crashAtEveryOperation<T>(scenario: (id: string) => Promise<T>): Promise<T> {
    const play = async (crashAt: number) => {
      await this.settle()
      this.#commitsUntilCrash = crashAt
      const result = await scenario(`crash-${++this.#scenarios}`)
      await this.settle()
      return result
    }
    const result = await play(0)
    // Later calls may change the object that the first one returned.
    const expected = snapshot(result)
    if (this.#commitsUntilCrash === 0)
      throw new Error('the scenario ran no workflow in this process')
    try {
      // It ends with the first call that has too few commits to reach its crash.
      for (let commit = 1; this.#commitsUntilCrash <= 0; commit++) {
        const actual = await play(commit).catch((cause: unknown) => {
          throw new Error(`the scenario failed after a crash at commit ${commit}`, { cause })
        })
        if (!isDeepStrictEqual(actual, expected))
          throw new Error(
            `a crash at commit ${commit} changed the result from ${inspect(expected, { depth: 6 })} to ${inspect(actual, { depth: 6 })}`,
          )
      }
    } finally {
      this.#commitsUntilCrash = 0
    }
    return result
  }

  /** Stops the workers, the clients and the broker, and removes its data. Throws if it crashed. */
  async stop(): Promise<void> {
    try {
      const stopped = Promise.all([...this.#workers].map((worker) => worker.stop()))
      await Promise.race([stopped, assertTimersRun().then(() => stopped)])
      await Promise.all(this.#clients.map((client) => client.close()))
    } finally {
      await Promise.all(this.#relays.map((relay) => relay.stop()))
      probes.delete(this.url)
      this.#transport.close()
      await this.cleanUp()
    }
  }

  #describe(details: (worker: ObservedWorker) => string[]): string[] {
    return [...this.#workers].flatMap((worker) =>
      details(worker).map((detail) => `group "${worker.group}" on "${worker.queue}": ${detail}`),
    )
  }

  async #backlog(): Promise<string[]> {
    // Fires the timers that are due now.
    if (this.options.env?.QUEEN_CLOCK !== 'system') await this.#clock({ advanceMs: 0 })
    const workers = [...this.#workers]
    const details = await Promise.all(workers.map((worker) => this.#backlogOf(worker)))
    return this.#describe((worker) => details[workers.indexOf(worker)] ?? ['starting'])
  }

  /**
   * A pop takes its tokens before its lease commits. In between, `explain` reports the partitions
   * that it is leasing as held back by the flow policy, whose own count includes them.
   */
  async #backlogOf(worker: ObservedWorker): Promise<string[]> {
    let partitions = await this.#explainFor(worker)
    if (partitions.some(({ state }) => state === 'rate limit')) {
      const { leased } = await this.#transport.send<{ leased: number | null }>({
        method: 'GET',
        path: route`/consumer-groups/${worker.group}/queues/${worker.queue}/flow`,
      })
      if (leased) return [`${leased} partitions are leased`]
      partitions = await this.#explainFor(worker)
    }
    return partitions
      .filter(({ state }) => ['ready', 'leased', 'concurrency limit'].includes(state))
      .map(({ partition, state }) => `partition "${partition}" is ${state}`)
  }

  /** The partitions that have messages for the worker. */
  async #explainFor({ queue, subscription }: ObservedWorker): Promise<Schemas['HeldBack'][]> {
    const { partitions } = await this.#transport.send<Schemas['Popped']>({
      method: 'GET',
      path: route`/pop/queue/${queue}`,
      query: { ...subscription, explain: true },
    })
    return partitions ?? []
  }

  async #clock(body: { advanceMs: number }): Promise<Clock> {
    const clock = await this.#transport.send<Clock>({
      method: 'POST',
      path: route`/admin/clock`,
      body,
    })
    this.#advancedMs += body.advanceMs
    return clock
  }

  /** This is no error, because a queue that nothing was pushed to need not exist. */
  async #warnIfMisleading(queue: QueueRef<unknown, unknown>): Promise<void> {
    const { name } = toDefinition(queue)
    const { queues } = await this.#transport.send<{ queues: Schemas['QueueRow'][] }>({
      method: 'GET',
      path: route`/resources/queues`,
      query: { q: name },
    })
    const options = queues.find((row) => row.name === name)?.options
    const warn = (reason: string) =>
      process.emitWarning(`messages() found nothing in "${name}", but ${reason}`)
    if (!options) {
      if (typeof queue === 'string')
        warn('no such queue exists; check the name, or pass a definition')
      return
    }
    const retentionSeconds = [
      options.maxWaitTimeSeconds,
      ...(options.retentionEnabled
        ? [options.retentionSeconds, options.completedRetentionSeconds]
        : []),
    ]
    if (retentionSeconds.some((seconds) => seconds > 0 && seconds * 1000 <= this.#advancedMs))
      warn('retention may have deleted messages; read them before you advance the clock that far')
  }

  async #list<Row>(path: string, query: Query): Promise<Row[]> {
    const rows: Row[] = []
    for (;;) {
      const { messages } = await this.#transport.send<{ messages: Row[] }>({
        method: 'GET',
        path,
        query: { ...query, limit: 1000, offset: rows.length },
      })
      if (messages.length === 0) return rows
      rows.push(...messages)
    }
  }
}

/** Starts `queend` on loopback with a temporary directory and `QUEEN_CLOCK=manual`. */
export async function startBroker(options: BrokerOptions = {}): Promise<TestBroker> {
  rejectUnknown(options, ['program', 'env', 'client', 'settleTimeout', 'fork'], 'startBroker()')
  const fork = options.fork && forkArguments(options.fork)
  const directory = await mkdtemp(join(tmpdir(), 'queen-test-'))
  const env = { QUEEN_CLOCK: 'manual', QUEEN_RAFT_DISK_HIGH_PCT: '100', ...options.env }
  const broker = new BrokerProcess(options.program ?? findBroker(), directory, env, fork)
  const cleanUp = async () => {
    await broker.kill()
    await rm(directory, { recursive: true, force: true })
  }
  try {
    const port = await broker.listening()
    return new TestBroker(
      `${options.env?.QUEEN_TLS_CERT ? 'https' : 'http'}://127.0.0.1:${port}`,
      options,
      () => cleanUp().then(() => broker.assertNoCrash()),
    )
  } catch (error) {
    await cleanUp()
    throw error
  }
}
