import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { sleep } from '../support/async.js'

const startMillis = 60_000
const keptLogChars = 16_384

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy()
      resolve(true)
    })
    socket.on('error', () => resolve(false))
  })
}

/** A `queend` on loopback. It is killed when this process exits. */
export class BrokerProcess {
  readonly #child: ChildProcess
  readonly #exited: Promise<void>
  #running = true
  #log = ''

  constructor(
    private readonly program: string,
    private readonly port: number,
    env: Record<string, string>,
  ) {
    const child = spawn(program, {
      env: { PATH: process.env.PATH, ...env, PORT: String(port), QUEEN_BIND_ADDR: '127.0.0.1' },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const record = (text: unknown) => (this.#log = (this.#log + String(text)).slice(-keptLogChars))
    const kill = () => child.kill('SIGKILL')
    child.on('error', record)
    for (const stream of [child.stdout, child.stderr]) stream.on('data', record)
    process.on('exit', kill)
    this.#child = child
    this.#exited = new Promise((resolve) =>
      child.on('close', () => {
        this.#running = false
        process.off('exit', kill)
        resolve()
      }),
    )
  }

  async listening(): Promise<void> {
    for (
      const deadline = performance.now() + startMillis;
      this.#running && performance.now() < deadline;
      await sleep(20)
    ) {
      if (await accepts(this.port)) return
    }
    throw new Error(
      `could not start "${this.program}"; set QUEEND to the broker's path\n${this.#log}`,
    )
  }

  kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    return this.#exited
  }
}
