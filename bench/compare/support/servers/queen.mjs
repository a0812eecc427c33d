// A single Queen node.
import { Queen } from '../sdk.mjs'
import { launch, retry } from '../processes.mjs'

export const urlOf = ({ ports }) => `http://127.0.0.1:${ports[0]}`
export const createClient = (options) => new Queen({ url: urlOf(options), handleSignals: false })

export async function start(dir, options) {
  const env = {
    PORT: options.ports[0],
    QUEEN_RAFT_DIR: dir,
    QUEEN_RAFT_DISK_HIGH_PCT: 100,
    QUEEN_MEMORY_MB: 512,
  }
  const server = launch(options.queend ?? process.env.QUEEND, [], { dir, env })
  await retry('Queen', async () => {
    if (!(await fetch(`${urlOf(options)}/health`)).ok) throw new Error('not healthy')
  })
  return server
}
