// The signatures of `queenctl work`, checked by the reference library of Standard Webhooks.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Webhook, WebhookVerificationError } from 'standardwebhooks'
import { eventually, scriptedServer, temporaryDirectory, testBroker } from './support/helpers.mjs'

const skip = !process.env.QUEENCTL && 'needs the queenctl binary in QUEENCTL'
const secretOf = (text) => `whsec_${Buffer.from(text.repeat(4)).toString('base64')}`

test('standardwebhooks verifies requests through a rotation', { skip }, async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  const endpoint = await scriptedServer(t, () => [200, {}])
  const home = temporaryDirectory()
  const file = join(home, 'secrets')
  const [oldSecret, newSecret] = ['old key', 'new key'].map(secretOf)
  const data = { total: 12, note: 'é' }

  for (const secrets of [[oldSecret], [oldSecret, newSecret], [newSecret]]) {
    writeFileSync(file, secrets.join('\n'))
    await broker.queen.queue('orders').push(data)
    const flags = ['--url', endpoint.url, '--secret-file', file]
    const command = spawn(process.env.QUEENCTL, ['work', 'orders', ...flags], {
      env: { HOME: home, QUEEN_SERVER: broker.url },
      stdio: ['ignore', 'ignore', 'inherit'],
    })
    t.after(() => command.kill('SIGKILL'))
    const { body, headers } = await eventually(() => endpoint.requests.shift())
    command.kill('SIGTERM')
    assert.deepEqual(await once(command, 'exit'), [0, null])

    for (const secret of [oldSecret, newSecret]) {
      const verify = (text) => new Webhook(secret).verify(text, headers)
      if (secrets.includes(secret)) assert.deepEqual(verify(body).data, data)
      else assert.throws(() => verify(body), WebhookVerificationError)
      const changed = body.replace('"total":12', '"total":13')
      assert.throws(() => verify(changed), WebhookVerificationError)
    }
  }
})
