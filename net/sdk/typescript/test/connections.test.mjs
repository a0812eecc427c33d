// How a request ends, with simulated sockets and time.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { TLSSocket } from 'node:tls'
import { unsent } from '../dist/http/observation.js'
import { isEstablished } from '../dist/http/sockets.js'
import { loadIsolated, SimulatedClock } from './support/isolated.mjs'

function simulate(address = 'http://node:7/a//', tls = undefined, hostHeader = undefined) {
  const [clock, calls, requests, process] = [new SimulatedClock(), [], [], new EventEmitter()]
  const recorder = (...methods) =>
    Object.assign(
      new EventEmitter(),
      Object.fromEntries(methods.map((name) => [name, () => calls.push(name)])),
    )
  function request(options) {
    const socket = recorder('end', 'resetAndDestroy', 'unref')
    requests.push(Object.assign(recorder('destroy'), { options, socket, end() {} }))
    return requests.at(-1)
  }
  const sockets = loadIsolated('http/sockets.js', {}, { process })
  const { Connections } = loadIsolated(
    'http/connections.js',
    { 'node:http': { request }, 'node:https': { request }, './sockets.js': sockets },
    clock.globals,
  )
  const connections = new Connections(address, tls, hostHeader)
  const send = (exchange) =>
    connections.send({ path: '/p', timeoutMillis: 9000, ...exchange }).then(
      ({ text }) => calls.push(text),
      (error) => calls.push(`${unsent.has(error) ? 'unsent ' : ''}${error.code}@${clock.now}`),
    )
  return { clock, calls, requests, process, connections, send }
}

const reset = 'resetAndDestroy destroy ETIMEDOUT'
const drains = { drainOnAbort: true }

for (const [claim, exchange, events, expected] of [
  ['a timeout resets the connection', {}, '', `${reset}@9000`],
  ['a socket that is connecting is not reset', {}, 'connecting', 'destroy ETIMEDOUT@9000'],
  ['a character may span chunks', {}, 'respond finish abort supersede expire close', 'é'],
  ['a broken response is an error', {}, 'respond break', 'EPIPE@100'],
  ['an abort destroys the request', {}, 'abort', 'destroy NETWORK@0'],
  ['a draining request still gets its response', drains, 'abort respond finish close', 'end é'],
  ['a request drains for two seconds', drains, 'abort supersede', `end ${reset}@2000`],
  [
    'a request that is connecting does not drain',
    drains,
    'connecting abort',
    'destroy NETWORK@100',
  ],
  ['close ends a draining request', drains, 'abort close', `end ${reset}@100`],
  ['a superseded request has 250 ms', {}, 'supersede', `${reset}@250`],
  ['a response restores the timeout', {}, 'supersede respond', `${reset}@9100`],
  ['a response that has begun is not superseded', {}, 'respond supersede', `${reset}@9000`],
  ['a response does not prolong a drain', drains, 'supersede abort respond', `end ${reset}@2100`],
  ['expireRequests ends a request', {}, 'expire', `${reset}@0`],
  ['expireRequests spares an unrepeatable one', { unrepeatable: true }, 'expire', `${reset}@9000`],
  ['a background request releases its socket', { background: true }, 'respond finish', 'unref é'],
])
  test(claim, async () => {
    const { clock, calls, requests, connections, send } = simulate()
    const [stop, moved, response] = [
      new AbortController(),
      new AbortController(),
      new EventEmitter(),
    ]
    void send({ signal: stop.signal, superseded: moved.signal, ...exchange })
    const [request] = requests
    request.emit('socket', request.socket)
    const actions = {
      connecting: () => (request.socket.connecting = true),
      abort: () => stop.abort(),
      supersede: () => moved.abort(),
      expire: () => connections.expireRequests(),
      close: () => connections.close(),
      respond: () => (request.emit('response', response), response.emit('data', Buffer.of(0xc3))),
      finish: () => (response.emit('data', Buffer.of(0xa9)), response.emit('end')),
      break: () => response.emit('error', Object.assign(new Error('cut'), { code: 'EPIPE' })),
    }
    for (const event of events.match(/\w+/g) ?? []) {
      actions[event]()
      await clock.advance(100)
    }
    await clock.advance(20_000)
    assert.equal(calls.join(' '), expected)
  })

test('a request counts as unsent only if no connection was made', async () => {
  for (const [code, syscall, prefix] of [
    ['ECONNREFUSED', undefined, 'unsent '],
    ['EHOSTUNREACH', 'connect', 'unsent '],
    ['ENOTFOUND', 'getaddrinfo', 'unsent '],
    ['ECONNRESET', 'read', ''],
  ]) {
    const { calls, requests, send } = simulate()
    const sent = send()
    requests[0].emit('error', Object.assign(new Error('failed'), { code, syscall }))
    await sent
    assert.deepEqual(calls, [`${prefix}${code}@0`])
  }
})

test("the TLS server name is the host header's name, unless that is an address", () => {
  for (const [hostHeader, servername] of [
    ['queen.test:8443', 'queen.test'],
    ['127.0.0.1:8443', undefined],
    [undefined, undefined],
  ]) {
    const tls = { ca: 'a', cert: 'b', key: 'c' }
    const { requests, send } = simulate('HTTPS://[::1]:7/a/b//', tls, hostHeader)
    void send()
    const { hostname, port, path, agent } = requests[0].options
    assert.deepEqual(
      [hostname, port, path, agent.options.servername],
      ['::1', 7, '/a/b/p', servername],
    )
    assert.deepEqual(
      { ...agent.options },
      { ...agent.options, ...tls, keepAlive: true, timeout: 60_000 },
    )
  }
})

test('closeIdle destroys every free socket, and close destroys the pool', () => {
  const { calls, requests, connections, send } = simulate()
  void send()
  const { agent } = requests[0].options
  agent.freeSockets.node = [1, 2].map((id) => ({ destroy: () => calls.push(id) }))
  agent.destroy = () => calls.push('pool')
  connections.closeIdle()
  connections.close()
  assert.deepEqual([calls, agent.keepAlive], [[1, 2, 'pool'], true])
})

test('an exit resets the half-closed sockets that are still open', () => {
  const { calls, requests, process, send } = simulate()
  const stop = new AbortController()
  for (let count = 0; count < 4; count++) void send({ signal: stop.signal, ...drains })
  stop.abort()
  requests[0].socket.emit('close')
  requests[1].socket.destroyed = true
  process.emit('exit')
  for (const { socket } of requests) socket.emit('close')
  assert.deepEqual(
    [calls.join(' '), process.listenerCount('exit')],
    ['end end end end resetAndDestroy resetAndDestroy', 0],
  )
})

test('a TLS socket is established only after its handshake', () => {
  const socket = (finished) =>
    Object.assign(Object.create(TLSSocket.prototype), { getPeerFinished: () => finished })
  assert.deepEqual([undefined, Buffer.of(1)].map(socket).map(isEstablished), [false, true])
})
