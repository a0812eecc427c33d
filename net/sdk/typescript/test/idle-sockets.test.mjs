// Which connections a client uses again.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { test } from 'node:test'
import { Connections } from '../dist/http/connections.js'
import { eventually, range, secured } from './support/helpers.mjs'

/** `send` resolves with both ends of the connection that its request has used. */
async function connect(t, tls) {
  const accepted = []
  const server = (tls ? https : http).createServer({ ...tls }, (request, response) => {
    response.writeHead(200, JSON.parse(request.headers.respond))
    response.end(String(accepted.push(request.socket) - 1))
  })
  server.keepAliveTimeout = 0
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `${tls ? 'https' : 'http'}://127.0.0.1:${server.address().port}`
  const connections = new Connections(url, { ca: tls?.ca })
  const sockets = new Map()
  const record = ({ response }) => sockets.set(response.headers, response.socket)
  subscribe('http.client.response.finish', record)
  t.after(() => {
    unsubscribe('http.client.response.finish', record)
    connections.close()
    server.close().closeAllConnections()
  })
  const send = async (respond = {}) => {
    const { text, headers } = await connections.send({
      method: 'GET',
      path: '/',
      headers: { respond: JSON.stringify(respond) },
      timeoutMillis: 60_000,
    })
    return { local: sockets.get(headers), remote: accepted[text] }
  }
  return { connections, send }
}

const { env, client } = secured()
const certificates = {
  ca: client.tls.ca,
  cert: readFileSync(env.QUEEN_TLS_CERT),
  key: readFileSync(env.QUEEN_TLS_KEY),
}

for (const [name, tls] of Object.entries({ HTTP: undefined, TLS: certificates })) {
  test(`${name}: a connection serves one request at a time, until the client closes`, async (t) => {
    const { connections, send } = await connect(t, tls)
    const used = new Set()
    for (let round = 0; round < 3; round++)
      for (const { local } of await Promise.all(range(3).map(() => send()))) used.add(local)
    assert.equal(used.size, 3)
    connections.close()
    assert.ok([...used].every(({ destroyed }) => destroyed))
  })

  test(`${name}: an idle connection that has become unusable is replaced`, async (t) => {
    const { connections, send } = await connect(t, tls)
    const faults = [
      ({ remote }) => remote.end(),
      ({ remote }) => remote.write('HTTP/1.1 408 Request Timeout\r\n'),
      ({ local }) => local.destroy(new Error('connection reset')),
      () => connections.closeIdle(),
    ]
    for (const fault of faults) {
      const { local, remote } = await send()
      const { bytesRead } = local
      fault({ local, remote })
      await eventually(() => local.destroyed || local.bytesRead > bytesRead)
      assert.notEqual((await send()).local, local)
      assert.ok(local.destroyed)
    }
  })
}

test("a connection is not used at the end of the server's idle timeout", async (t) => {
  const { send } = await connect(t)
  let now = 0
  t.mock.method(performance, 'now', () => now)
  for (const [headers, idleMillis, isReused] of [
    [{}, 59_999, true],
    [{}, 60_000, false],
    [{ 'keep-alive': 'timeout=5, max=100' }, 3999, true],
    [{ 'keep-alive': 'timeout=5, max=100' }, 4000, false],
    [{ 'keep-alive': 'timeout=600' }, 60_000, false],
    [{ 'keep-alive': 'timeout=0' }, 0, false],
    [{ connection: 'close' }, 0, false],
  ]) {
    const { local } = await send(headers)
    now += idleMillis
    assert.equal((await send()).local === local, isReused, JSON.stringify([headers, idleMillis]))
  }
})

test('an expired connection closes without a further request', async (t) => {
  const { send } = await connect(t)
  const { local } = await send({ 'keep-alive': 'timeout=2' })
  await eventually(() => local.destroyed)
})
