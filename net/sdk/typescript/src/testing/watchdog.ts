import { type ChildProcess, spawn } from 'node:child_process'

/** Its input ends when this process does, also by a signal that runs no cleanup. */
const script = 'read -r _; kill -KILL "$1"; rm -rf -- "$2" || { sleep 1; rm -rf -- "$2"; }'

/** When this process ends before `child`, kills the child and removes its temporary directory. */
export function killWithParent(
  child: ChildProcess,
  directory: string,
  onError: (error: Error) => void,
): void {
  if (child.pid === undefined) return
  const watchdog = spawn('/bin/sh', ['-c', script, 'sh', String(child.pid), directory], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  })
  watchdog.on('error', onError)
  child.on('exit', () => watchdog.kill('SIGKILL'))
}
