import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { killWithParent } from './watchdog.js'

const startMillis = 60_000
const forkMillis = 3_600_000 // a fork first restores its archive
const keptLogChars = 16_384

/**
 * A `queend` on loopback. When this process ends, it is killed and its temporary directory is removed.
 *
 * The broker chooses its port. One that was chosen here could be taken before the broker binds it,
 * and the test would then talk to another test's broker.
 */
export class BrokerProcess {
  readonly #child: ChildProcess
  readonly #port: Promise<number>
  readonly #exited: Promise<void>
  #killed = false
  /** The exit status or signal, if the broker ended by itself. */
  #crash?: string
  #log = ''

  constructor(
    private readonly program: string,
    directory: string,
    env: Record<string, string>,
    private readonly forkArguments: string[] = [],
  ) {
    const child = spawn(program, forkArguments, {
      env: {
        PATH: process.env.PATH,
        ...env,
        QUEEN_RAFT_DIR: directory,
        PORT: '0',
      },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const record = (text: unknown) => (this.#log = (this.#log + String(text)).slice(-keptLogChars))
    child.on('error', record)
    for (const stream of [child.stdout, child.stderr]) stream.on('data', record)
    killWithParent(child, directory, record)
    this.#child = child
    this.#port = new Promise((resolve) =>
      createInterface(child.stdout).on('line', (line) => {
        const port = /^PORT=(\d+)$/.exec(line)?.[1]
        if (port) resolve(Number(port))
      }),
    )
    this.#exited = new Promise((resolve) =>
      child.on('close', (status, signal) => {
        if (!this.#killed || signal !== 'SIGKILL') this.#crash = signal ?? `status ${status}`
        resolve()
      }),
    )
  }

  /** Resolves with the port once the broker listens. */
  async listening(): Promise<number> {
    const isFork = this.forkArguments.length > 0
    const timer = setTimeout(() => void this.kill(), isFork ? forkMillis : startMillis)
    const port = await Promise.race([this.#port, this.#exited])
    clearTimeout(timer)
    if (port) return port
    if (isFork) throw new Error(`could not fork with "${this.program}"\n${this.#log}`)
    throw new Error(
      `could not start "${this.program}"; install the release's queen-server package, or set QUEEND to the broker's path\n${this.#log}`,
    )
  }

  kill(): Promise<void> {
    // False if the process has ended already.
    if (this.#child.kill('SIGKILL')) this.#killed = true
    return this.#exited
  }

  /** Throws with the broker's log if it ended without `kill`. */
  assertNoCrash(): void {
    if (this.#crash) throw new Error(`the broker exited with ${this.#crash}\n${this.#log}`)
  }
}
