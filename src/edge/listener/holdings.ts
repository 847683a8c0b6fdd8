/**
 * Counts the bytes that connections make a node hold in memory: frames that are still arriving, requests in
 * the handler's hands, answers that the socket has not taken. Each connection has a share. One that would go
 * over a bound is not read until others have let go, so that its window holds the peer back; nothing is
 * refused, and nobody else waits for it.
 *
 * Invariants:
 * - A connection holds at most `connectionBytesMax`, or one frame if that is larger, when it is read.
 * - All together hold at most `bytesMax`: two thirds of it go to whoever comes, one third is kept so
 *   that every connection may always have its fair share, and a few that let nothing go cannot shut out
 *   the rest. (Above some 700 connections with 128 MiB the least fair share is more than that.)
 * - Answers cannot be held back: while all hold too much, connections above their fair share are not read.
 * - Callers that have not logged in have no fair share, and lessen that of nobody. Each may hold a short login; once they
 *   hold a sixteenth of `bytesMax` together, longer frames of theirs wait.
 * - The whole length of an unfinished frame is reserved, so that two frames never wait for each other.
 */
import type { Clock, Timer } from '../../engine/ports/clock.ts'

/** A frame that has begun to arrive, as its share sees it. */
export interface ArrivingFrame {
  /** When it last grew, or could not because this side did not read; in ms. */
  readonly movedAtMs: () => number
  /** Ends its stream. */
  readonly end: () => void
}

/** Bounds of the holdings of a node. */
export interface HoldingsOptions {
  readonly clock: Clock
  readonly bytesMax: number
  readonly connectionBytesMax: number
  /** How long a frame may rest half-arrived while others wait for room, in ms. */
  readonly stallMsMax: number
}

const fairBytesMin = 64 * 1024
/** A login by password, or by an access token of a usual length. */
const shortLoginBytes = 16 * 1024
const strangersPart = 1 / 16

/** The holdings of one node. */
export class Holdings {
  readonly #options: HoldingsOptions
  readonly #waiting = new Set<() => boolean>()
  readonly #arriving = new Set<ArrivingFrame>()
  #shareCount = 0
  #bytes = 0
  /** The part of `#bytes` that callers hold who have not logged in. */
  #strangerBytes = 0
  #timer: Timer | undefined

  constructor(options: HoldingsOptions) {
    this.#options = options
  }

  /** The most that all may hold together. */
  get bytesMax(): number {
    return this.#options.bytesMax
  }

  /** Bytes held by all. */
  get bytes(): number {
    return this.#bytes
  }

  /** A connection begins. Where its caller has to log in, it is a stranger's until `ConnectionShare.admit`. */
  open({ mustLogIn = false } = {}): ConnectionShare {
    let isStranger = mustLogIn
    if (!isStranger) this.#shareCount += 1
    return new ConnectionShare(this.#options.connectionBytesMax, {
      add: (bytes) => {
        this.#bytes += bytes
        if (isStranger) this.#strangerBytes += bytes
        if (bytes < 0) this.#wake()
      },
      hasRoom: (held, bytes) =>
        (!isStranger || this.#hasRoomForStranger(held + bytes)) && this.#hasRoom(held, bytes),
      admit: (held) => {
        if (!isStranger) return
        isStranger = false
        this.#strangerBytes -= held
        this.#shareCount += 1
        this.#wake()
      },
      fairBytes: () => this.#fairBytes(),
      wait: (retry) => this.#wait(retry),
      arrive: (frame) => {
        this.#arriving.add(frame)
        return () => this.#arriving.delete(frame)
      },
      close: () => {
        if (!isStranger) this.#shareCount -= 1
      },
    })
  }

  #hasRoomForStranger(bytes: number): boolean {
    return bytes <= shortLoginBytes || this.#strangerBytes < this.bytesMax * strangersPart
  }

  #hasRoom(held: number, bytes: number): boolean {
    const freeBytes = 2 * this.#keptBytes()
    // A frame for which there can never be so much room may use what is kept for others, if it is the only one.
    if (bytes > freeBytes) return this.#bytes + bytes <= this.bytesMax
    return this.#bytes + bytes <= freeBytes || held + bytes <= this.#fairBytes()
  }

  #fairBytes(): number {
    return Math.max(fairBytesMin, this.#keptBytes() / Math.max(1, this.#shareCount))
  }

  /** The part of all memory that is kept for fair shares. */
  #keptBytes(): number {
    return this.#options.bytesMax / 3
  }

  #wait(retry: () => boolean): () => void {
    this.#waiting.add(retry)
    this.#watch()
    return () => this.#waiting.delete(retry)
  }

  #wake(): void {
    for (const retry of this.#waiting) if (retry()) this.#waiting.delete(retry)
  }

  /** While somebody waits for room, ends the streams whose frames have not grown for `stallMsMax`. */
  #watch(): void {
    const { clock, stallMsMax } = this.#options
    this.#timer ??= clock.after(stallMsMax / 2, () => {
      this.#timer = undefined
      if (this.#waiting.size === 0) return
      const restedAtMs = clock.nowMs() - stallMsMax
      for (const frame of this.#arriving) if (frame.movedAtMs() <= restedAtMs) frame.end()
      this.#watch()
    })
  }
}

