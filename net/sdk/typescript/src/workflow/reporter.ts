import { toError } from '../errors.js'
import type { Log } from '../support/log.js'
import { startWorkflowSpan, type StepSpan } from '../tracing.js'
import { limits, type RunError } from './formats.js'

const listOperations = (ops: string[]): string =>
  ops.slice(0, limits.pending).join(', ') + (ops.length > limits.pending ? ' and others' : '')

/** Writes the log lines and spans of one run. */
export class Reporter {
  constructor(
    private readonly log: Log,
    private readonly workflow: string,
    private readonly run: string,
  ) {}

  warn(text: string, error?: RunError, exception?: unknown): void {
    const { workflow, run } = this
    const line = `workflow ${workflow}, run ${JSON.stringify(run)}: ${text}${error ? `: ${error.message}` : ''}`
    this.log.write('warn', line, { workflow, run }, exception)
  }

  /** For the functions that a cancellation ends without a result. */
  reportUnfinished(ops: string[]): void {
    if (ops.length === 0) return
    this.warn(
      `the cancellation ends ${listOperations(ops)} without a result; such a function may still have its effect, so compensate for it, or give it cancellable: false to get its result`,
    )
  }

  /** For the children that a cancellation gives up after their grace period. */
  reportUnfinishedChildren(ops: string[]): void {
    if (ops.length === 0) return
    this.warn(
      `the cancellation no longer waits for ${listOperations(ops)}; such a child may still complete after the compensation, so check its outcome, and raise grace or give the call cancellable: false`,
    )
  }

  /** For the children whose deadline had passed when new code moved or removed it. */
  reportLiftedDeadlines(ops: string[]): void {
    if (ops.length === 0) return
    this.warn(
      `the code has changed the deadline of ${listOperations(ops)} after it had passed; such a child may have cancelled itself, and its call then fails`,
    )
  }

  /** For the exempt children in a race that go on after cancelled code has ended. */
  reportLostDeadlines(ops: string[]): void {
    if (ops.length === 0) return
    this.warn(
      `${listOperations(ops)} no longer has a deadline, because the cancelled code has ended before it; such a child may start at any time, so await it in a ctx.race with cancellable: false`,
    )
  }

  /** For a timer that was still open when the code got an event from after its end. */
  reportOvertaken(op: string): void {
    this.warn(
      `the code got an event from after the deadline of ${op} before that deadline, because the run was blocked or far behind; check whether it has accepted something too late`,
    )
  }

  /** For new operations that a cancellation ends. The SDK cannot tell whether they compensate. */
  reportUnstarted(ops: string[]): void {
    this.warn(
      `the cancellation keeps ${listOperations(ops)} from starting; if an operation compensates, give it cancellable: false`,
    )
  }

  /** For new operations after the code has received a cancellation. They may be unwanted work. */
  reportUnprotected(ops: string[]): void {
    if (ops.length === 0) return
    this.warn(
      `${listOperations(ops)} will run although the run is cancelled; give a compensation cancellable: false, and stop other work by checking ctx.cancelled after waiting for a lock or another branch`,
    )
  }

  /** For the functions and children that are open when the code ends or restarts. */
  reportDropped(ops: string[], verb: 'ends' | 'restarts'): void {
    if (ops.length === 0) return
    this.warn(
      `it ${verb} without waiting for ${listOperations(ops)}, so that work is dropped; await it first, or give it up with ctx.race`,
    )
  }

  /** For the sleeps and receives of possible signal handlers, when the code restarts. */
  reportDroppedWaits(ops: string[]): void {
    if (ops.length === 0) return
    this.warn(
      `the restart drops ${listOperations(ops)}, and the code that follows; if that code handles a signal, let it finish before ctx.restart()`,
    )
  }

  /** For the signals that wait when the run completes. */
  reportUnread(names: string[]): void {
    if (names.length === 0) return
    this.warn(
      `it completes without reading signals named ${listOperations(names)}, so they are dropped; if they matter, receive them before the code returns`,
    )
  }

  /** For the functions and children that are still to start after an overdue timer. */
  reportLateStart(ops: string[], timer: string): void {
    if (ops.length === 0) return
    this.warn(
      `${listOperations(ops)} may start although ${timer} is over; if that timer is a deadline, use ctx.race, because the loser of Promise.race keeps running`,
    )
  }

  startAttempt(op: string, attempt: number): StepSpan | undefined {
    return startWorkflowSpan(`run ${op.slice('run:'.length, op.lastIndexOf('#'))}`, () => ({
      ...this.#attributes(),
      'queen.workflow.operation': op,
      'queen.workflow.attempt': attempt,
    }))
  }

  /** The turn commits, so its own span shows no error. */
  reportRun(status: 'blocked' | 'failed', error: RunError, exception: unknown): void {
    if (status === 'blocked') this.warn(status, error, exception)
    startWorkflowSpan(`${status} wf.${this.workflow}`, () => this.#attributes())?.end(
      status,
      toError(exception ?? error.message),
    )
  }

  #attributes(): Record<string, string> {
    return { 'queen.workflow.name': this.workflow, 'queen.workflow.run': this.run }
  }
}
