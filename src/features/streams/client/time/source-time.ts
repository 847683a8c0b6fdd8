/** One time of a partition of a user's topic: the primary one or a secondary one. `SourceInput` says what has been read. */
import { type InputReport } from '../../core/topology/time/input-report.ts'
import { type Progress } from '../../core/topology/time/progress-header.ts'
import { type TopicTime } from '../../core/topology/time/topic-time.ts'
import {
  type SourceObservation,
  SourceWatermark,
} from '../../core/topology/time/source-watermark.ts'
import { type WriterLimit, type WritersProgress } from '../../core/topology/time/writer-limit.ts'
import { type TaskSource } from '../tasks/task-inputs.ts'
import { type ProgressBoard } from './progress-board.ts'
import { type PartitionReader } from '../../../../client/core/partition-reader.ts'
import { type PartitionCheck } from './partition-check.ts'

const lookAheadCount = 8

interface SourcePartition {
  readonly source: TaskSource
  /** Only for an intermediate topic. */
  readonly writers: IntermediateProgress | undefined
  /** True if all of the partition's records have been processed. */
  readonly isDrained: () => boolean
}

interface Pending {
  readonly progress: WritersProgress
  readonly seenAtMs: number
  readonly checkNumber: number
  endOffset?: number
}

export class SourceTime implements Progress {
  readonly name: string
  readonly secondary: TopicTime | undefined
  readonly #partition: SourcePartition
  readonly #board: ProgressBoard
  readonly #watermark: SourceWatermark
  readonly #limit: WriterLimit | undefined
  readonly #toleratesOutliers: boolean

  constructor(partition: SourcePartition, board: ProgressBoard, secondary?: TopicTime) {
    const { topic, metadata } = partition.source
    this.name = (secondary ?? topic).name
    this.secondary = secondary
    this.#partition = partition
    this.#board = board
    // The times in the data may be out of order by any amount, whatever the producers' clocks.
    this.#toleratesOutliers =
      secondary === undefined &&
      board.plan.primaryTimeOf(topic.name)?.timeOf === undefined &&
      board.plan.toleratesOutliers(topic.name)
    const { watermarkMs = -1, readMs = -1 } =
      board.topicOf(topic.name).committedTimes.decode(metadata, secondary?.number) ?? {}
    this.#limit = board.plan.newWriterLimit(topic.name, watermarkMs)
    this.#watermark = new SourceWatermark(
      board.options.idlePartitionMs,
      this.#limit === undefined ? watermarkMs : readMs,
      board.plan.isOwnOutput(topic.name),
    )
  }

  get watermarkMs(): number {
    const { readMs } = this.#watermark
    return this.#limit === undefined ? readMs : this.#limit.apply(readMs)
  }

  get throughMs(): number {
    if (!this.#partition.isDrained()) return this.watermarkMs - 1
    const { writers } = this.#partition
    const writersMs = (writers && this.#limit?.throughMsOf(writers.reached)) ?? Infinity
    return Math.max(this.watermarkMs - 1, Math.min(this.#watermark.throughMs, writersMs))
  }

  get mayCatchUp(): boolean {
    return this.#watermark.mayCatchUp
  }

  /** Accounts for a record's event time, and returns its stamp. */
  stamp(timeMs: number): number {
    if (this.#watermark.mayBeFuture(timeMs)) this.#watermark.setWallClock(this.#board.wallMs())
    const { input } = this.#partition.source
    const isOutlier =
      this.#toleratesOutliers &&
      this.#watermark.isJump(timeMs) &&
      this.#watermark.isOutlier(timeMs, input.nextTimestampsMs(lookAheadCount))
    this.#watermark.read(isOutlier ? -1 : timeMs)
    return this.watermarkMs
  }

  /** Updates the idleness, and follows the other partitions. */
  observe(seen: SourceObservation): void {
    const { source, writers } = this.#partition
    this.#watermark.observe(seen)
    const { domain, related } = this.#board.summaryOf(this.name)
    this.#watermark.follow(domain, related, this.#board.followedWallMs())
    // The writers' progress applies only after the records that preceded it have their stamps.
    if (writers === undefined || seen.readOffset < writers.reachedOffset) return
    const { highestMs } = this.#board.writersOf(source.topic.name) ?? writers.reached
    this.#limit?.raise({ ...writers.reached, highestMs }, this.#watermark.agedMs)
  }

  report(): InputReport {
    const { readMs, agedMs, isIdle } = this.#watermark
    const { watermarkMs } = this
    return {
      watermarkMs,
      readMs,
      agedMs,
      isIdle,
      slowestWriter: -1,
      lacksProgress: false,
      isStalled: false,
    }
  }
}

/**
 * Relates the committed progress of an intermediate topic's writers to one of its partitions. A writer commits after its
 * records are acknowledged, so its progress applies from the end offset that a later fetch reports.
 */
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
