/** Limits on the memory and time that one gRPC connection, stream or frame may use. */
const kib = 1024
const mib = 1024 * kib

/** Largest message that any node can be configured to accept: the largest allowed batch plus its envelope. */
export const frameBytesMax = 64 * mib + 64 * kib

/** Returns the largest frame that a listener accepts: its largest batch, at least 1 MiB, plus the envelope. */
export function receiveBytesMax(messageBytesMax: number): number {
  return Math.max(messageBytesMax, mib) + 64 * kib
}

/**
 * A broker registration has about 40 bytes per unclean log, and after a power loss all of 400,000 logs may be unclean.
 */
export const registrationBytesMax = 16 * mib

/** A request may have this many fields, known or not, for each item of its limit. */
export const fieldsPerItemMax = 16

/**
 * A key or value that Publish sends as a string counts as one item per this many bytes, so that the largest batch fits.
 */
export const payloadBytesPerItem = 512

/** Size limit of a Hello, and of requests to the Login, Health and ServerReflection services. */
export const smallRequestBytesMax = 128 * kib

/**
 * Total size of the decompressed batches over 1 MiB that a listener's Subscribe calls may hold. Further batches wait.
 */
export const subscribedBytesMax = 64 * mib

/** Requests being handled per stream. At the limit the stream is paused. */
export const streamRequestCountMax = 256

/** Total size of the requests being handled per stream. At the limit the stream is paused. */
export const streamRequestBytesMax = 8 * mib

/** Response bytes per stream that are not yet written to the socket. At the limit the stream is paused. */
export const streamUnsentBytesMax = 8 * mib

/** A stream is reset if its peer reads no response for this long. */
export const responseStallMsMax = 60_000

/** The slowest read rate that does not count as a stall. It extends the stall timeout for large responses. */
const responseBytesPerMsMin = 40

/** How long a peer may take to read the next of its unsent responses. */
export function stallTimeoutMs(unsentBytes: number): number {
  return responseStallMsMax + unsentBytes / responseBytesPerMsMin
}

/** Limit on the record bytes in a client's fetch response. A single larger batch is still returned complete. */
export const fetchBytesMax = mib

/** The expected size of the response to a fetch. Even one with a small `bytesMax` gets a whole batch. */
export function responseBytesOf(request: object): number {
  const onlyAcknowledges = 'recordCountMax' in request && request.recordCountMax === 0
  return onlyAcknowledges ? 0 : fetchBytesMax
}

/** Request bytes per client stream that are not yet written to the socket. Further requests fail with `overloaded`. */
export const clientUnsentBytesMax = 32 * mib

/** In-flight requests per client stream. Further requests fail with `overloaded`. */
export const clientRequestCountMax = 4096

/** HTTP/2 streams per connection. */
export const connectionStreamCountMax = 128

/** A connection without streams is closed after this long. */
export const connectionIdleMsMax = 600_000

/** How long a closing listener waits for a peer to close its side of the connection. */
export const peerCloseMsMax = 1000

/** How often each side pings its peer, and after how long without any bytes it closes the connection. */
export const livenessLimits = {
  server: { pingMs: 30_000, silenceMsMax: 60_000 },
  broker: { pingMs: 2750, silenceMsMax: 5000 },
  client: { pingMs: 7750, silenceMsMax: 13_000 },
} as const

/** Timeout of a request that does not specify one. */
export const defaultTimeoutMs = 30_000

/**
 * Longer timeouts of unary calls are capped to this. The grpc-js server stores the timeout in 32 bits, and immediately
 * rejects a call whose timeout does not fit.
 */
export const unaryTimeoutMsMax = 86_400_000
