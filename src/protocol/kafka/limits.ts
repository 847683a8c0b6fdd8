/** Limits on the memory and time that one Kafka protocol connection may use. */

const mib = 1024 * 1024

/**
 * Largest request on listeners that do and do not accept records. Clients put the batches of many partitions into one
 * request, up to Kafka's `socket.request.max.bytes`.
 */
export const requestBytesMax = { withRecords: 100 * mib, without: mib }

/** In-flight requests per connection. At the limit the connection is paused. */
export const requestCountMax = 64

/**
 * Limit on the record bytes in one fetch response. Consumers request 1 MiB per partition, one fetch at a time. With
 * many connections, each gets its fair share of the node's memory, but at least 1 MiB.
 */
export const fetchResponseBytesMax = { alone: 8 * mib, amongMany: mib }

/** Response bytes per connection that are not yet written to the socket. At the limit the connection is paused. */
export const unsentBytesMax = 8 * mib

/** A connection is closed if a partially transferred request or response makes no progress for this long. */
export const stallMsMax = 60_000

/** A connection without requests is closed after this long (Kafka's `connections.max.idle.ms`). */
export const idleMsMax = 600_000

/** How often a listener checks for idle and stalled connections. */
export const idleCheckIntervalMs = 5000

/** Timeout of a request that does not specify one. */
export const defaultTimeoutMs = 30_000

/**
 * How long a connection is muted after a request was rejected for lack of memory. The client receives this as its
 * throttle time and also waits (KIP-219).
 */
export const throttleMs = 100

/**
 * Memory is reserved for larger requests while they arrive. A connection has at most one smaller request partially
 * received.
 */
export const reservationThresholdBytes = 16 * 1024
