/**
 * A naive model of one log, with which seeds compare the storage engine. It knows what was asked of the log
 * and what was answered. A log has one *timeline* at a time, a gapless list of batches. A cut that was not
 * answered leaves two, and after a crash either is right.
 */
import { compareBytes, concatBytes } from '../../base/bytes.ts'
import {
  baseOffset,
  batchHeaderBytes,
  forEachBatch,
  nextOffset,
} from '../../core/record/batch-header.ts'
import { type FlushMode } from '../../engine/storage/log-policy.ts'
import { type PartitionLog } from '../../engine/storage/partition-log.ts'
import { type ProducersSnapshot } from '../../engine/storage/log-query.ts'
import { type CompactedLog } from './compacted-log.ts'
import { readAll } from './storage-world.ts'

interface ModelBatch {
  readonly base: number
  readonly next: number
  readonly bytes: Uint8Array
}

interface Timeline {
  readonly start: number
  readonly batches: ModelBatch[]
  /** All records below this were answered as durable. */
  acked: number
  /** The batch that ended at the log's present start, if it is known. */
  readonly below?: Uint8Array | undefined
  /**
   * Set when the start was moved after a snapshot of producers was saved, since no such snapshot can be made
   * from the batches that are left.
   */
  needsProducers?: boolean
}

const timelinesMax = 40

/** A log as it was found after its directory was opened. */
export interface FoundLog {
  readonly start: number
  readonly end: number
  readonly durable: number
  /** All batches from its start to its end. */
  readonly bytes: Uint8Array
  readonly producers?: ProducersSnapshot | undefined
}

/** Reads a whole log. */
export async function foundIn(log: PartitionLog): Promise<FoundLog> {
  const bytes = concatBytes(await readAll(log))
  return {
    start: log.startOffset(),
    end: log.endOffset(),
    durable: log.durableOffset(),
    bytes,
    producers: log.producersSnapshot(),
  }
}

export class LogModel {
  readonly index: number
  /** Present when the log is compacted. */
  readonly compacted: CompactedLog | undefined
  flush: FlushMode
  /** False while a change of the flush mode is not answered: the log may be in either mode. */
  isModeKnown = true
  /** Leader epochs never go back, even when the log has no batch left with the last one. */
  epoch = 0
  /** Whether the log must be there, may be there, or must not. */
  presence: 'there' | 'maybe' | 'gone' = 'gone'
  #timelines: Timeline[] = [{ start: 0, batches: [], acked: 0 }]
  /** Timelines that were cut off for good. An unclean log may still have one of them. */
  #former: Timeline[] = []

  constructor(index: number, flush: FlushMode, compacted?: CompactedLog) {
    this.index = index
    this.compacted = compacted
    this.flush = flush
  }

