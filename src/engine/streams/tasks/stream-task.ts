/**
 * An active task: a `Task` from `core/topology`, connected to its input partitions, its stores and the record
 * collector. Among the next records of its partitions, the oldest is processed first. If a partition has no buffered
 * record but is known to have more, the task waits for it (KIP-695).
 */
import { assert } from '../../../base/assert.ts'
import { isError } from '../../../base/builtin-types.ts'
import { offset, partitionIndex } from '../../../base/id.ts'
import { PartitionReader } from '../../../core/client/partition-reader.ts'
import { changelogStages } from '../../../core/topology/changelog-order.ts'
import { type InputOffset } from '../../../core/topology/offset-metadata.ts'
import { RowSerializationError, RowTooLargeError } from '../../../core/topology/stores/rows.ts'
import { type StoreSpec } from '../../../core/topology/stores/store.ts'
import { Task } from '../../../core/topology/task.ts'
import { changelogTopic } from '../../../core/ownership/names.ts'
import { SluiceError } from '../../client/errors.ts'
import { GroupPartition } from '../../client/group/group-partition.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Tracer } from '../../ports/tracer.ts'
import { type TimeSlicer } from '../../runtime/time-slicer.ts'
import { type CheckedChangelog } from '../state/changelog-checks.ts'
import { ChangelogProgress } from '../state/changelog-progress.ts'
import { DroppedRecordLog } from './dropped-record-log.ts'
import {
  type Changelog,
  changelogHeaders,
  changeLoggingRows,
} from '../state/change-logging-rows.ts'
import { bytesRecordOf, PartitionInput } from './partition-input.ts'
import { changelogEnds, type ChangelogEnds, type StoreRestorer } from '../state/store-restorer.ts'
import { type TaskContext, type TaskMetrics } from './task-context.ts'
import { type FailedRecord } from '../streams-options.ts'
import { type PlannedTask, type TaskTopic } from '../plan/task-plan.ts'
import { checkLimits, type TopicLimits } from '../plan/topic-limits.ts'
import { type TaskState } from '../state/task-state.ts'
import { TransactionUndone } from '../producer/transactional-writer.ts'

const earliest = { type: 'earliest' } as const
/**
 * A step ends after reading or writing this many records, so that they are still in the CPU cache when they are sent.
 */
const stepRecordCountMax = 256

interface Source {
  readonly topic: TaskTopic
  readonly input: PartitionInput
  readonly partition: GroupPartition
  next?: { readonly record: FailedRecord; readonly timeMs: number }
}

export class StreamTask {
  readonly planned: PlannedTask
  readonly state: TaskState
  readonly task: Task
  readonly #context: TaskContext
  readonly #sources: readonly Source[]
  readonly #progress: ChangelogProgress
  readonly #flushesEachRecord: boolean
  #recordCount = 0
  /** `#recordCount` when the stores were last flushed, and when the last commit completed. */
  #flushedCount = 0
  #committedCount = 0
  #failedCount = 0
  readonly #droppedRecords: DroppedRecordLog
  /** The record being processed. */
  #current: FailedRecord | undefined
  /**
   * The highest wall-clock time seen at the start of a step, used to check topics' timestamp limits. A clock that steps
   * backward must not make valid records look like future ones.
   */
  #latestMs: number

  private constructor(
    planned: PlannedTask,
    context: TaskContext,
    state: TaskState,
    progress: ChangelogProgress,
  ) {
    this.#progress = progress
    this.planned = planned
    this.state = state
    this.#context = context
    this.#flushesEachRecord = context.flushEachRecord.has(planned.id)
    this.#droppedRecords = new DroppedRecordLog(context.telemetry, context.clock)
    const { collector, plan, globals } = context
    const { part: subtopology, partition } = planned
    this.#latestMs = context.wallMs()
    const sinks = new Map<string, SinkTopic>()
    this.task = new Task(
      {
        subtopology,
        partition,
        emit: (record) => {
          let sink = sinks.get(record.topic)
          if (sink === undefined) {
            const fullName = plan.fullNameOf(record.topic)
            sink = { topic: fullName, limits: plan.limits.get(fullName) }
            sinks.set(record.topic, sink)
          }
          const { topic } = sink
          checkLimits(record, sink, this.#latestMs, context.clock)
          const { key, value, timestampMs, headers, partition: explicitPartition } = record
          collector.add({ topic, key, value, timestampMs, headers, partition: explicitPartition })
        },
        rows: (store) => changeLoggingRows(state.rows(store), this.#changelogOf(store), collector),
        rowsMax: context.rowsMax,
        continuesAfterError: context.continuesAfterError,
        onDropped: (operator, reason) => {
          this.#droppedRecords.dropped(operator, reason, this.#current)
        },
        isCaching: false,
        globals,
      },
      context.wallMs(),
    )
    this.#sources = planned.topics.map((topic) => {
      const reader = new PartitionReader(topic.fullName, partitionIndex(partition))
      // Inputs are merged by timestamp, and only a leader knows that an input has no older record to wait for.
      if (planned.topics.length > 1) reader.replica.pinToLeader()
      return {
        topic,
        input: new PartitionInput(context.reading, reader, plan.schemas?.ofSource(topic.fullName)),
        partition: new GroupPartition(reader, topic.id, {
          commit: async () => Promise.resolve(false), // the task commits all of its partitions together
          marked: () => undefined,
          metadata: () => progress.metadataFor(topic),
        }),
      }
    })
  }

