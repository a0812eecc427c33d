import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'

const commitPaths = ['/api/v1/transaction', '/api/v1/steps']

/** Forwards to `target`, but cuts the connection instead of a commit's response when `drops()` says so. */
export async function lossyProxy(target: string, drops: () => boolean): Promise<string> {
  const server = createServer((incoming, outgoing) => {
    const upstream = request(
      target + incoming.url,
      { method: incoming.method, headers: incoming.headers },
      (response) => {
        response.on('error', () => outgoing.destroy())
        if (commitPaths.includes(incoming.url!) && drops()) outgoing.destroy()
        else response.pipe(outgoing.writeHead(response.statusCode!, response.headers))
      },
    )
    upstream.on('error', () => outgoing.destroy())
    outgoing.on('close', () => outgoing.writableFinished || upstream.destroy())
    incoming.pipe(upstream)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}
