/** Bounds of the gRPC edge: what one connection, one stream and one frame may hold of this process. */
const kib = 1024
const mib = 1024 * kib

/** Longest message that any node may be set up to take: the largest batch allowed, and its envelope. */
export const frameBytesMax = 64 * mib + 64 * kib

/** Longest frame a listener takes: its largest batch or an ordinary frame of 1 MiB, and the envelope. */
export function receiveBytesMax(messageBytesMax: number): number {
  return Math.max(messageBytesMax, mib) + 64 * kib
}

/** A broker registers with about 40 bytes for each unclean log, and after a power loss that may be every one of 400 000. */
export const registrationBytesMax = 16 * mib

/** A request may have this many fields, known or not, for each item of its limit. */
export const fieldsPerItemMax = 16

/** A key or value that Publish sends as text counts as one item for each this many bytes, so the largest batch fits. */
export const payloadBytesPerItem = 512

/** Longest Hello, and longest request of the services Login, Health and ServerReflection. */
export const smallRequestBytesMax = 128 * kib

/** Decompressed batches of more than 1 MiB that the Subscribe calls of a listener hold together; further ones wait. */
export const subscribedBytesMax = 64 * mib

/** Requests in the hands of the handler, per stream; over it the stream is not read. */
export const streamRequestCountMax = 256

/** Bytes of those requests, per stream; over it the stream is not read. */
export const streamRequestBytesMax = 8 * mib

/** Answers not yet taken by the socket, per stream; over it no further request is read. */
export const streamUnsentBytesMax = 8 * mib

/** How long the socket may take nothing of a stream's answers, in ms; then the stream ends. */
export const answerStallMsMax = 60_000

/** A peer that takes answers at this pace, in bytes a ms, counts as one that reads: large answers have more time. */
export const answerBytesPerMsMin = 64

/** Most bytes of records that a client's fetch is answered with; a larger batch goes whole. */
export const fetchBytesMax = mib

/** Bytes that the answer to a request may have: a fetch names its bound, and brokers send 1 MiB at once at most. */
export function answerBytesOf(request: object): number {
  const { bytesMax } = request as { readonly bytesMax?: unknown }
  return typeof bytesMax === 'number' ? Math.min(bytesMax, mib) : 0
}

/** Requests not yet taken by the socket, per stream of a caller; over it they are refused as `overloaded`. */
export const callerUnsentBytesMax = 32 * mib

/** Requests without an answer, per stream of a caller; over it they are refused as `overloaded`. */
export const callerRequestCountMax = 4096

/** HTTP/2 streams per connection. */
export const connectionStreamCountMax = 128

/** A connection without streams is closed after so many ms. */
export const connectionIdleMsMax = 600_000

/** A silent connection is pinged after so many ms, and closed when it is silent for as long again. */
export const connectionPingMs = 30_000

/** Time-out of a request that names none, in ms. */
export const defaultTimeoutMs = 30_000

/**
 * Longest time-out of a unary call, in ms; a longer one is cut to it. grpc-js's server keeps the time in 32 bits: with more it
 * refuses the call at once.
 */
export const unaryTimeoutMsMax = 86_400_000