  /** Finishes restoring the stores, then creates the task. */
  static async begin(
    restorer: StoreRestorer,
    changelogs: ReadonlyMap<StoreSpec, CheckedChangelog>,
    context: TaskContext,
    signal: AbortSignal,
  ): Promise<StreamTask> {
    const progress = new ChangelogProgress(restorer.planned, changelogs, context)
    return new StreamTask(restorer.planned, context, await restorer.finish(signal), progress)
  }

  #changelogOf(store: StoreSpec): Changelog {
    const topic = changelogTopic(this.#context.applicationId, store)
    return {
      topic,
      partition: this.planned.partition,
      recordBytesMax: this.#context.plan.limits.get(topic)?.recordBytesMax,
      headers: changelogHeaders(store),
      stage: changelogStages(this.planned.part).get(store) ?? 0,
      onRow: this.#progress.counterOf(store),
    }
  }

  /** Fetches the end offsets of the task's changelogs, to pass to `save` after the commit. */
  async changelogEnds(signal: AbortSignal): Promise<ChangelogEnds> {
    return changelogEnds(this.planned, this.#context, signal)
  }

  /**
   * Marks the stores' writes as committed, now that the changelogs have them. With `ends`, it also writes a checkpoint,
   * from which the next start resumes restoration.
   */
  async save(ends: ChangelogEnds | undefined): Promise<void> {
    assert(this.#flushedCount === this.#recordCount, 'offsets are committed ahead of their stores')
    this.#committedCount = this.#recordCount
    await this.state.save(ends)
  }

  /** Whether a completed commit covers every processed record. */
  isCommitted(): boolean {
    return this.#committedCount === this.#recordCount
  }

  /** Returns the task's input partitions, for offset commits. */
  partitions(): readonly GroupPartition[] {
    return this.#sources.map(({ partition }) => partition)
  }

  /** Starts fetching from the committed offsets, or from the earliest offset where there is none. */
  start(offsets: readonly InputOffset[]): void {
    for (const { topic, input, partition } of this.#sources) {
      const committed = offsets.find(({ topicId }) => topicId === topic.id)
      const start = committed && offset(committed.offset)
      partition.phase = 'reading'
      // An offset with outdated metadata is committed again, even if no record arrives.
      partition.committed = committed?.metadata === partition.commitMetadata() ? start : undefined
      const startAt = start === undefined ? earliest : ({ type: 'offset', offset: start } as const)
      this.#context.reading.fetcher.add(input.reader, startAt)
    }
  }

  /** Returns the committed offsets in repartition topics. Records below `before` can be deleted. */
  purgeableOffsets(): readonly {
    readonly topic: string
    readonly partition: number
    readonly before: number
  }[] {
    return this.#sources.flatMap(({ topic: { name, fullName }, partition: { committed = 0 } }) => {
      if (name === fullName || committed === 0) return []
      return [{ topic: fullName, partition: this.planned.partition, before: committed }]
    })
  }

