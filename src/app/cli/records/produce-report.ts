/**
 * Collects the statistics of one `sluice produce` or `sluice bench` run: acknowledged records, failures by error code,
 * and latencies.
 */
import { describeFailure, exitStatus } from '../../operations/failure.ts'

interface Reason {
  count: number
  readonly message: string
  readonly firstLine: number
  readonly status: number
  readonly isRetriable: boolean
}

/** The error for failed records. It has one sentence per error code, and carries the most severe code. */
class ProduceFailure extends Error {
  override readonly name = 'ProduceFailure'
  readonly code: string
  readonly isRetriable: boolean

  constructor(message: string, worst: { readonly code: string; readonly isRetriable: boolean }) {
    super(message)
    this.code = worst.code
    this.isRetriable = worst.isRetriable
  }
}

/** Errors that every other record would get too. */
const fatalCodes = new Set([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'BROKER_UNREACHABLE',
  'INVALID_TOPIC_EXCEPTION',
  'TOPIC_AUTHORIZATION_FAILED',
])

/** Latency buckets per doubling. Each is under 1% wide, which is enough for percentiles and needs constant memory. */
const bucketsPerDoubling = 100

export class ProduceReport {
  readonly #timeoutMs: number
  readonly #isMixed: boolean
  readonly #startedAtMs = performance.now()
  readonly #reasons = new Map<string, Reason>()
  readonly #latencies = new Map<number, { count: number }>()
  /** Records that were sent together and acknowledged together have the same latency. */
  #latest = { latencyMs: NaN, bucket: { count: 0 } }
  readonly #waiting: { readonly countMax: number; readonly wake: () => void }[] = []
  #sentCount = 0
  #acknowledgedCount = 0
  #failedCount = 0
  /** Undefined unless the records have a deduplication window. */
  #duplicateCount: number | undefined

  /**
   * `timeoutMs` is the user's timeout per record. `isMixed` means that records may specify their own partitions and
   * timestamps.
   */
  constructor(timeoutMs = Infinity, { isMixed = false } = {}) {
    this.#timeoutMs = timeoutMs
    this.#isMixed = isMixed
  }

  /** The number of records passed to the producer. */
  get sentCount(): number {
    return this.#sentCount
  }

  /** The number of records that are neither acknowledged nor failed. */
  get inFlightCount(): number {
    return this.#sentCount - this.#acknowledgedCount - this.#failedCount
  }

  /** True if no record was acknowledged and all further records would fail too. */
  get hasFatalError(): boolean {
    if (this.#acknowledgedCount > 0 || this.#reasons.size === 0) return false
    // INVALID_ARGUMENT means an unknown partition, which affects all records unless each specifies its own.
    const willFail = (code: string): boolean =>
      fatalCodes.has(code) || (code === 'INVALID_ARGUMENT' && !this.#isMixed)
    return this.#reasons.keys().some(willFail)
  }

  sent(): void {
    this.#sentCount += 1
  }

  acknowledged(latencyMs: number, isDuplicate?: boolean): void {
    if (isDuplicate !== undefined)
      this.#duplicateCount = (this.#duplicateCount ?? 0) + Number(isDuplicate)
    this.#acknowledge(1, latencyMs)
  }

  sentAndAcknowledged(count: number, latencyMs: number): void {
    this.#sentCount += count
    this.#acknowledge(count, latencyMs)
  }

  failed(cause: unknown, at: { readonly line: number; readonly latencyMs: number }): void {
    this.#failedCount += 1
    const { code, message, status, isRetriable } = describeFailure(cause)
    // A retriable error at the deadline counts as a timeout.
    const isTimeout =
      isRetriable && at.latencyMs >= this.#timeoutMs && code !== 'BROKER_UNREACHABLE'
    const reason = this.#reasons.getOrInsertComputed(code, () => ({
      count: 0,
      message,
      firstLine: at.line,
      isRetriable,
      status: isTimeout ? exitStatus.timedOut : status,
    }))
    reason.count += 1
    this.#wake()
  }

  /** Resolves when at most `countMax` records are in flight. */
  async waitForInFlight(countMax: number): Promise<void> {
    if (this.inFlightCount <= countMax) return
    await new Promise<void>((wake) => {
      this.#waiting.push({ countMax, wake })
    })
  }

  /** The report as one human-readable line. */
  line(): string {
    const { acknowledged, failed, seconds, recordsPerSecond, latencyMs } = this.json()
    const rate = `${recordsPerSecond} records/s over ${seconds} s`
    const duplicates =
      this.#duplicateCount === undefined ? '' : ` (${this.#duplicateCount} discarded as duplicates)`
    return `${acknowledged} acknowledged${duplicates}, ${failed} failed, ${rate}, latency p50 ${latencyMs.p50} ms, p99 ${latencyMs.p99} ms`
  }

  /** The error for the failed records, if any. It is a timeout only if all failures were timeouts. */
  failure(): ProduceFailure | undefined {
    const reasons = [...this.#reasons]
    const worst =
      reasons.find(([, { status }]) => status === exitStatus.failed) ??
      reasons.find(([, { status }]) => status !== exitStatus.timedOut) ??
      reasons[0]
    if (worst === undefined) return undefined
    const [code, { status, isRetriable }] = worst
    const sentences = reasons.map(
      ([code, { count, message, firstLine }]) =>
        `${count} failed with ${code}, the first in line ${firstLine}: ${message}`,
    )
    return new ProduceFailure(sentences.join(' '), {
      code: status === exitStatus.timedOut ? 'TIMED_OUT' : code,
      isRetriable,
    })
  }

  /** The report for `--json`. */
  json(): {
    readonly acknowledged: number
    readonly duplicates?: number
    readonly failed: number
    readonly failures: readonly object[]
    readonly seconds: number
    readonly recordsPerSecond: number
    readonly latencyMs: { readonly p50: number; readonly p99: number }
  } {
    const seconds = (performance.now() - this.#startedAtMs) / 1000
    return {
      acknowledged: this.#acknowledgedCount,
      ...(this.#duplicateCount !== undefined && { duplicates: this.#duplicateCount }),
      failed: this.#failedCount,
      failures: Array.from(this.#reasons, ([code, { count, message, firstLine }]) => ({
        code,
        count,
        message,
        firstLine,
      })),
      seconds: Math.round(seconds * 1000) / 1000,
      recordsPerSecond: Math.round(this.#acknowledgedCount / seconds),
      latencyMs: { p50: this.#percentile(0.5), p99: this.#percentile(0.99) },
    }
  }

  #acknowledge(count: number, latencyMs: number): void {
    this.#acknowledgedCount += count
    if (latencyMs !== this.#latest.latencyMs) {
      const index = Math.round(Math.log2(Math.max(latencyMs, 0.01)) * bucketsPerDoubling)
      this.#latest = { latencyMs, bucket: this.#latencies.getOrInsert(index, { count: 0 }) }
    }
    this.#latest.bucket.count += count
    this.#wake()
  }

  #percentile(quantile: number): number {
    let left = this.#acknowledgedCount * quantile
    for (const [bucket, { count }] of [...this.#latencies].sort(([a], [b]) => a - b)) {
      left -= count
      if (left <= 0) return Math.round(2 ** (bucket / bucketsPerDoubling) * 100) / 100
    }
    return 0
  }

  #wake(): void {
    const first = this.#waiting.at(0)
    if (first === undefined || this.inFlightCount > first.countMax) return
    this.#waiting.shift()
    first.wake()
  }
}
