/** One time of a partition of a user's topic: the primary one or a secondary one. `SourceInput` says what has been read. */
import { type InputReport } from '../../core/topology/time/input-report.ts'
import { type Progress } from '../../core/topology/time/progress-header.ts'
import { type TopicTime } from '../../core/topology/time/topic-time.ts'
import {
  type SourceObservation,
  SourceWatermark,
} from '../../core/topology/time/source-watermark.ts'
import { type WriterLimit } from '../../core/topology/time/writer-limit.ts'
import { type TaskSource } from '../tasks/task-inputs.ts'
import { type IntermediateProgress } from './intermediate-progress.ts'
import { type ProgressBoard } from './progress-board.ts'

const lookAheadCount = 8

interface SourcePartition {
  readonly source: TaskSource
  /** Only for an intermediate topic. */
  readonly writers: IntermediateProgress | undefined
  /** True if all of the partition's records have been processed. */
  readonly isDrained: () => boolean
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
