import type { Message } from '../client/message.js'
import { mapPacked } from '../support/arrays.js'
import type { KeptLease } from './keeper.js'
import { PartitionRun } from './partition-run.js'
import { quarantine, suspectDelayMillis } from './quarantine.js'
import type { MarkerHints } from './read-ahead.js'
import type { RunContext } from './run-context.js'
import { StepRunner } from './step-runner.js'
import type { StoredKey } from './stored-key.js'

/** What the partitions of one pop share: the lease, the markers, the runner and the slots. */
export class BatchRun {
  /** The partitions that occupy a slot or wait for one. */
  readonly runs: PartitionRun[]
  /** Is set before `run` is called. */
  lease!: KeptLease
  readonly runner: StepRunner

  constructor(
    readonly context: RunContext,
    partitions: Message[][],
    readonly hints: MarkerHints | undefined,
    /** Called whenever a partition has left `runs`. */
    private readonly onRemoved: () => void,
  ) {
    this.runner = new StepRunner(context)
    this.runs = mapPacked(partitions, (messages, index) => new PartitionRun(this, index, messages))
  }

  /** Resolves after the last commit. No handler starts before `prepared` has given the states. */
  run(prepared: Promise<StoredKey[]>): Promise<unknown> {
    const { expiries, settings, stopping } = this.context
    const start = (runs: PartitionRun[]) =>
      prepared.then((states) =>
        Promise.all(mapPacked(runs, (run) => this.#start(run, states[run.index]))),
      )
    const isolate = (run: PartitionRun) =>
      quarantine.admit(
        (leave) => {
          run.leaveQuarantine = leave
          return start([run])
        },
        () => this.#handBack(run, suspectDelayMillis),
        stopping,
      )
    const suspects = this.runs.filter(({ messages }) =>
      expiries.isSuspect(messages[0]!, settings.deliveryLimit),
    )
    const others = this.runs.filter((run) => !suspects.includes(run))
    return suspects.length === 0
      ? start(others)
      : Promise.all([...suspects.map(isolate), start(others)])
  }

  /** The lease has ended, except in the partitions with these ids. */
  lose(reason: string, kept: string[] = []): void {
    for (const run of this.runs)
      if (!kept.includes(run.messages[0]!.partitionId)) void run.loseLease(reason)
  }

  /** Tells the lease keeper when a partition's handler times out, or that none is running. */
  setDeadline(index: number, millis: number | undefined): void {
    this.lease.setDeadline(index, millis)
  }

  freeSlot(run: PartitionRun): void {
    this.context.slots.release()
    this.#remove(run)
  }

  #start(run: PartitionRun, state: StoredKey | undefined): Promise<void> {
    const slot = this.context.slots.take()
    return (
      slot?.then((granted) => (granted ? run.run(state) : this.#handBack(run))) ?? run.run(state)
    )
  }

  async #handBack(run: PartitionRun, delayMs?: number): Promise<void> {
    await run.handBack(delayMs)
    this.#remove(run)
  }

  #remove(run: PartitionRun): void {
    this.runs.splice(this.runs.indexOf(run), 1)
    this.onRemoved()
  }
}
