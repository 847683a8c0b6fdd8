/**
 * Accounts for the memory that connections make a node hold: partially received frames, requests being handled, and
 * responses not yet written to the socket. It is the counterpart of Kafka's `MemoryPool`, but only counts bytes and
 * allocates nothing. A connection that would exceed a limit is paused until memory is released, which applies
 * backpressure to its peer alone.
 *
 * Invariants:
 * - A connection is read only while it holds at most `connectionBytesMax`, or a single larger frame.
 * - All connections together hold at most `bytesMax`. Two thirds are first come, first served. One third is reserved so
 *   that every connection can always get its fair share, and a few that never release memory cannot starve the rest.
 *   (With 128 MiB and more than about 700 connections, the minimum fair shares add up to more than that third.)
 * - Responses cannot be delayed. While the total is over the limit, connections above their fair share are paused.
 * - An unauthenticated connection does not count towards the number of fair shares. It can always hold a short SASL
 *   message. Longer frames wait once all unauthenticated connections together hold a sixteenth of `bytesMax`.
 * - The full length of a partially received frame is reserved up front, so two frames never deadlock.
 */
import type { Clock, Timer } from '../../ports/clock.ts'
import { pipelineLimits } from './limits.ts'

/** A partially received frame, which the pool watches for stalls. */
export interface PartialFrame {
  /**
   * Returns when the frame last made progress. Time during which this side was not reading does not count as a stall.
   */
  readonly progressAtMs: () => number
  /** Closes the frame's stream or connection. */
  readonly end: () => void
}

export interface MemoryPoolOptions {
  readonly clock: Clock
  readonly bytesMax: number
  readonly connectionBytesMax: number
  /** How long a partially received frame may stall while other connections wait for memory. */
  readonly stallMsMax: number
}

const fairBytesMin = 64 * 1024
/** Enough for a password exchange or an access token of typical length. */
const shortSaslMessageBytes = 16 * 1024
const unauthenticatedFraction = 1 / 16

/** Shared by all listeners of a node. */
export class MemoryPool {
  readonly #options: MemoryPoolOptions
  readonly #waiting = new Set<() => boolean>()
  readonly #partialFrames = new Set<PartialFrame>()
  /** The part of the pool that is reserved for fair shares. */
  readonly #reservedBytes: number
  readonly #unreservedBytes: number
  #connectionCount = 0
  #bytes = 0
  /** The part of `#bytes` that unauthenticated connections hold. */
  #unauthenticatedBytes = 0
  /** The part of `#bytes` that request handlers are still using. */
  #handlerBytes = 0
  #timer: Timer | undefined

  constructor(options: MemoryPoolOptions) {
    this.#options = options
    this.#reservedBytes = options.bytesMax / 3
    this.#unreservedBytes = 2 * this.#reservedBytes
  }

  /** The limit for all connections together. */
  get bytesMax(): number {
    return this.#options.bytesMax
  }

  /** The bytes that all connections hold. */
  get bytes(): number {
    return this.#bytes
  }

  /**
   * Opens the account of a new connection. With `requiresSasl`, it counts as unauthenticated until
   * `ConnectionMemory.markAuthenticated`.
   */
  open({ requiresSasl = false } = {}): ConnectionMemory {
    let isUnauthenticated = requiresSasl
    if (!isUnauthenticated) this.#connectionCount += 1
    return new ConnectionMemory(this.#options.connectionBytesMax, {
      add: (bytes) => {
        this.#bytes += bytes
        if (isUnauthenticated) this.#unauthenticatedBytes += bytes
        if (bytes < 0 && this.#waiting.size > 0) this.#wake()
      },
      addHandlerBytes: (bytes) => {
        this.#handlerBytes += bytes
      },
      hasBacklog: () => this.#handlerBytes >= pipelineLimits.nodeBytes,
      hasCapacity: (held, bytes) =>
        (!isUnauthenticated || this.#hasUnauthenticatedCapacity(held + bytes)) &&
        this.#hasCapacity(held, bytes),
      markAuthenticated: (held) => {
        if (!isUnauthenticated) return
        isUnauthenticated = false
        this.#unauthenticatedBytes -= held
        this.#connectionCount += 1
        this.#wake()
      },
      fairBytes: () => this.#fairBytes(),
      wait: (retry) => this.#wait(retry),
      trackFrame: (frame) => {
        this.#partialFrames.add(frame)
        return () => this.#partialFrames.delete(frame)
      },
      close: () => {
        if (!isUnauthenticated) this.#connectionCount -= 1
      },
    })
  }

  #hasUnauthenticatedCapacity(bytes: number): boolean {
    return (
      bytes <= shortSaslMessageBytes ||
      this.#unauthenticatedBytes < this.bytesMax * unauthenticatedFraction
    )
  }

  #hasCapacity(held: number, bytes: number): boolean {
    const unreservedBytes = this.#unreservedBytes
    // A frame that can never fit in the unreserved part may also use the reserved part, as long as the total stays
    // within the limit.
    if (bytes > unreservedBytes) return this.#bytes + bytes <= this.bytesMax
    return this.#bytes + bytes <= unreservedBytes || held + bytes <= this.#fairBytes()
  }

  #fairBytes(): number {
    return Math.max(fairBytesMin, this.#reservedBytes / Math.max(1, this.#connectionCount))
  }

  #wait(retry: () => boolean): () => void {
    this.#waiting.add(retry)
    this.#watchForStalls()
    return () => this.#waiting.delete(retry)
  }

  #wake(): void {
    for (const retry of this.#waiting) if (retry()) this.#waiting.delete(retry)
  }

  /** While any connection waits for memory, closes the streams whose frames have made no progress for `stallMsMax`. */
  #watchForStalls(): void {
    const { clock, stallMsMax } = this.#options
    this.#timer ??= clock.after(stallMsMax / 2, () => {
      this.#timer = undefined
      if (this.#waiting.size === 0) return
      const stalledAtMs = clock.nowMs() - stallMsMax
      for (const frame of this.#partialFrames) if (frame.progressAtMs() <= stalledAtMs) frame.end()
      this.#watchForStalls()
    })
  }
}

