/**
 * Shares the descriptors for connections among the listeners of the process, so that together they leave some for storage.
 * Each listener may always have a few connections, or clients could lock out the controllers.
 */
import { type Server, type Socket } from 'node:net'
import type { ConnectionRejection } from '../../ports/transport.ts'
import { connectionCountMax } from './limits.ts'
import { openFileCountMax } from '../../host/system/files/open-files.ts'

/** The open connections of each listener. Like `ulimit -n`, this belongs to the process. */
const counts = new Map<Server, number>()

/** The connections that a listener accepts beyond its limit. */
const reserves = new WeakMap<Server, number>()

/** Returns a function for the server's connection callback, which gives the reason if the new one is over the limit. */
export function limitConnections(
  server: Server,
  onRejected: (peer: string, reason: string, kind: ConnectionRejection) => void,
  descriptorCountMax = openFileCountMax(),
  reservedCount = 0,
): () => string | undefined {
  reserves.set(server, reservedCount)
  const limit = (): number => server.maxConnections - reservedCount
  const reason = (): string =>
    `the listener has reached its limit of ${limit()} connections (at most 100000, and three quarters of ulimit -n for all listeners together)`
  const count = (change: number): void => {
    const before = counts.get(server)
    if (before !== undefined) counts.set(server, before + change)
    let totalCount = 0
    for (const ownCount of counts.values()) totalCount += ownCount
    for (const [each, ownCount] of counts)
      each.maxConnections =
        connectionCountMax(descriptorCountMax, totalCount - ownCount) + (reserves.get(each) ?? 0)
  }
  const onClose = (): void => {
    count(-1)
  }
  server.once('listening', () => {
    counts.set(server, 0)
    count(0)
  })
  server.once('close', () => {
    counts.delete(server)
    count(0)
  })
  server.on('connection', (socket: Socket) => {
    count(1)
    socket.once('close', onClose)
  })
  server.on('drop', (dropped) => {
    onRejected(`${dropped?.remoteAddress ?? ''}:${dropped?.remotePort ?? 0}`, reason(), 'limit')
  })
  return () => ((counts.get(server) ?? 0) < limit() ? undefined : reason())
}
