/** Serves only diagnostic commands on a connection that is over a limit. Any other call gets the limit as its status. */
import type { Http2Server, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { status } from '@grpc/grpc-js'
import { diagnosticClientId } from '../../core/api/clients.ts'
import type { ConnectionReserve } from '../../listener/connection-reserve.ts'
import { peerOf } from '../../../host/tls/tls-acceptor.ts'
import { connectionLimitPrefix } from '../status.ts'

/** Call after all other listeners for streams have been added. */
export function screenReservedCalls(server: Http2Server, reserve: ConnectionReserve): void {
  const listeners = server.listeners('stream')
  server.removeAllListeners('stream')
  server.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    const peer = stream.session === undefined ? '' : peerOf(stream.session.socket)
    const reason = reserve.reasonOf(peer)
    if (reason === undefined || headers['user-agent']?.startsWith(diagnosticClientId) === true) {
      reserve.claim(peer)
      for (const listener of listeners) Reflect.apply(listener, server, [stream, headers])
      return
    }
    stream.on('error', () => undefined)
    if (stream.closed || stream.destroyed) return
    const details = `${connectionLimitPrefix}: ${reason}. To find the client that holds them, run sluice doctor`
    const trailers = { 'grpc-status': status.UNAVAILABLE, 'grpc-message': encodeURI(details) }
    stream.respond({ 'content-type': 'application/grpc', ...trailers }, { endStream: true })
  })
}