/** The operations of `MemoryPool` that one connection's account uses. */
interface PoolAccess {
  readonly add: (bytes: number) => void
  readonly addHandlerBytes: (bytes: number) => void
  readonly hasBacklog: () => boolean
  readonly hasCapacity: (held: number, bytes: number) => boolean
  readonly markAuthenticated: (held: number) => void
  readonly fairBytes: () => number
  readonly wait: (retry: () => boolean) => () => void
  readonly trackFrame: (frame: PartialFrame) => () => void
  readonly close: () => void
}

/** The memory account of one connection. */
export class ConnectionMemory {
  /** Items of the connection's requests in flight; `ItemBudget` counts them. */
  itemCount = 0
  readonly #bytesMax: number
  readonly #pool: PoolAccess
  readonly #watchers = new Set<() => void>()
  #bytes = 0
  /** The part of `#bytes` that request handlers are still using. */
  #handlerBytes = 0
  #expectedBytes = 0
  #stopWaiting: (() => void) | undefined
  #isClosed = false
  #closed: AbortController | undefined

  constructor(bytesMax: number, pool: PoolAccess) {
    this.#bytesMax = bytesMax
    this.#pool = pool
  }

  /** Aborted when the connection closes. The signal is created on first access. */
  get closedSignal(): AbortSignal {
    this.#closed ??= new AbortController()
    if (this.#isClosed) this.#closed.abort()
    return this.#closed.signal
  }

  /** The bytes of unsent responses and partially received requests. */
  get transferBytes(): number {
    return this.#bytes - this.#handlerBytes
  }

  /** Removes the limits for unauthenticated connections. */
  markAuthenticated(): void {
    if (!this.#isClosed) this.#pool.markAuthenticated(this.#bytes)
  }

  /** Returns true if the connection's streams must be paused. `watch` notifies when that may have changed. */
  isFull(): boolean {
    if (this.#bytes + this.#expectedBytes >= this.#bytesMax) return true
    if (this.#pool.hasCapacity(this.#bytes, 0)) return false
    this.#awaitCapacity()
    return true
  }

  #awaitCapacity(): void {
    this.#stopWaiting ??= this.#pool.wait(() => {
      if (!this.#pool.hasCapacity(this.#bytes, 0)) return false
      this.#stopWaiting = undefined
      this.#notify()
      return true
    })
  }

  /** Whether the connection's next request should wait for its earlier ones. See `pipelineLimits`. */
  isPipelineFull(): boolean {
    return this.#handlerBytes >= pipelineLimits.connectionBytes && this.#pool.hasBacklog()
  }

  /** Counts bytes that are already in memory, regardless of the limits. A negative value releases bytes. */
  add(bytes: number): void {
    if (this.#isClosed || bytes === 0) return
    this.#bytes += bytes
    this.#pool.add(bytes)
    if (bytes < 0) this.#notify()
  }

  /**
   * Counts the bytes of a request until its handler calls the returned function. Cancelling the request or closing the
   * connection does not release them.
   */
  holdForHandler(bytes: number): () => void {
    if (this.#isClosed || bytes === 0) return () => undefined
    this.add(bytes)
    this.#handlerBytes += bytes
    this.#pool.addHandlerBytes(bytes)
    return () => {
      this.#handlerBytes -= bytes
      this.#pool.addHandlerBytes(-bytes)
      if (this.#isClosed) this.#pool.add(-bytes)
      else this.add(-bytes)
    }
  }

  /** The bytes that every connection can hold at the same time. The value shrinks as connections are added. */
  fairBytes(): number {
    return this.#pool.fairBytes()
  }

  /** Counts the maximum size of an expected response. Pass the negated value once the response exists. */
  expect(bytes: number): void {
    if (bytes === 0) return // A negated 0 would turn the counter into a floating-point number.
    this.#expectedBytes += bytes
    if (bytes < 0) this.#notify()
  }

  /** Returns true if the connection may hold this many more bytes now. */
  hasCapacityFor(bytes: number): boolean {
    if (this.#isClosed) return false
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax) return false
    return this.#pool.hasCapacity(this.#bytes, bytes)
  }

  /**
   * Reserves memory for a frame, or returns false if there is not enough. Release it by passing the negated size to
   * `add`.
   */
  tryReserve(bytes: number): boolean {
    if (!this.hasCapacityFor(bytes)) return false
    this.add(bytes)
    return true
  }

  /**
   * Calls `retry` whenever any connection releases memory, until it returns true or the returned function is called.
   */
  wait(retry: () => boolean): () => void {
    return this.#pool.wait(retry)
  }

  /** Watches a partially received frame for stalls until the returned function is called. */
  trackFrame(frame: PartialFrame): () => void {
    return this.#pool.trackFrame(frame)
  }

  /** Calls `watcher` whenever this connection may have capacity again, until the returned function is called. */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /** Releases all memory of a closed connection, except the bytes that handlers are still using. */
  close(): void {
    if (this.#isClosed) return
    this.add(this.#handlerBytes - this.#bytes)
    this.#isClosed = true
    this.#closed?.abort()
    this.#stopWaiting?.()
    this.#pool.close()
  }

  #notify(): void {
    if (this.#watchers.size > 0) for (const watcher of this.#watchers) watcher()
  }
}
