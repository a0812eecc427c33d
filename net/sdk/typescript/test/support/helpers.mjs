import { execFileSync } from 'node:child_process'
import { createHmac } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startBroker } from 'queen-sdk/testing'

export const quiet = { warn() {}, error() {} }
export const range = (count) => Array.from({ length: count }, (_, index) => index)
export const dataOf = (messages) => messages.map((message) => message.data)
/** A value or a list of values and items, as a list of items. */
export const toItems = (values) =>
  [values].flat().map((data) => (data?.data === undefined ? { data } : data))

/** Polls until `condition` returns something truthy, and returns that. */
export async function eventually(condition, millis = 60_000) {
  for (const deadline = Date.now() + millis; Date.now() < deadline; await sleep(20)) {
    const value = await condition()
    if (value) return value
  }
  throw new Error(`never became true: ${condition}`)
}

export function gate() {
  const { promise, resolve } = Promise.withResolvers()
  return Object.assign(promise, { open: resolve })
}

export function temporaryDirectory() {
  const directory = mkdtempSync(join(tmpdir(), 'queen-sdk-'))
  process.on('exit', () => rmSync(directory, { recursive: true, force: true }))
  return directory
}

export const testBroker = ({ env, client } = {}) =>
  startBroker({
    env: { QUEEN_RAFT_DISK_HIGH_PCT: '100', ...env },
    client: { logger: quiet, retryDelayMillis: 20, ...client },
    settleTimeout: '60s',
  })

const secret = 'a secret for the tests of the TypeScript SDK'

export function token(role, scope, claims) {
  const part = (value) => Buffer.from(JSON.stringify(value)).toString('base64url')
  const text = `${part({ alg: 'HS256', typ: 'JWT' })}.${part({ ...claims, sub: 'tester', role, queen: scope, exp: Math.floor(Date.now() / 1000) + 30 * 86400 })}`
  return `${text}.${createHmac('sha256', secret).update(text).digest('base64url')}`
}

/** The settings of a broker with TLS and tokens, and of its client. */
export function secured() {
  const directory = temporaryDirectory()
  const [cert, key] = [join(directory, 'cert.pem'), join(directory, 'key.pem')]
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=queen -addext subjectAltName=IP:127.0.0.1'
  execFileSync('openssl', [...request.split(' '), '-keyout', key, '-out', cert], { stdio: 'pipe' })
  return {
    env: { QUEEN_TLS_CERT: cert, QUEEN_TLS_KEY: key, JWT_SECRET: secret },
    client: { tls: { ca: readFileSync(cert) }, bearerToken: token('admin') },
  }
}

/** A body of `/health`. */
export const healthAt = (clusterVersion) => ({ status: 'healthy', raft: { clusterVersion } })

/**
 * An HTTP server whose `respond(request, count)` returns `[status, body, headers]`. Without
 * `scriptsHealth`, it responds to `/health` itself, at level 11, and does not record that request.
 */
export async function scriptedServer(t, respond, { scriptsHealth = false } = {}) {
  const requests = []
  const server = createServer(async (request, response) => {
    if (request.url.endsWith('/health') && !scriptsHealth)
      return void response.end(JSON.stringify(healthAt(11)))
    const body = Buffer.concat(await request.toArray()).toString()
    requests.push({ method: request.method, url: request.url, headers: request.headers, body })
    const [status, result, headers] = await respond(requests.at(-1), requests.length)
    response.writeHead(status, headers).end(JSON.stringify(result))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  return { url: `http://127.0.0.1:${server.address().port}`, requests }
}

/** Records the route (`pop`, `steps`, ...) and status of each response that this thread receives. */
export function recordResponses(t) {
  const responses = []
  const record = ({ request, response }) =>
    responses.push({ route: request.path.split(/[/?]/)[3], status: response.statusCode })
  subscribe('http.client.response.finish', record)
  t.after(() => unsubscribe('http.client.response.finish', record))
  return (route, status) =>
    responses.filter((seen) => seen.route === route && seen.status === (status ?? seen.status))
      .length
}

/** Runs a worker of group `g` until the test ends. `events(type)` lists what it has reported. */
export function runWorker(t, queen, queue, options, handler) {
  const events = []
  const worker = queen.worker(
    queue,
    { group: 'g', onEvent: (event) => events.push(event), ...options },
    handler,
  )
  const running = worker.run()
  t.after(() => worker.stop().then(() => running))
  const ofType = (type) => events.filter((event) => event.type === type)
  return {
    worker,
    events: ofType,
    committed: () => dataOf(ofType('committed').flatMap(({ messages }) => messages)),
  }
}
