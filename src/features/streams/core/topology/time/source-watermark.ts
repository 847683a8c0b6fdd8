/**
 * The watermark of one partition of a user's topic, and the rule for idleness. A partition is idle once its leader has
 * confirmed for the idle timeout that it has no further record. It then follows the other partitions, but only to
 * records that have themselves existed for the timeout. A burst that reaches the partitions at slightly different times
 * therefore makes none of its records late.
 *
 * A time in the future raises no watermark until the clock reaches it, and never if the partition's next records show it
 * to be an outlier. A producer with a fast clock therefore makes no record late while its times are still in the future,
 * and its own windows still close. In a backlog, only an isolated time is recognized as once in the future (`isOutlier`).
 */

/** What a source partition reports to the others. */
export interface SourceState {
  /** The highest event time read, including records that wait to be processed. */
  readonly readMs: number
  /** The highest event time of the records that have existed for the idle timeout. */
  readonly agedMs: number
  readonly isIdle: boolean
}

/** The combined state of several source partitions. */
export interface SourceSummary {
  /** The lowest `readMs` of those that are not idle. Infinity if all are idle. */
  readonly activeMs: number
  /** The highest `agedMs`. */
  readonly agedMs: number
}

/** What the partition's reader knows. Times are those of a monotonic clock. */
export interface SourceObservation {
  readonly nowMs: number
  /** The exception: the wall clock. */
  readonly wallMs: number
  readonly readOffset: number
  readonly endOffset: number
  /** When the leader last confirmed the end of the log. Undefined while records remain to be read. */
  readonly atEndMs: number | undefined
  /** True if records that have been read still wait for their turn. */
  readonly hasWaiting?: boolean
}

/** An older confirmation proves nothing: the process was suspended, or the leader is unreachable. Four long polls. */
const confirmationAgeMsMax = 2000
const sampleCountMax = 32
/** The clocks of two hosts may differ by this much without one's records being in the other's future. */
const skewMsMax = 1000

/** This many of the next records must return to the earlier times. Fewer may be late. */
const witnessCountMin = 3

export class SourceWatermark implements SourceState {
  readMs: number
  agedMs: number
  isIdle = false
  /** `Progress.throughMs` while no record waits. */
  throughMs = -1
  readonly #idleMs: number
  readonly #samples: { readonly atMs: number; readonly end: number; readonly readMs: number }[] = []
  #agedOffset = -1
  #quiet: { readonly offset: number; readonly sinceMs: number } | undefined
  #isAtEnd = false
  readonly #isOwnOutput: boolean
  #observedAtMs: number | undefined
  /** When a record last raised the watermark, and when the last record was read. */
  #raisedAtMs: number | undefined
  #readAtMs: number | undefined
  /** The highest time that is known not to be in the future. It stays when the wall clock steps backward. */
  #presentMs = -1
  /** The range of the future times that have been read since the last record with another time. */
  #future: { readonly firstMs: number; lastMs: number; readonly sinceMs: number } | undefined

  constructor(idleMs: number, committedMs: number, isOwnOutput: boolean) {
    this.#isOwnOutput = isOwnOutput
    this.#idleMs = idleMs
    this.readMs = committedMs
    this.agedMs = committedMs
  }

