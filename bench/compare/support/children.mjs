// Client and worker processes. The parent sends a command and waits for its reply.
import { fork } from 'node:child_process'
import { track } from './processes.mjs'

const commandMillis = 600_000

/** `script` gets the system and the options as arguments, and must call `serveCommands`. */
export async function startChild(script, system, options, env = {}) {
  const child = track(
    fork(script, [system, JSON.stringify(options)], {
      serialization: 'advanced',
      env: { ...process.env, ...env },
    }),
  )
  const reply = (command) =>
    new Promise((resolve, reject) => {
      const fail = () => reject(new Error(`a process of ${system} did not complete "${command}"`))
      setTimeout(fail, commandMillis).unref()
      child.once('exit', fail).once('message', ({ result }) => {
        child.off('exit', fail)
        resolve(result)
      })
    })
  await reply('start')
  return {
    pid: child.pid,
    send: (command, argument) => (child.send({ command, argument }), reply(command)),
  }
}

/** Only `queries` reply with a result. */
export function serveCommands(commands, queries = {}) {
  process.on('message', async ({ command, argument }) => {
    if (command in queries) return process.send({ result: queries[command]() })
    await commands[command](argument)
    process.send({})
  })
  process.on('disconnect', () => process.exit())
  process.send({})
}