/** The functions of `Holdings` that a share uses. */
interface Whole {
  readonly add: (bytes: number) => void
  readonly hasRoom: (held: number, bytes: number) => boolean
  readonly admit: (held: number) => void
  readonly fairBytes: () => number
  readonly wait: (retry: () => boolean) => () => void
  readonly arrive: (frame: ArrivingFrame) => () => void
  readonly close: () => void
}

/** The bytes that one connection holds. */
export class ConnectionShare {
  /** Items of the connection's requests in flight; `ItemBudget` counts them. */
  itemCount = 0
  readonly #bytesMax: number
  readonly #whole: Whole
  readonly #watchers = new Set<() => void>()
  #bytes = 0
  /** The part of them that handlers work with. */
  #handedBytes = 0
  #expectedBytes = 0
  #stopWaiting: (() => void) | undefined
  #isClosed = false
  #gone: AbortController | undefined

  constructor(bytesMax: number, whole: Whole) {
    this.#bytesMax = bytesMax
    this.#whole = whole
  }

  /** Aborted when the connection is gone. It is made when somebody looks at it. */
  get gone(): AbortSignal {
    this.#gone ??= new AbortController()
    if (this.#isClosed) this.#gone.abort()
    return this.#gone.signal
  }

  /** The caller has logged in. */
  admit(): void {
    if (!this.#isClosed) this.#whole.admit(this.#bytes)
  }

  /** Whether the connection's streams must not be read now; `watch` tells when that may be over. */
  isFull(): boolean {
    if (this.#bytes + this.#expectedBytes >= this.#bytesMax) return true
    if (this.#whole.hasRoom(this.#bytes, 0)) return false
    this.#stopWaiting ??= this.#whole.wait(() => {
      if (!this.#whole.hasRoom(this.#bytes, 0)) return false
      this.#stopWaiting = undefined
      this.#tell()
      return true
    })
    return true
  }

  /** Holds bytes that are here already, or lets go of them when negative. */
  add(bytes: number): void {
    if (this.#isClosed) return
    this.#bytes += bytes
    this.#whole.add(bytes)
    if (bytes < 0) this.#tell()
  }

  /**
   * Holds bytes that a handler works with until the returned function is called: cancelling the request, or
   * leaving, does not give them back.
   */
  hand(bytes: number): () => void {
    if (this.#isClosed) return () => undefined
    this.add(bytes)
    this.#handedBytes += bytes
    return () => {
      this.#handedBytes -= bytes
      if (this.#isClosed) this.#whole.add(-bytes)
      else this.add(-bytes)
    }
  }

  /** The bytes that every connection may hold at the same time: the more connections, the less. */
  fairBytes(): number {
    return this.#whole.fairBytes()
  }

  /** Answers of up to so many bytes will come, or came when negative. */
  expect(bytes: number): void {
    this.#expectedBytes += bytes
    if (bytes < 0) this.#tell()
  }

  /** Whether so many bytes more may be held now. */
  hasRoomFor(bytes: number): boolean {
    if (this.#isClosed) return false
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax) return false
    return this.#whole.hasRoom(this.#bytes, bytes)
  }

  /** Reserves the room of a frame, if there is any; `add` it negative to let go. */
  take(bytes: number): boolean {
    if (!this.hasRoomFor(bytes)) return false
    this.add(bytes)
    return true
  }

  /** Calls `retry` whenever somebody lets go, until it is true or the returned function is called. */
  wait(retry: () => boolean): () => void {
    return this.#whole.wait(retry)
  }

  /** A frame has begun to arrive; the returned function says that it is over. */
  arrive(frame: ArrivingFrame): () => void {
    return this.#whole.arrive(frame)
  }

  /** Calls `look` whenever this connection lets go of something, until the returned function is called. */
  watch(look: () => void): () => void {
    this.#watchers.add(look)
    return () => this.#watchers.delete(look)
  }

  /** The connection is over, and holds nothing but what handlers still work with. */
  close(): void {
    if (this.#isClosed) return
    this.add(this.#handedBytes - this.#bytes)
    this.#isClosed = true
    this.#gone?.abort()
    this.#stopWaiting?.()
    this.#whole.close()
  }

  #tell(): void {
    for (const look of this.#watchers) look()
  }
}