  /**
   * True if the end of the log does not let other inputs pass, because the producer may be about to reach their time. A
   * time that stays constant while records arrive would block them indefinitely, and so would the topology's own output.
   */
  get mayCatchUp(): boolean {
    if (this.isIdle || this.#isOwnOutput) return false
    return (this.#readAtMs ?? -Infinity) - (this.#raisedAtMs ?? 0) < this.#idleMs
  }

  /** True if the record at this offset has existed for the idle timeout. */
  hasAged(offset: number): boolean {
    return offset < this.#agedOffset
  }

  /** True if `read` needs the wall clock for this time. Most records of a backlog are spared reading it. */
  mayBeFuture(timeMs: number): boolean {
    return timeMs > this.#presentMs
  }

  setWallClock(wallMs: number): void {
    const skewMs = Math.min(skewMsMax, Math.floor(this.#idleMs / 2))
    this.#presentMs = Math.max(this.#presentMs, Math.floor(wallMs) + skewMs)
  }

  /** True if a time is far enough ahead of the watermark to be worth `isOutlier`. */
  isJump(timeMs: number): boolean {
    return timeMs > this.readMs + skewMsMax
  }

  /** True if most of the next records continue from the watermark, well before this time. */
  isOutlier(timeMs: number, nextTimesMs: readonly number[]): boolean {
    const { length } = nextTimesMs.filter((ms) => ms >= this.readMs && ms < timeMs - skewMsMax)
    return length >= witnessCountMin && 2 * length > nextTimesMs.length
  }

  /** Accounts for a record and returns its stamp. */
  read(timeMs: number): number {
    this.#readAtMs = this.#observedAtMs
    if (this.mayBeFuture(timeMs)) {
      this.#future ??= { firstMs: timeMs, lastMs: timeMs, sinceMs: this.#observedAtMs ?? 0 }
      this.#future.lastMs = Math.max(this.#future.lastMs, timeMs)
    } else if (timeMs >= 0) {
      this.#future = undefined
      this.#raise(timeMs)
    }
    this.isIdle = false
    this.throughMs = this.readMs - 1
    return this.readMs
  }

  observe(seen: SourceObservation): void {
    const { nowMs, readOffset, atEndMs } = seen
    this.#observedAtMs = nowMs
    this.#raisedAtMs ??= nowMs
    this.setWallClock(seen.wallMs)
    const future = this.#future
    // The records that remain to be read may show the future ones to be outliers.
    if (future !== undefined && future.firstMs <= seen.wallMs && atEndMs !== undefined)
      this.#raise(Math.min(future.lastMs, Math.floor(seen.wallMs)))
    this.#age(seen)
    const isReadToEnd = atEndMs !== undefined && nowMs - atEndMs <= confirmationAgeMsMax
    // The timeout runs while the last records wait. Otherwise, the partitions would become idle one after another.
    this.#isAtEnd = isReadToEnd && seen.hasWaiting !== true
    // After an outage, producers get the whole timeout to deliver what they could not send.
    if (!isReadToEnd) this.#quiet = undefined
    else if (this.#quiet?.offset !== readOffset)
      this.#quiet = { offset: readOffset, sinceMs: nowMs }
    // A partition that gets only future times would otherwise hold the others back until the first one has come.
    const sinceMs = Math.min(this.#quiet?.sinceMs ?? nowMs, future?.sinceMs ?? nowMs)
    this.isIdle = this.#isAtEnd && nowMs - sinceMs >= this.#idleMs
  }

  #raise(timeMs: number): void {
    if (timeMs <= this.readMs) return
    this.readMs = timeMs
    this.#raisedAtMs = this.#observedAtMs
  }

  /**
   * Call after `observe`. `domain` and `related` are those of `TimePlan`. With `wallMs`, the watermark follows the wall
   * clock while the whole domain is idle.
   */
  follow(domain: SourceSummary, related: SourceSummary, wallMs: number | undefined): void {
    if (this.isIdle) {
      const isByClock = wallMs !== undefined && domain.activeMs === Infinity
      const targetMs = Math.max(domain.agedMs, isByClock ? Math.floor(wallMs - this.#idleMs) : -1)
      this.readMs = Math.max(this.readMs, Math.min(targetMs, domain.activeMs))
      this.agedMs = this.readMs
    }
    this.throughMs = this.isIdle ? this.readMs : this.readMs - 1
    // Until the watermark has caught up with its domain, timers may still emit records with older stamps.
    if (this.#isAtEnd && !this.mayCatchUp && this.readMs >= domain.agedMs)
      this.throughMs = Math.max(this.throughMs, related.agedMs)
  }

  /** A backlog ages as a whole, from the time when its end offset became known. */
  #age({ nowMs, readOffset, endOffset }: SourceObservation): void {
    const samples = this.#samples
    if (nowMs - (samples.at(-1)?.atMs ?? -Infinity) > this.#idleMs / sampleCountMax)
      samples.push({ atMs: nowMs, end: endOffset, readMs: this.readMs })
    for (let first = samples[0]; first && nowMs - first.atMs >= this.#idleMs; first = samples[0]) {
      this.#agedOffset = first.end
      this.agedMs = Math.max(this.agedMs, first.readMs)
      samples.shift()
    }
    if (readOffset <= this.#agedOffset) this.agedMs = this.readMs
  }
}
