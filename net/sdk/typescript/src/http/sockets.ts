// Resets sockets. After a half-close, an ordinary close sends nothing, so the broker would keep
// the request waiting and lease messages to it.
import type { ClientRequestArgs } from 'node:http'
import * as https from 'node:https'
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net'
import type { Duplex } from 'node:stream'
import { TLSSocket } from 'node:tls'

const tcpSockets = new WeakMap<Duplex, Socket>()
const halfClosed = new Set<Socket>()

/** Opens the TCP socket itself, because Node cannot reset a TLS socket. */
export class TlsAgent extends https.Agent {
  override createConnection(options: ClientRequestArgs): Duplex {
    const socket = connect({ ...options, path: undefined, timeout: undefined } as TcpNetConnectOpts)
    const secured = super.createConnection({ ...options, socket } as ClientRequestArgs)!
    tcpSockets.set(secured, socket)
    return secured
  }
}

/**
 * Whether data written to the socket may have reached the peer. `writableFinished` cannot tell,
 * because Node reports a TLS write as finished some time after it has sent the bytes.
 */
export const isEstablished = (socket: Socket): boolean =>
  !socket.connecting && (!(socket instanceof TLSSocket) || Boolean(socket.getPeerFinished()))

export function reset(socket: Socket): void {
  const tcp = tcpSockets.get(socket) ?? socket
  if (!tcp.destroyed && !tcp.connecting) tcp.resetAndDestroy()
}

const resetHalfClosed = () => halfClosed.forEach(reset)

/** Closes the sending side. The socket is reset if the process exits before it has closed. */
export function halfClose(socket: Socket): void {
  if (halfClosed.size === 0) process.on('exit', resetHalfClosed)
  halfClosed.add(socket)
  socket.once('close', () => {
    halfClosed.delete(socket)
    if (halfClosed.size === 0) process.off('exit', resetHalfClosed)
  })
  socket.end()
}
