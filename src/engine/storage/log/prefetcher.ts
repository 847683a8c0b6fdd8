/**
 * Prefetches a reader's next read from disk while it processes the previous response. A Kafka consumer has one fetch in
 * flight per broker, so without prefetching the disk and the consumer would alternate instead of overlapping.
 *
 * Invariant: a prefetched read is given to at most one reader, and only if the log has not changed since the read
 * began.
 */
import { Defect } from '../../../base/assert.ts'
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { type LogQuery, type LogRead } from '../log-query.ts'
import { type LogState } from './log-state.ts'
import { extentBytesMax } from './placement.ts'

interface Prefetch extends Pick<LogState, 'layout' | 'damaged'> {
  readonly log: LogState
  readonly query: LogQuery
  readonly beganAtMs: number
  /** Resolves to undefined on failure. The reader then encounters the error in a normal read. */
  readonly read: Promise<LogRead | undefined>
}

/** The maximum number of prefetched reads, each at most 1 MiB. Additional readers get no prefetching. */
const readCountMax = 16
/** A prefetched read that is unclaimed for this long may be evicted by a new one. */
const expiryMs = 2000

export class Prefetcher {
  readonly #deps: Pick<IncarnationDeps, 'clock' | 'lifecycle'>
  readonly #read: (log: LogState, query: LogQuery) => Promise<LogRead>
  /** Oldest first. */
  readonly #waiting: Prefetch[] = []

  constructor(
    deps: Pick<IncarnationDeps, 'clock' | 'lifecycle'>,
    read: (log: LogState, query: LogQuery) => Promise<LogRead>,
  ) {
    this.#deps = deps
    this.#read = read
  }

  /** Starts the read that follows `last`, if a slot is available. */
  prefetch(log: LogState, query: LogQuery, last: LogRead): void {
    const { clock, lifecycle } = this.#deps
    const beganAtMs = clock.nowMs()
    if (this.#waiting.length === readCountMax) {
      if (beganAtMs - (this.#waiting[0]?.beganAtMs ?? 0) < expiryMs) return
      this.#waiting.shift()
    }
    const bytesMax = Math.min(query.bytesMax, extentBytesMax)
    const next = { ...query, from: last.nextOffset, bytesMax }
    lifecycle.spawn('read-ahead', async () => {
      const { layout, damaged } = log
      const read = this.#readWithin(log, next)
      this.#waiting.push({ log, layout, damaged, query: next, beganAtMs, read })
      await read
    })
  }

  /** Claims the prefetched read for a query. Yields undefined if there is none or it does not satisfy the query. */
  take(log: LogState, query: LogQuery): Promise<LogRead | undefined> | undefined {
    const index = this.#waiting.findIndex((one) => one.log === log && one.query.from === query.from)
    const [ahead] = index < 0 ? [] : this.#waiting.splice(index, 1)
    return ahead?.read.then((read) => {
      if (read === undefined) return undefined
      const isSame = ahead.layout === log.layout && ahead.damaged === log.damaged
      const isInRange = query.from >= log.start && read.nextOffset <= (query.upTo ?? log.end)
      if (isSame && isInRange && read.bytes > 0 && read.bytes <= query.bytesMax) return read
      read.slices.forEach(releaseSlice)
      return undefined
    })
  }

  async #readWithin(log: LogState, query: LogQuery): Promise<LogRead | undefined> {
    await sleep(this.#deps.clock, 0) // Let the previous response reach its socket first.
    try {
      const read = await this.#read(log, query)
      // A single batch can be far larger than the requested size.
      return read.bytes <= query.bytesMax ? read : undefined
    } catch (cause) {
      if (cause instanceof Defect) throw cause
      return undefined
    }
  }
}
