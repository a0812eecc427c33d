// A PostgreSQL server with synchronous commits.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync } from 'node:fs'
import { join } from 'node:path'
import { requireInstalled } from '../packages.mjs'
import { launch, retry } from '../processes.mjs'

const { Client } = requireInstalled('pg')
export const urlOf = ({ ports }) => `postgresql://bench@127.0.0.1:${ports[0]}/postgres`

/** PostgreSQL refuses to run as root. */
export function owner() {
  if (process.getuid() !== 0) return {}
  const id = (flag) => Number(execFileSync('id', [flag, 'nobody']))
  return { uid: id('-u'), gid: id('-g') }
}

export const programFolder = () =>
  process.env.PG_BIN ?? String(execFileSync('pg_config', ['--bindir'])).trim()

export async function start(dir, options) {
  const user = owner()
  if (user.uid) chownSync(dir, user.uid, user.gid)
  const run = (name, flags) =>
    launch(join(programFolder(), name), ['-D', dir, ...flags], { dir, ...user })
  await once(
    run('initdb', ['-U', 'bench', '-A', 'trust', '-E', 'UTF8', '--locale=C', '--no-sync']),
    'exit',
  )
  const settings = {
    listen_addresses: '127.0.0.1',
    port: options.ports[0],
    unix_socket_directories: '',
    fsync: 'on',
    synchronous_commit: 'on',
    shared_buffers: '512MB',
    max_wal_size: '4GB',
    jit: 'off',
  }
  const server = run(
    'postgres',
    Object.entries(settings).map(([name, value]) => `--${name}=${value}`),
  )
  await retry('PostgreSQL', () => query(options, 'SELECT 1'))
  return server
}

/** Runs `text` on a connection of its own. Each row is an array. */
export async function query(options, text) {
  const client = new Client(urlOf(options))
  await client.connect()
  try {
    return (await client.query({ text, rowMode: 'array' })).rows
  } finally {
    await client.end()
  }
}
