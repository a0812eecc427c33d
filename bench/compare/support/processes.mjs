// Starts and stops programs, and reads what a process tree has consumed.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { openSync, readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

const microsPerTick = 10_000
const running = new Set()

export function track(child) {
  running.add(child)
  child.on('exit', () => running.delete(child))
  return child
}

/** The program gets only `env`, so no setting of the caller's shell can reach it. */
export function launch(program, args, { dir, env = {}, logFile = `${dir}.log`, ...options }) {
  const log = openSync(logFile, 'a')
  return track(
    spawn(program, args, {
      cwd: dir,
      env: { HOME: dir, ...env },
      stdio: ['ignore', log, log],
      ...options,
    }),
  )
}

export async function stop(child, signal = 'SIGKILL') {
  if (!running.has(child)) return
  child.kill(signal)
  await once(child, 'exit')
}

/** Stops clients before their server. SIGQUIT makes PostgreSQL end its backends; SIGKILL would orphan them. */
export async function stopAll(signal = 'SIGKILL') {
  for (const child of [...running].reverse())
    await stop(child, child.spawnfile.endsWith('postgres') ? 'SIGQUIT' : signal)
}

export async function retry(subject, attempt, seconds = 60) {
  for (const deadline = Date.now() + seconds * 1000; ; await sleep(100)) {
    try {
      return await attempt()
    } catch (cause) {
      if (Date.now() > deadline) throw new Error(`gave up waiting for ${subject}`, { cause })
    }
  }
}

export async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => server.address().port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}

function procFile(pid, name) {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch (error) {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return ''
    throw error
  }
}

const statOf = (pid) => procFile(pid, 'stat').split(') ').at(-1).split(' ').map(Number)

function family(root) {
  const parents = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((name) => [Number(name), statOf(name)[1]])
  const members = [root]
  for (const member of members)
    members.push(...parents.filter(([, parent]) => parent === member).map(([pid]) => pid))
  return members
}

/** The CPU time of a process, its threads, its descendants and its exited children. */
export function cpuMicros({ pid: root }) {
  const reapedTicks = () => statOf(root).slice(13, 15).join()
  for (;;) {
    const reaped = reapedTicks()
    let total = 0
    for (const pid of family(root)) {
      total +=
        statOf(pid)
          .slice(11, 15)
          .reduce((sum, ticks) => sum + ticks, 0) * microsPerTick
    }
    // A child that is reaped meanwhile moves its time to the parent, and would be missed.
    if (reaped === reapedTicks()) return total
  }
}

/**
 * Returns a function that reads the CPU time of a process since this call, in microseconds. It is
 * exact enough for a few milliseconds, but omits child processes and threads that exit meanwhile.
 */
export function startCpuTimer({ pid }) {
  const sample = () =>
    readdirSync(`/proc/${pid}/task`)
      .map((thread) => [thread, parseInt(procFile(pid, `task/${thread}/schedstat`)) / 1000])
      .filter(([, micros]) => micros > 0)
  const before = new Map(sample())
  return () => sample().reduce((sum, [id, micros]) => sum + micros - (before.get(id) ?? 0), 0)
}
