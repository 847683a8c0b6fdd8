/**
 * Preloaded into each node process. It binds the node's outgoing connections to a unique source address, by which the
 * proxies identify the node. Every address in 127.0.0.0/8 is loopback.
 */
import { type NetConnectOpts, Socket } from 'node:net'

const address = process.env['CHAOS_SOURCE_ADDRESS']
// eslint-disable-next-line @typescript-eslint/unbound-method -- called below with the socket as `this`
const connect = Socket.prototype.connect as (this: Socket, ...rest: unknown[]) => Socket

Socket.prototype.connect = function (this: Socket, ...rest: unknown[]) {
  // `net.connect` passes its normalized arguments as one array, with the options first.
  const list: unknown[] = Array.isArray(rest[0]) ? rest[0] : rest
  const options = list[0] as NetConnectOpts
  // Copy the options. An HTTP agent keys its sockets by them, and would otherwise treat closed sockets as busy forever.
  if ('port' in options) list[0] = { ...options, localAddress: options.localAddress ?? address }
  return connect.apply(this, rest)
}
