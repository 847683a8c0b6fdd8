/** Bounds of the connections of a listener, whichever protocol they speak. */

/**
 * Frames arriving, requests, unsent answers and answers expected, per connection; over it none of its streams
 * is read.
 */
export const connectionBytesMax = 32 * 1024 * 1024

/** How long a frame may rest half-arrived while others wait for room, in ms; then its stream ends. */
export const frameStallMsMax = 10_000

/**
 * Connections per listener, in a process that may have so many files open. A quarter of these stays for the disks: a log
 * directory that cannot open a file goes offline.
 */
export function connectionCountMax(openFileCountMax: number | undefined): number {
  return openFileCountMax === undefined
    ? 10_000
    : Math.min(100_000, Math.floor(openFileCountMax * 0.75))
}

/** Connections that the system holds until the node takes them. A caller beyond them tries again after a second and more. */
export const backlogCountMax = 4096

/** A connection that has not said which protocol it speaks after so many ms is closed. */
export const handshakeMsMax = 10_000

/** Connections per listener whose callers are not known yet (`strangers.ts`). */
export const strangerCountMax = 1000

/** A caller that has not logged in after so many ms loses its connection. */
export const strangerMsMax = 30_000

/** Longest frame of a caller that has not logged in; Kafka's `sasl.server.max.receive.size`. */
export const strangerFrameBytesMax = 512 * 1024

/** Items that a connection may have in flight when the node's item budget is used up (`item-budget.ts`). */
export const connectionItemCount = 1000

/** The same, when the small requests of all connections together have as many items as the largest request. */
export const connectionItemCountMin = 20
