// Client and worker processes. The parent sends a command and waits for its reply.
import { fork } from 'node:child_process'
import { track } from './processes.mjs'

const commandMillis = 600_000

/** `script` gets the system and the options as arguments, and must call `serveCommands`. */
export async function startChild(script, system, options) {
  const child = track(fork(script, [system, JSON.stringify(options)]))
  const reply = (command) =>
    new Promise((resolve, reject) => {
      const fail = () => reject(new Error(`a process of ${system} did not complete "${command}"`))
      setTimeout(fail, commandMillis).unref()
      child.once('exit', fail).once('message', () => {
        child.off('exit', fail)
        resolve()
      })
    })
  await reply('start')
  return {
    pid: child.pid,
    send: (command, argument) => (child.send({ command, argument }), reply(command)),
  }
}

export function serveCommands(commands) {
  process.on('message', async ({ command, argument }) => {
    await commands[command](argument)
    process.send('done')
  })
  process.on('disconnect', () => process.exit())
  process.send('done')
}
