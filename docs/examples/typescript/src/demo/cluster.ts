import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Below the range of outgoing connections, so that none takes a port while its node is down. */
async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = []
  for (let port = 20_000 + Math.floor(Math.random() * 10_000); ports.length < count; port++) {
    const server = createServer().listen(port, '127.0.0.1')
    if (await once(server, 'listening').catch(() => false)) ports.push(port)
    await new Promise((resolve) => server.close(resolve))
  }
  return ports
}

/** A child process that is killed with this one. */
export class Supervised {
  #child: ChildProcess

  constructor(private readonly start: () => ChildProcess) {
    this.#child = start()
    process.on('exit', () => this.#child.kill('SIGKILL'))
  }

  async crashAndRestart(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit')
    this.#child = this.start()
  }
}

/** Starts three nodes on loopback. They and their data are removed when this process exits. */
export async function startCluster() {
  const directory = mkdtempSync(join(tmpdir(), 'queen-demo-'))
  const ports = await freePorts(6)
  const ids = [0, 1, 2]
  const urls = ids.map((id) => `http://127.0.0.1:${ports[id]}`)
  const settings = (id: number) => ({
    PATH: process.env.PATH,
    PORT: String(ports[id]),
    QUEEN_RAFT_DIR: join(directory, String(id)),
    QUEEN_RAFT_DISK_HIGH_PCT: '100',
    QUEEN_RAFT_NODE_ID: String(id + 1),
    QUEEN_RAFT_PEERS: ids
      .map((n) => `${n + 1}=127.0.0.1:${ports[n + 3]}/127.0.0.1:${ports[n]}`)
      .join(),
    LOG_LEVEL: 'error',
  })
  const nodes = ids.map(
    (id) =>
      new Supervised(() =>
        spawn(process.env.QUEEND ?? 'queend', { env: settings(id), stdio: 'inherit' }),
      ),
  )
  process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }))

  const isLeader = async (url: string) => {
    const response = await fetch(`${url}/health`)
    return ((await response.json()) as { raft: { role: string } }).raft.role === 'leader'
  }
  const leader = async () =>
    nodes[
      (await Promise.all(urls.map((url) => isLeader(url).catch(() => false)))).indexOf(true)
    ] as Supervised | undefined
  return { urls, leader }
}
