/**
 * Reads from disk what a reader will ask for next, while it works on its last answer. A consumer of Kafka has one fetch
 * under way, so without this the disk and the consumer would take turns.
 *
 * Invariant: a read that was made ahead is given to one reader, and only if the log has not changed since it began.
 */
import { Defect } from '../../../base/assert.ts'
import { letGo } from '../../../base/lent-memory.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type LifeParts } from '../directory/life-parts.ts'
import { type LogQuery, type LogRead } from '../log-query.ts'
import { type LogState } from './log-state.ts'
import { extentBytesMax } from './placement.ts'

interface ReadAhead extends Pick<LogState, 'layout' | 'damaged'> {
  readonly log: LogState
  readonly query: LogQuery
  readonly beganAtMs: number
  /** Undefined after a failure: the reader meets it in a read of its own. */
  readonly read: Promise<LogRead | undefined>
}

/** Reads of 1 MiB at most that wait for their readers. Further readers do without. */
const readCountMax = 16
/** A read that nobody has asked for in this time gives its place to another. */
const keptMs = 2000

export class ReadsAhead {
  readonly #parts: Pick<LifeParts, 'clock' | 'lifecycle'>
  readonly #read: (log: LogState, query: LogQuery) => Promise<LogRead>
  /** Oldest first. */
  readonly #waiting: ReadAhead[] = []

  constructor(
    parts: Pick<LifeParts, 'clock' | 'lifecycle'>,
    read: (log: LogState, query: LogQuery) => Promise<LogRead>,
  ) {
    this.#parts = parts
    this.#read = read
  }

  /** Begins the read that follows `last`, if there is room for it. */
  goOn(log: LogState, query: LogQuery, last: LogRead): void {
    const { clock, lifecycle } = this.#parts
    const beganAtMs = clock.nowMs()
    if (this.#waiting.length === readCountMax) {
      if (beganAtMs - (this.#waiting[0]?.beganAtMs ?? 0) < keptMs) return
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

  /** The read that was made ahead for a query; undefined when there is none, or it does not answer the query. */
  take(log: LogState, query: LogQuery): Promise<LogRead | undefined> | undefined {
    const index = this.#waiting.findIndex((one) => one.log === log && one.query.from === query.from)
    const [ahead] = index < 0 ? [] : this.#waiting.splice(index, 1)
    return ahead?.read.then((read) => {
      if (read === undefined) return undefined
      const isSame = ahead.layout === log.layout && ahead.damaged === log.damaged
      const isInside = query.from >= log.start && read.nextOffset <= (query.upTo ?? log.end)
      if (isSame && isInside && read.bytes > 0 && read.bytes <= query.bytesMax) return read
      read.slices.forEach(letGo)
      return undefined
    })
  }

  async #readWithin(log: LogState, query: LogQuery): Promise<LogRead | undefined> {
    await sleep(this.#parts.clock, 0) // the answer before this one goes to its socket first
    try {
      const read = await this.#read(log, query)
      // A single batch may be far larger than what was asked for.
      return read.bytes <= query.bytesMax ? read : undefined
    } catch (cause) {
      if (cause instanceof Defect) throw cause
      return undefined
    }
  }
}
