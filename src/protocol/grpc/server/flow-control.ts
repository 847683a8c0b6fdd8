/**
 * Sizes the HTTP/2 receive windows of a node, which limit how much peers can send before it is read.
 *
 * Node buffers everything that arrives on a paused stream and replenishes the connection window immediately, so only
 * stream windows apply backpressure. They start at the HTTP/2 default of 64 KiB. A stream with a high produce rate gets
 * a larger window, which it needs for throughput.
 *
 * Invariants:
 * - The large windows add up to at most `bytesMax`, but none is smaller than the default. As more streams need one, all
 *   of them shrink, including the existing ones.
 * - A peer that stays within the windows of its busy streams is slowed down but never loses a stream. A peer that opens
 *   many streams at once can send more. Its stream is reset if more than `bytesMax` is unread in total, or more than
 *   `connectionBytesMax` on its connection.
 */
const mib = 1024 * 1024

/** The initial stream window of HTTP/2. */
export const defaultWindowBytes = 65_535

/**
 * The largest window, which allows four 1 MiB frames in flight. With a 1 MiB window each frame waited until the
 * previous one was read, and a producer reached two thirds of the throughput. With 64 KiB it reached a quarter
 * (loopback, 64 KiB frames).
 */
export const windowBytesMax = 4 * mib

/** The largest window of a slow link. With any realistic round trip, it still lets a link prove to be fast. */
const slowWindowBytesMax = 256 * 1024

/** Limits on unread bytes, for the node and for one connection. */
export interface FlowControlOptions {
  readonly bytesMax: number
  readonly connectionBytesMax: number
}

/** The flow control state of one connection. */
export interface ConnectionFlow {
  /** Announces the stream window to the peer, and calls `onAcknowledged` when the peer has acknowledged it. */
  readonly announce: (windowBytes: number, onAcknowledged: () => void) => void
  /** The window that the peer may use. It shrinks only once the peer has acknowledged a smaller one. */
  windowBytes: number
  /** Number of streams that need a large window. */
  busyCount: number
  unreadBytes: number
  isSlow: boolean
}

export function newConnectionFlow(announce: ConnectionFlow['announce']): ConnectionFlow {
  return { announce, windowBytes: defaultWindowBytes, busyCount: 0, unreadBytes: 0, isSlow: false }
}

/** Data arrives in chunks, and the last chunk may exceed the window. */
const slackBytes = 64 * 1024

/** Shared by all listeners of a node. */
export class FlowControl {
  readonly #options: FlowControlOptions
  readonly #wide = new Set<ConnectionFlow>()
  #busyCount = 0
  #windowBytes = windowBytesMax
  #unreadBytes = 0

  constructor(options: FlowControlOptions) {
    this.#options = options
  }

  /**
   * Marks a stream of the connection as busy. The connection has large windows until the returned function is called.
   */
  widen(flowState: ConnectionFlow): () => void {
    this.#addBusy(flowState, 1)
    return () => {
      this.#addBusy(flowState, -1)
    }
  }

  /**
   * Counts bytes that arrived and are unread, or bytes that were read if `bytes` is negative. Returns false if the
   * connection is over its limit.
   */
  add(flowState: ConnectionFlow, bytes: number): boolean {
    flowState.unreadBytes += bytes
    this.#unreadBytes += bytes
    if (bytes <= 0) return true
    const { bytesMax, connectionBytesMax } = this.#options
    const grantedBytes = flowState.windowBytes * Math.max(1, flowState.busyCount) + slackBytes
    if (flowState.unreadBytes <= grantedBytes) return true
    return this.#unreadBytes <= bytesMax && flowState.unreadBytes <= connectionBytesMax
  }

  setSlow(flowState: ConnectionFlow, isSlow: boolean): void {
    if (flowState.isSlow === isSlow) return
    flowState.isSlow = isSlow
    if (flowState.busyCount > 0) announceWindow(flowState, this.#windowBytes)
  }

  #addBusy(flowState: ConnectionFlow, change: 1 | -1): void {
    const wasWide = flowState.busyCount > 0
    flowState.busyCount += change
    this.#busyCount += change
    const isWide = flowState.busyCount > 0
    if (isWide) this.#wide.add(flowState)
    else this.#wide.delete(flowState)
    const isRebalanced = this.#rebalance()
    if (!isWide) announceWindow(flowState, defaultWindowBytes)
    else if (!wasWide && !isRebalanced) announceWindow(flowState, this.#windowBytes)
  }

  /** Recomputes the window size and announces it to all busy connections. Returns false if the size stays the same. */
  #rebalance(): boolean {
    const fairBytes = this.#options.bytesMax / Math.max(1, this.#busyCount)
    const windowBytes = Math.max(
      defaultWindowBytes,
      Math.min(windowBytesMax, 2 ** Math.floor(Math.log2(fairBytes))),
    )
    // Windows grow only by a factor of 4 or to the maximum, so that they do not change whenever a stream ends.
    const isSmallIncrease = windowBytes < 4 * this.#windowBytes && windowBytes < windowBytesMax
    const isSame = windowBytes === this.#windowBytes
    if (isSame || (windowBytes > this.#windowBytes && isSmallIncrease)) return false
    this.#windowBytes = windowBytes
    for (const flowState of this.#wide) announceWindow(flowState, windowBytes)
    return true
  }
}

function announceWindow(flowState: ConnectionFlow, fairBytes: number): void {
  const windowBytes = flowState.isSlow ? Math.min(fairBytes, slowWindowBytesMax) : fairBytes
  flowState.windowBytes = Math.max(flowState.windowBytes, windowBytes)
  flowState.announce(windowBytes, () => {
    flowState.windowBytes = windowBytes
  })
}
