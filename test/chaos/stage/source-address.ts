/**
 * Loaded into the process of a node before its program: its connections come from an address of its own, by
 * which the proxies know who calls. All of 127.0.0.0/8 is this machine.
 */
import { type NetConnectOpts, Socket } from 'node:net'

const address = process.env['CHAOS_SOURCE_ADDRESS']
// eslint-disable-next-line @typescript-eslint/unbound-method -- called below with the socket as `this`
const connect = Socket.prototype.connect as (this: Socket, ...rest: unknown[]) => Socket

Socket.prototype.connect = function (this: Socket, ...rest: unknown[]) {
  // `net.connect` hands over what it was given as one array, options first.
  const list: unknown[] = Array.isArray(rest[0]) ? rest[0] : rest
  const options = list[0] as NetConnectOpts
  // A copy: an HTTP agent finds its sockets by their options, and would take closed ones for busy for ever.
  if ('port' in options) list[0] = { ...options, localAddress: options.localAddress ?? address }
  return connect.apply(this, rest)
}