  metrics(): TaskMetrics {
    const lags = this.#sources.map(({ input: { reader } }) => {
      return (reader.highWatermark ?? 0) - (reader.position ?? 0)
    })
    return {
      task: this.planned.id,
      state: 'running',
      recordCount: this.#recordCount,
      droppedCount: this.task.droppedCount,
      failedCount: this.#failedCount,
      lag: lags.reduce((sum, lag) => sum + Math.max(0, lag), 0),
    }
  }

  /** Stops fetching and closes the stores. */
  async close(): Promise<void> {
    for (const { input } of this.#sources) this.#context.reading.fetcher.remove(input.reader)
    await this.state.close()
  }

  /** True if `process` can make progress. */
  isReady(): boolean {
    const inputs = this.#sources.map(({ input }) => input)
    if (inputs.some((input) => input.needsRefill())) return true
    return (
      inputs.some((input) => input.peek() !== undefined) &&
      inputs.every((input) => input.peek() !== undefined || input.isAtEnd())
    )
  }

  /**
   * Processes one step of records, or fewer if the event loop needs a turn, then runs the due wall-clock punctuations.
   */
  async process(turns: TimeSlicer): Promise<void> {
    for (const { input } of this.#sources) if (input.needsRefill()) await input.refill()
    const nowMs = this.#context.wallMs()
    this.#latestMs = Math.max(this.#latestMs, nowMs)
    const tracer = this.#context.diagnostics?.tracer()
    for (let count = 0; count < stepRecordCountMax; count++) {
      const source = this.#nextSource()
      const record = source?.input.peek()
      if (source === undefined || record === undefined) break
      this.#current = record
      if (tracer === undefined) this.#process(source, record, nowMs)
      else this.#processTraced(tracer, source, record, nowMs)
      source.input.take()
      this.#recordCount++
      if (this.#context.collector.pendingCount >= stepRecordCountMax || turns.isPauseDue()) break
    }
    this.#current = undefined
    this.punctuate()
  }

  #process(source: Source, record: FailedRecord, nowMs: number): void {
    try {
      this.task.process(source.topic.name, bytesRecordOf(record), nowMs)
      if (this.#flushesEachRecord) this.#flushRecord()
    } catch (error) {
      this.#handleFailure(error, record)
    }
  }

  /** The operators see the span's context in the record's headers, and pass it on to their output with the other headers. */
  #processTraced(tracer: Tracer, source: Source, record: FailedRecord, nowMs: number): void {
    const input = bytesRecordOf(record)
    const { topic, partition, offset: at } = record
    const place = { topic, partition, offset: at, group: this.#context.applicationId }
    const span = tracer.start({ name: 'process', ...place, headers: input.headers })
    const added = span.headers()
    const kept = input.headers.filter(({ name }) => added.every((header) => header.name !== name))
    try {
      span.run(() => {
        this.task.process(source.topic.name, { ...input, headers: [...kept, ...added] }, nowMs)
        if (this.#flushesEachRecord) this.#flushRecord()
      })
    } catch (error) {
      try {
        span.run(() => {
          this.#handleFailure(error, record)
        })
      } finally {
        span.fail(error)
      }
      return
    }
    span.end()
  }

  /** Runs the wall-clock punctuations that are due. */
  punctuate(): void {
    const nowMs = this.#context.wallMs()
    if (!this.task.isPunctuationDue(nowMs)) return
    // The group fences a transaction by its offsets, and there are none until an input position is known.
    const hasPosition = this.#sources.some(({ input }) => input.reader.position !== undefined)
    if (this.#context.isTransactional && !hasPosition) return
    try {
      this.task.punctuate(nowMs)
      if (this.#flushesEachRecord) this.#flushRecord()
    } catch (error) {
      this.#handleFailure(error, undefined)
    }
  }

  /** Flushes the stores. Throws `TransactionUndone` if a row cannot be written. */
  commit(): void {
    try {
      this.task.commit()
    } catch (error) {
      this.#handleFailure(error, undefined)
    }
    this.#flushedCount = this.#recordCount
    // New rows change the metadata, so even offsets that have not moved are committed.
    if (this.#progress.commit())
      for (const { partition } of this.#sources) partition.committed = undefined
  }

  /** Flushes the rows that one record changed. If some fail, it writes all others and then throws the first error. */
  #flushRecord(): void {
    const failures: unknown[] = []
    for (let isDone = false; !isDone;) {
      try {
        this.task.commit()
        isDone = true
      } catch (error) {
        if (!isRowError(error)) throw error
        failures.push(error)
      }
    }
    if (failures.length > 0) throw failures[0]
  }

  #handleFailure(error: unknown, record: FailedRecord | undefined): void {
    // A disk fault would affect the next record too, so it is never a reason to skip a record.
    const fault = causesOf(error).find((cause) => cause instanceof StorageFault)
    if (fault !== undefined) throw fault
    if (!isRowError(error) || this.#flushesEachRecord) {
      this.#context.onFailure(error, record)
      this.#failedCount += 1
      this.#droppedRecords.failed(error, record)
      return
    }
    // Several records may have changed the row. Reprocess them with a flush after each one to find the culprit.
    this.#context.flushEachRecord.add(this.planned.id)
    const cause = new SluiceError('INVALID_RECORD', String(error), { cause: error })
    throw new TransactionUndone('a row cannot be written', { cause })
  }

  /** Returns the event time of a partition's next record. The result is cached, so the extractor runs once here. */
  #timeOf(source: Source, record: FailedRecord): number {
    if (source.next?.record !== record) {
      const timeMs = this.task.timeOf(
        source.topic.name,
        bytesRecordOf(record),
        this.#context.wallMs(),
      )
      source.next = { record, timeMs }
    }
    return source.next.timeMs
  }

  /**
   * Returns the partition with the oldest next record, or undefined while an empty one may still deliver an older
   * record.
   */
  #nextSource(): Source | undefined {
    if (this.#sources.length === 1) return this.#sources[0]
    let oldest: Source | undefined
    let oldestMs = Infinity
    for (const source of this.#sources) {
      const record = source.input.peek()
      if (record === undefined && !source.input.isAtEnd()) return undefined
      const timeMs = record === undefined ? Infinity : this.#timeOf(source, record)
      if (timeMs >= oldestMs) continue
      oldest = source
      oldestMs = timeMs
    }
    return oldest
  }
}

/** True if the error was caused by a store row that could not be written. */
function isRowError(error: unknown): boolean {
  return causesOf(error).some(
    (cause) => cause instanceof RowTooLargeError || cause instanceof RowSerializationError,
  )
}

/** Returns an error and its chain of causes, since it may have been wrapped on its way through the operators. */
function causesOf(error: unknown): readonly unknown[] {
  return isError(error) ? [error, ...causesOf(error.cause)] : []
}

/** An output topic. It is cached so that the full name is not rebuilt for every record. */
interface SinkTopic {
  readonly topic: string
  readonly limits: TopicLimits | undefined
}