  /** The offset of the next batch. */
  end(): number {
    return endOf(this.#current())
  }

  /** The first offset. */
  start(): number {
    return this.#current().start
  }

  /** A new log begins. The old one may still be there until `keepOnlyNewest`. */
  begin(): void {
    this.#push({ start: 0, batches: [], acked: 0 })
  }

  /** A batch was handed to the log. */
  append(base: number, next: number, bytes: Uint8Array): void {
    this.#current().batches.push({ base, next, bytes })
  }

  /** The log answered that all records below `end` are durable. */
  acknowledge(end: number): void {
    const current = this.#current()
    current.acked = Math.max(current.acked, end)
  }

  /** A truncation begins. Returns the new end, which is the start of the batch with `offset`. */
  cut(offset: number): number {
    const { start, batches, below } = this.#current()
    const kept = batches.filter(({ next }) => next <= offset)
    const timeline = { start, batches: kept, acked: 0, below }
    timeline.acked = endOf(timeline)
    this.#push(timeline)
    return timeline.acked
  }

  /** A move of the start begins. */
  moveStart(offset: number): void {
    const { start, batches, acked } = this.#current()
    if (offset > start) this.#push(startedAt({ start: offset, batches, acked }))
  }

  /** A restart at `offset` begins. */
  restart(offset: number): void {
    this.#push({ start: offset, batches: [], acked: offset })
  }

  /** The change was answered. In mode `ack`, no older timeline may come back. */
  isAnswered(): void {
    if (this.flush !== 'ack') return
    this.#former = [...this.#former, ...this.#timelines.slice(0, -1)].slice(-timelinesMax)
    this.#timelines = [this.#current()]
  }

  /** No older timeline may come back from now on, in any mode. */
  keepOnlyNewest(): void {
    this.#timelines = [this.#current()]
    this.#former = []
  }

  /** The bytes that a read from the batch over `from` must start with: whole batches, until there are `enoughBytes`. */
  bytesFrom(from: number, enoughBytes = Infinity): Uint8Array {
    const taken: Uint8Array[] = []
    let length = 0
    for (const { next, bytes } of this.#current().batches) {
      if (length >= enoughBytes) break
      if (next <= from) continue
      taken.push(bytes)
      length += bytes.length
    }
    return concatBytes(taken)
  }

  /** The start was moved, and that was answered, after a snapshot of producers was saved. */
  needsProducers(): void {
    this.#current().needsProducers = true
  }

  /** Why a snapshot of producers does not fit the log; undefined when it fits. */
  wrongProducers(snapshot: ProducersSnapshot): string | undefined {
    return producersMismatch(this.#current(), snapshot)
  }

  /** An offset inside a random batch, or the end. */
  offsetAt(share: number): number {
    const start = this.start()
    return start + Math.floor(share * (this.end() - start + 1))
  }

  /** Compares the log that was found after the directory was opened, undefined if there is none; see `#compare`. */
  check(found: FoundLog | undefined, isExcused: boolean): string | undefined {
    const { presence } = this
    this.presence = found === undefined ? 'gone' : 'there'
    if (found === undefined) return presence === 'there' ? `log ${this.index} is gone` : undefined
    if (presence === 'gone') return `log ${this.index} came back`
    return this.#compare(found, isExcused)
  }

  /**
   * Compares the recovered log with the possible timelines, and goes on with the one that fits. Returns a
   * sentence when none does. `isExcused`: the directory reported the log as unclean.
   */
  #compare(found: FoundLog, isExcused: boolean): string | undefined {
    const { end } = found
    if (found.durable !== end)
      return `log ${this.index} ends at ${end}, durable at ${found.durable}`
    const tried: string[] = []
    const candidates = [...(isExcused ? this.#former : []), ...this.#timelines]
    for (const candidate of candidates.reverse()) {
      const timeline = isExcused ? this.#withStart(candidate, found.start) : candidate
      const why = this.#mismatch(timeline, found, isExcused)
      if (why !== undefined) {
        tried.push(why)
        continue
      }
      const batches = timeline.batches.filter(({ next }) => next <= end)
      this.#timelines = [{ ...timeline, batches, acked: end }]
      this.#former = []
      return undefined
    }
    return `log ${this.index} (${this.flush}): ${tried.join('; ')}`
  }

  /** Goes on with the log that was found, without comparing it. */
  adopt(found: FoundLog): void {
    const batches: ModelBatch[] = []
    forEachBatch(found.bytes, (at, length) => {
      const bytes = found.bytes.subarray(at, at + length)
      batches.push({ base: baseOffset(bytes, 0), next: nextOffset(bytes, 0), bytes })
    })
    this.#timelines = [{ start: found.start, batches, acked: found.end }]
    this.#former = []
  }

  #mismatch(timeline: Timeline, found: FoundLog, isExcused: boolean): string | undefined {
    const kept = timeline.batches.filter(({ next }) => next <= found.end)
    const why = endMismatch(timeline, found, isExcused)
    if (why !== undefined) return why
    const mayLack = timeline.needsProducers !== true || isExcused || this.flush !== 'ack'
    if (found.producers === undefined && !mayLack) return 'its producers are forgotten'
    const wrong = found.producers && producersMismatch(timeline, found.producers)
    if (wrong !== undefined) return wrong
    if (this.compacted === undefined) return bytesMismatch(kept, found)
    const appended = concatBytes(kept.map(({ bytes }) => bytes))
    return this.compacted.mismatch({ ...found, appended, found: found.bytes })
  }

  /** The table may have a move of the start, though the journal lost the batches before it. */
  #withStart(timeline: Timeline, start: number): Timeline {
    const wasMovedThere = this.#timelines.some((later) => later.start === start)
    const isInside = timeline.start < start && start <= endOf(timeline)
    return isInside && wasMovedThere ? startedAt({ ...timeline, start }) : timeline
  }

  #push(timeline: Timeline): void {
    this.#timelines.push(timeline)
    if (this.#timelines.length > timelinesMax) this.#timelines.shift()
  }

  #current(): Timeline {
    const current = this.#timelines.at(-1)
    if (current === undefined) throw new Error('a log without a timeline')
    return current
  }
}

function startedAt({ start, batches, acked }: Timeline): Timeline {
  const below = batches.find(({ next }) => next === start)?.bytes
  return { start, batches: batches.filter(({ next }) => next > start), acked, below }
}

/** Stands for a snapshot of producers after a batch: the batch's header, which no other history has. */
export function producersAfter(batch: Uint8Array): Uint8Array {
  return batch.slice(0, batchHeaderBytes)
}

function producersMismatch(
  { start, batches, below }: Timeline,
  { endOffset, bytes }: ProducersSnapshot,
): string | undefined {
  const last = endOffset === start ? below : batches.find(({ next }) => next === endOffset)?.bytes
  const isRight = last !== undefined && compareBytes(producersAfter(last), bytes) === 0
  return isRight ? undefined : `producers at ${endOffset} are of another log`
}

function endOf({ start, batches }: Timeline): number {
  return batches.at(-1)?.next ?? start
}

function endMismatch(timeline: Timeline, found: FoundLog, isExcused: boolean): string | undefined {
  if (found.start !== timeline.start) return `starts at ${found.start}, not ${timeline.start}`
  if (found.end < timeline.acked && !isExcused)
    return `ends at ${found.end}, acknowledged to ${timeline.acked}`
  if (found.end > endOf(timeline)) return `ends at ${found.end}, appended to ${endOf(timeline)}`
  return undefined
}

function bytesMismatch(kept: readonly ModelBatch[], found: FoundLog): string | undefined {
  let at = 0
  for (const { base, bytes } of kept) {
    if (compareBytes(bytes, found.bytes.subarray(at, at + bytes.length)) !== 0)
      return `other bytes than were appended at ${base}, of ${found.end}`
    at += bytes.length
  }
  return at === found.bytes.length ? undefined : `${found.bytes.length - at} bytes too many`
}
