/**
 * A naive reference model of one log, against which seeds compare the storage engine. It tracks which operations were
 * requested and which were acknowledged. A *timeline* is one possible state of the log: a gapless list of batches. An
 * unacknowledged truncation leaves two timelines, and either is correct after a crash.
 *
 * Only an injected fault permits a loss (`loseUnsynced`). The directory's report is checked, and excuses nothing.
 */
import { compareBytes, concatBytes } from '../../../../src/base/bytes.ts'
import {
  baseOffset,
  batchHeaderBytes,
  forEachBatch,
  leaderEpoch,
  nextOffset,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { type UncleanLog } from '../../../../src/protocol/core/api/register-broker.ts'
import { type FlushMode } from '../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import { type ProducersSnapshot } from '../../../../src/log/storage/log-query.ts'
import { type CompactedLog } from './compacted-log.ts'
import { readAll } from './storage-fixture.ts'

interface ModelBatch {
  readonly base: number
  readonly next: number
  readonly bytes: Uint8Array
  /** The batch as it was appended, if `bytes` is only what compaction left of it. */
  readonly original?: Uint8Array
}

interface Timeline {
  readonly start: number
  readonly batches: ModelBatch[]
  /** All records below this offset were acknowledged. */
  acked: number
  /** All records below this offset must survive a power loss, in every flush mode. */
  synced: number
  /** The batch that ended at the current log start offset, if known. */
  readonly below?: Uint8Array | undefined
  /**
   * Set if the log start advanced after a producer snapshot was saved. The snapshot must then survive, because it
   * cannot be rebuilt from the remaining batches.
   */
  needsProducers?: boolean
}

/** `eviction`: the kernel has dropped pages whose sync had failed. */
type UnsyncedLoss = 'power' | 'eviction'

const timelinesMax = 40

/** The state of a log after its directory was opened. */
export interface RecoveredLog {
  readonly start: number
  readonly end: number
  readonly durable: number
  /** All batches from the log start to the log end. */
  readonly bytes: Uint8Array
  readonly producers?: ProducersSnapshot | undefined
}

/** Reads an entire log. */
export async function readRecovered(log: PartitionLog): Promise<RecoveredLog> {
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
  /** Set if the log is compacted. */
  readonly compacted: CompactedLog | undefined
  flush: FlushMode
  /** False while a change of the flush mode is unacknowledged, so that the log may be in either mode. */
  isModeKnown = true
  /** Leader epochs never decrease, even if no batch of the last epoch remains. */
  epoch = 0
  /** Whether the log must exist, may exist, or must not exist. */
  presence: 'there' | 'maybe' | 'gone' = 'gone'
  #timelines: Timeline[] = [{ start: 0, batches: [], acked: 0, synced: 0 }]
  /** Timelines that an acknowledged change has superseded, if that change may not be synced yet. */
  #former: Timeline[] = []
  /** The faults that may have destroyed unsynced writes of this log since the last comparison. */
  readonly #losses = new Set<UnsyncedLoss>()
  /** True from such a fault until the log is used again, which follows the acknowledgement of the report. */
  #mayBeUnclean = false

  constructor(index: number, flush: FlushMode, compacted?: CompactedLog) {
    this.index = index
    this.compacted = compacted
    this.flush = flush
  }

  /** Returns the log end offset. */
  end(): number {
    return endOf(this.#current())
  }

  /** Returns the log start offset. */
  start(): number {
    return this.#current().start
  }

  /** Starts a new log. The old log may still be recovered until `keepOnlyNewest` is called. */
  begin(): void {
    this.#push({ start: 0, batches: [], acked: 0, synced: 0 })
  }

  /** Records that a batch was submitted to the log. */
  append(base: number, next: number, bytes: Uint8Array): void {
    this.#mayBeUnclean = false
    this.#current().batches.push({ base, next, bytes })
  }

  /** Records that the log acknowledged all records below `end` as durable. */
  acknowledge(end: number): void {
    const current = this.#current()
    current.acked = Math.max(current.acked, end)
    if (this.flush === 'ack') current.synced = current.acked
  }

  /** Starts a truncation. Returns the new end offset: the base offset of the batch that contains `offset`. */
  truncate(offset: number): number {
    const { start, batches, below, synced } = this.#current()
    const kept = batches.filter(({ next }) => next <= offset)
    const end = kept.at(-1)?.next ?? start
    this.#push({ start, batches: kept, acked: end, synced: Math.min(synced, end), below })
    return end
  }

  /** Starts advancing the log start offset. */
  moveStart(offset: number): void {
    if (offset > this.start()) this.#push(startedAt({ ...this.#current(), start: offset }))
  }

  /** Starts emptying the log, which then continues at `offset`. */
  restart(offset: number): void {
    this.#push({ start: offset, batches: [], acked: offset, synced: offset })
  }

  /** Records that the last change was acknowledged. Only a loss of unsynced writes can undo it. */
  confirmChange(): void {
    const superseded = [...this.#former, ...this.#timelines.slice(0, -1)]
    this.#former = this.flush === 'ack' ? [] : superseded.slice(-timelinesMax)
    this.#timelines = [this.#current()]
  }

  /** Records an injected fault that destroys unsynced writes. Only `flush=interval` acknowledges those. */
  loseUnsynced(cause: UnsyncedLoss): void {
    if (this.flush === 'ack') return
    this.#losses.add(cause)
    this.#mayBeUnclean = true
  }

  /** Records that everything acknowledged is synced, which forbids any older timeline in every flush mode. */
  keepOnlyNewest(): void {
    this.#timelines = [{ ...this.#current(), synced: this.#current().acked }]
    this.#former = []
  }

  /** Returns the bytes with which a read at `from` must start: complete batches, until there are `enoughBytes`. */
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

  /** Records that an advance of the log start was acknowledged after a producer snapshot was saved. */
  needsProducers(): void {
    this.#current().needsProducers = true
  }

  /** Describes how a producer snapshot contradicts the log. Returns undefined if it matches. */
  checkProducers(snapshot: ProducersSnapshot): string | undefined {
    return producersMismatch(this.#current(), snapshot, this.compacted)
  }

  /** Maps `share` in [0, 1) to an offset between the log start and the log end, inclusive. */
  offsetAt(share: number): number {
    const start = this.start()
    return start + Math.floor(share * (this.end() - start + 1))
  }

  /** Checks the log that was found after the directory was opened. `found` is undefined if there is none. */
  check(found: RecoveredLog | undefined, unclean: UncleanLog | undefined): string | undefined {
    // A loss must also be reported. After an eviction, the process may have died before it could record the failed sync.
    const mayHaveLost =
      (this.#losses.has('power') && unclean !== undefined) || this.#losses.has('eviction')
    this.#losses.clear()
    if (unclean !== undefined && (unclean.reason !== 'interval' || !this.#mayBeUnclean))
      return `log ${this.index} is reported as unclean (${unclean.reason}), which no injected fault explains`
    const { presence } = this
    this.presence = found === undefined ? 'gone' : 'there'
    if (found === undefined)
      return presence === 'there' ? `log ${this.index} is missing` : undefined
    if (presence === 'gone') return `dropped log ${this.index} has reappeared`
    return this.#compare(found, mayHaveLost)
  }

  /**
   * Compares the recovered log with the possible timelines, and continues with the one that matches. Describes the
   * mismatch if none does.
   */
  #compare(found: RecoveredLog, mayHaveLost: boolean): string | undefined {
    const { end } = found
    if (found.durable !== end)
      return `log ${this.index} ends at ${end}, durable at ${found.durable}`
    const mismatches: string[] = []
    const candidates = [...(mayHaveLost ? this.#former : []), ...this.#timelines]
    for (const candidate of candidates.reverse()) {
      const timeline = mayHaveLost ? this.#withStart(candidate, found.start) : candidate
      const reason = this.#mismatch(timeline, found, mayHaveLost)
      if (reason !== undefined) {
        mismatches.push(reason)
        continue
      }
      const batches = timeline.batches.filter(({ next }) => next <= end)
      this.#timelines = [{ ...timeline, batches, acked: end, synced: end }]
      this.#former = []
      return undefined
    }
    return `log ${this.index} (${this.flush}): ${mismatches.join('; ')}`
  }

  /**
   * Continues with the recovered log without checking it. `appended` has its batches before compaction, because a
   * producer snapshot may follow one that compaction has removed.
   */
  adopt(found: RecoveredLog, appended: readonly ModelBatch[] = []): void {
    const batches: ModelBatch[] = []
    forEachBatch(found.bytes, (at, length) => {
      const bytes = found.bytes.subarray(at, at + length)
      batches.push({ base: baseOffset(bytes, 0), next: nextOffset(bytes, 0), bytes })
    })
    const remaining = new Set(batches.map(({ next }) => next))
    for (const { base, next, bytes } of appended)
      if (!remaining.has(next))
        batches.push({ base, next, bytes: new Uint8Array(0), original: bytes })
    batches.sort((a, b) => a.next - b.next)
    const below = found.producers?.endOffset === found.start ? found.producers.bytes : undefined
    this.#timelines = [{ start: found.start, batches, acked: found.end, synced: found.end, below }]
    this.#former = []
  }

  #mismatch(timeline: Timeline, found: RecoveredLog, mayHaveLost: boolean): string | undefined {
    const kept = timeline.batches.filter(({ next }) => next <= found.end)
    const reason = endMismatch(timeline, found, mayHaveLost)
    if (reason !== undefined) return reason
    const mayLackProducers = timeline.needsProducers !== true || mayHaveLost
    if (found.producers === undefined && !mayLackProducers) return 'its producer snapshot is lost'
    const wrong = found.producers && producersMismatch(timeline, found.producers, this.compacted)
    if (wrong !== undefined) return wrong
    if (this.compacted === undefined) return bytesMismatch(kept, found)
    const appended = concatBytes(kept.map(({ bytes }) => bytes))
    return this.compacted.mismatch({ ...found, appended, found: found.bytes })
  }

  /** The table may have recorded a new log start although the journal lost the batches before it. */
  #withStart(timeline: Timeline, start: number): Timeline {
    const wasMovedThere = [...this.#former, ...this.#timelines].some(
      (later) => later.start === start,
    )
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

function batchBefore(batches: readonly ModelBatch[], end: number): Uint8Array | undefined {
  const batch = batches.find(({ next }) => next === end)
  return batch?.original ?? batch?.bytes
}

function startedAt({ start, batches, acked, synced }: Timeline): Timeline {
  const below = batchBefore(batches, start)
  return { start, batches: batches.filter(({ next }) => next > start), acked, synced, below }
}

/** Returns a stand-in for the producer snapshot after a batch: the batch's header, which is unique to its history. */
export function producersAfter(batch: Uint8Array): Uint8Array {
  return batch.slice(0, batchHeaderBytes)
}

function producersMismatch(
  { start, batches, below }: Timeline,
  { endOffset, bytes }: ProducersSnapshot,
  compacted: CompactedLog | undefined,
): string | undefined {
  const last = endOffset === start ? below : batchBefore(batches, endOffset)
  // A crash worker knows only the batches that it recovered. Compaction keeps their offsets and leader epoch.
  const isCorrect =
    last !== undefined &&
    (endOffset <= (compacted?.compactedTo ?? 0)
      ? baseOffset(last, 0) === baseOffset(bytes, 0) &&
        leaderEpoch(last, 0) === leaderEpoch(bytes, 0)
      : compareBytes(producersAfter(last), bytes) === 0)
  return isCorrect ? undefined : `the producer snapshot at ${endOffset} is from a different history`
}

function endOf({ start, batches }: Timeline): number {
  return batches.at(-1)?.next ?? start
}

function endMismatch(
  timeline: Timeline,
  found: RecoveredLog,
  mayHaveLost: boolean,
): string | undefined {
  if (found.start !== timeline.start) return `starts at ${found.start}, not ${timeline.start}`
  if (found.end < timeline.acked && !mayHaveLost)
    return `ends at ${found.end}, acknowledged to ${timeline.acked}`
  if (found.end < timeline.synced) return `ends at ${found.end}, synced to ${timeline.synced}`
  if (found.end > endOf(timeline)) return `ends at ${found.end}, appended to ${endOf(timeline)}`
  return undefined
}

function bytesMismatch(kept: readonly ModelBatch[], found: RecoveredLog): string | undefined {
  let at = 0
  for (const { base, bytes } of kept) {
    if (compareBytes(bytes, found.bytes.subarray(at, at + bytes.length)) !== 0)
      return `the batch at ${base} differs from the appended one (log end ${found.end})`
    at += bytes.length
  }
  return at === found.bytes.length ? undefined : `${found.bytes.length - at} bytes too many`
}
