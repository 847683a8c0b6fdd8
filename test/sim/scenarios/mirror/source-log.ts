/**
 * One partition of the simulated Kafka cluster. Besides its current log, it remembers deleted batches and histories
 * that were lost in unclean elections, so that the checker can compare a mirror with any of them.
 */
import { concatBytes, utf8 } from '../../../../src/base/bytes.ts'
import { epoch, offset } from '../../../../src/base/id.ts'
import {
  batchHeaderBytes,
  nextOffset,
  withCompressedRecords,
  stampBatch,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { encodeMarker } from '../../../../src/protocol/core/record/transaction-marker.ts'

export interface SourceBatch {
  readonly base: number
  readonly next: number
  readonly bytes: Uint8Array
  /** Compaction has removed the batch, so a mirror may lack it. */
  isCompacted: boolean
}

export interface SourceWrite {
  readonly values: readonly string[]
  readonly timestampMs: number
  readonly producer?: { readonly id: number; readonly epoch: number }
  readonly isTransactional?: boolean
  /** Compresses the records with gzip. */
  readonly compress?: (plain: Uint8Array) => Uint8Array
}

export class SourceLog {
  leaderId: number
  leaderEpoch = 0
  startOffset = 0
  endOffset = 0
  /** All batches of the current history, including deleted ones. */
  history: SourceBatch[] = []
  /** Earlier histories, each of which ended when an unclean election lost its tail. */
  readonly lostHistories: (readonly SourceBatch[])[] = []
  /** No fetch response has contained a record at or above this offset. */
  servedTo = 0
  #epochs = [{ epoch: 0, startOffset: 0 }]
  readonly #sequences = new Map<string, number>()
  readonly #changed: () => void

  constructor(leaderId: number, changed: () => void) {
    this.leaderId = leaderId
    this.#changed = changed
  }

  write({
    values,
    timestampMs,
    producer,
    isTransactional = false,
    compress,
  }: SourceWrite): SourceBatch {
    const key = `${producer?.id ?? ''}/${producer?.epoch ?? ''}`
    const baseSequence = this.#sequences.get(key) ?? 0
    this.#sequences.set(key, baseSequence + values.length)
    const plain = encodeBatch({
      records: values.map((value) => ({ key: utf8(value), value: utf8(value), timestampMs })),
      baseOffset: offset(0),
      leaderEpoch: epoch(0),
      isTransactional,
      ...(producer && { producer: { ...producer, baseSequence } }),
    })
    const records = compress?.(plain.subarray(batchHeaderBytes))
    return this.append(
      records === undefined ? plain : withCompressedRecords(plain, 0, { codec: 'gzip', records }),
    )
  }

  writeMarker(
    producer: { readonly id: number; readonly epoch: number },
    isCommit: boolean,
    timestampMs: number,
  ): void {
    const marker = { producerId: producer.id, producerEpoch: producer.epoch, coordinatorEpoch: 0 }
    this.append(encodeMarker({ ...marker, isCommit }, timestampMs))
  }

  append(bytes: Uint8Array): SourceBatch {
    const base = this.endOffset
    stampBatch(bytes, 0, { baseOffset: offset(base), leaderEpoch: epoch(this.leaderEpoch) })
    this.endOffset = nextOffset(bytes, 0)
    const batch = { base, next: this.endOffset, bytes, isCompacted: false }
    this.history.push(batch)
    this.#changed()
    return batch
  }

  /** Elects a new leader. With `lostCount`, the election is unclean and loses that many batches from the tail. */
  elect(leaderId: number, lostCount = 0): void {
    const lost = this.history.slice(Math.max(0, this.history.length - lostCount))
    const [first] = lost.filter(({ base }) => base >= this.startOffset)
    if (first !== undefined) {
      this.lostHistories.push(this.history)
      this.history = this.history.filter(({ base }) => base < first.base)
      this.endOffset = first.base
      this.servedTo = Math.min(this.servedTo, first.base)
      // Compaction never removes a log's last batch. It stays removed in the lost history, whose mirrors lack it.
      const last = this.history.pop()
      if (last !== undefined) this.history.push({ ...last, isCompacted: false })
    }
    this.leaderId = leaderId
    this.leaderEpoch += 1
    const earlier = this.#epochs.filter(({ startOffset }) => startOffset < this.endOffset)
    this.#epochs = [...earlier, { epoch: this.leaderEpoch, startOffset: this.endOffset }]
    this.#changed()
  }

  /** Deletes the records below an offset, as retention or DeleteRecords does. */
  deleteBefore(startOffset: number): void {
    this.startOffset = Math.max(this.startOffset, Math.min(startOffset, this.endOffset))
    this.#changed()
  }

  /**
   * Reads as Kafka does: starts with the batch that contains `from`, and truncates the last batch at `bytesMax` unless
   * it is also the first.
   */
  read(from: number, bytesMax: number): Uint8Array {
    const parts: Uint8Array[] = []
    let left = bytesMax
    for (const { next, bytes, isCompacted } of this.history) {
      if (next <= from || isCompacted) continue
      const isComplete = parts.length === 0 || bytes.length <= left
      parts.push(isComplete ? bytes : bytes.subarray(0, left))
      if (isComplete) this.servedTo = Math.max(this.servedTo, next)
      left -= bytes.length
      if (left <= 0) break
    }
    return concatBytes(parts)
  }

  /** Implements Kafka's OffsetForLeaderEpoch. */
  epochEnd(requested: number): { readonly leaderEpoch: number; readonly endOffset: number } {
    if (requested > this.leaderEpoch) return { leaderEpoch: -1, endOffset: -1 }
    const higher = this.#epochs.find((one) => one.epoch > requested)
    const floor = this.#epochs.findLast((one) => one.epoch <= requested)
    return {
      leaderEpoch: floor?.epoch ?? requested,
      endOffset: higher?.startOffset ?? this.endOffset,
    }
  }
}
