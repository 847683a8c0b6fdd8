/**
 * Relates the committed progress of an intermediate topic's writers to one of its partitions. A writer commits after its
 * records are acknowledged, so its progress applies from the end offset that a later fetch reports.
 */
import { type PartitionReader } from '../../../../client/core/partition-reader.ts'
import { type WritersProgress } from '../../core/topology/time/writer-limit.ts'
import { type PartitionCheck } from './partition-check.ts'

interface Pending {
  readonly progress: WritersProgress
  readonly seenAtMs: number
  readonly checkNumber: number
  endOffset?: number
}

export class IntermediateProgress {
  /** The latest progress whose records have all been read. */
  reached: WritersProgress = { watermarkMs: -1, throughMs: -1, highestMs: -1 }
  /** The offset after those records. */
  reachedOffset = 0
  readonly #reader: PartitionReader
  readonly #partitions: PartitionCheck
  #pending: Pending | undefined

  constructor(reader: PartitionReader, partitions: PartitionCheck) {
    this.#reader = reader
    this.#partitions = partitions
  }

  observe(progress: WritersProgress, nowMs: number): void {
    const { position = -1, highWatermark = position, confirmedAtMs } = this.#reader
    const pending = this.#pending
    if (pending !== undefined) {
      if (confirmedAtMs <= pending.seenAtMs) return
      pending.endOffset ??= highWatermark
      if (position < pending.endOffset || !this.#partitions.hasPassed(pending.checkNumber)) return
      this.reached = pending.progress
      this.reachedOffset = pending.endOffset
    }
    const isSame =
      progress.watermarkMs === this.reached.watermarkMs &&
      progress.throughMs === this.reached.throughMs
    this.#pending = isSame
      ? undefined
      : { progress, seenAtMs: nowMs, checkNumber: this.#partitions.request() }
  }
}
