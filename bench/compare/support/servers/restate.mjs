// A single Restate node, and the endpoint that serves its handlers.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import http from 'node:http'
import http2 from 'node:http2'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { requireInstalled } from '../packages.mjs'
import { launch, retry } from '../processes.mjs'

export const portsOf = ({ ports: [fabric, ingress, admin, service] }) => ({
  fabric,
  ingress,
  admin,
  service,
})

export async function post(port, path, body, extraHeaders) {
  const headers = {
    'content-type': 'application/json',
    accept: 'application/json',
    ...extraHeaders,
  }
  const request = http.request({ host: '127.0.0.1', port, method: 'POST', path, headers })
  const [response] = await once(request.end(JSON.stringify(body)), 'response')
  const result = await text(response)
  if (response.statusCode >= 300) throw new Error(`${path}: ${response.statusCode} ${result}`)
  return JSON.parse(result)
}

export async function start(dir, options, extraConfig = '') {
  const ports = portsOf(options)
  // The log is synced by default.
  const config = `node-name = "bench"
listen-mode = "tcp"
bind-ip = "127.0.0.1"
bind-port = ${ports.fabric}
advertised-host = "127.0.0.1"
disable-telemetry = true
disable-prometheus = true
log-filter = "warn"
default-num-partitions = 1
${extraConfig}

[admin]
bind-address = "127.0.0.1:${ports.admin}"
disable-web-ui = true

[ingress]
bind-address = "127.0.0.1:${ports.ingress}"
`
  writeFileSync(join(dir, 'config.toml'), config)
  const program = requireInstalled.resolve(
    `@restatedev/restate-server-linux-${process.arch}/bin/restate-server`,
  )
  const server = launch(program, ['--no-logo', '--config-file', 'config.toml'], {
    dir,
    env: { DO_NOT_TRACK: 1 },
  })
  await retry('Restate', () => post(ports.admin, '/query', { query: 'SELECT count(*) FROM state' }))
  return server
}

export function loadSdk() {
  process.env.RESTATE_LOGGING = 'ERROR'
  return requireInstalled('@restatedev/restate-sdk')
}

export async function deploy(options, services) {
  const ports = portsOf(options)
  const server = http2.createServer(loadSdk().createEndpointHandler({ services }))
  await once(server.listen(ports.service, '127.0.0.1'), 'listening')
  await retry('the deployment', () =>
    post(ports.admin, '/deployments', { uri: `http://127.0.0.1:${ports.service}` }),
  )
}
