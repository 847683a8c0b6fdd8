/** Limits on the connections of a listener that apply to both gRPC and the Kafka protocol. */

/**
 * Memory per connection for partial frames, requests, unsent responses and expected responses. At the limit all its
 * streams are paused.
 */
export const connectionBytesMax = 32 * 1024 * 1024

/**
 * While the node is handling `nodeBytes` of requests, a Kafka connection with `connectionBytes` of them waits for its
 * own responses before it is read again. A longer backlog adds no throughput: it outlives the tail cache and the young
 * generation of the heap. Kafka handles one request per connection at all times.
 */
export const pipelineLimits = { nodeBytes: 8 * 1024 * 1024, connectionBytes: 64 * 1024 }

/**
 * Returns the size of the buffer for a frame of which `receivedBytes` have arrived. A peer cannot cause a large
 * allocation just by declaring a length, and one step suffices for 1 MiB.
 */
export function frameCapacityOf(frameBytes: number, receivedBytes: number): number {
  return Math.min(frameBytes, 64 * receivedBytes)
}

/** A stream is closed if its partially received frame stalls for this long while other connections wait for memory. */
export const frameStallMsMax = 10_000

/**
 * Returns the connection limit of a listener, given the process's open file limit and the connections of its other
 * listeners. A quarter of the file descriptors is left for storage, less a small share that each listener always has.
 */
export function connectionCountMax(openFileCountMax: number | undefined, otherCount = 0): number {
  if (openFileCountMax === undefined) return 10_000
  const leftCount = Math.floor(openFileCountMax * 0.75) - otherCount
  return Math.min(100_000, Math.max(leftCount, Math.ceil(openFileCountMax / 64)))
}

/** The TCP accept backlog. A client that does not fit retries after a second or more. */
export const backlogCountMax = 4096

/** A connection that has not identified its protocol within this time is closed. */
export const handshakeMsMax = 10_000

/** Pending connections per listener (`pending-connections.ts`). */
export const pendingConnectionCountMax = 1000

/** A connection that has not authenticated within this time is closed. */
export const authenticationTimeoutMs = 30_000

/** Largest frame of an unauthenticated client (Kafka's `sasl.server.max.receive.size`). */
export const unauthenticatedFrameBytesMax = 512 * 1024

/** Items that a connection may have in flight when the node's item budget is used up (`item-budget.ts`). */
export const connectionItemCount = 1000

/**
 * The reduced allowance once the small requests of all connections together have as many items as the largest request.
 */
export const connectionItemCountMin = 20
