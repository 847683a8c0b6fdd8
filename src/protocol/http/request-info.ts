/** Extracts from an HTTP request what the admission rules of `protocol/http/core` depend on. */
import { type IncomingMessage } from 'node:http'
import { TLSSocket } from 'node:tls'
import { type RequestInfo } from './core/admission.ts'
import { isLocalCaller } from './core/local-caller.ts'
import { principalOf } from '../../host/tls/tls-acceptor.ts'

export function requestInfoOf(request: IncomingMessage): RequestInfo {
  const { socket } = request
  const { remoteAddress = '', localAddress = '', localPort = 0 } = socket
  const host = headerOf(request, 'host')
  const headerNames = Object.keys(request.headers)
  return {
    host,
    origin: headerOf(request, 'origin'),
    fetchSite: headerOf(request, 'sec-fetch-site'),
    fetchDest: headerOf(request, 'sec-fetch-dest'),
    isLocal: isLocalCaller({ remoteAddress, localAddress, localPort, headerNames, host }),
    isEncrypted: socket instanceof TLSSocket,
    hasCertificate: principalOf(socket) !== undefined,
  }
}

export function headerOf({ headers }: IncomingMessage, name: string): string {
  return String(headers[name] ?? '')
}
