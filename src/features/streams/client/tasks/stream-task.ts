/**
 * An active task: a `Task` from `features/streams/core/topology`, connected to its input partitions, its stores and the record
 * collector. `TaskInputs` decides the order of its records.
 */
import { jsonStartOf } from '../../../../base/json-key.ts'
import { assert } from '../../../../base/assert.ts'
import { isError } from '../../../../base/builtin-types.ts'
import { consumerDefaults } from '../../../../config/client-defaults.ts'
import {
  compactionHoldEntry,
  freeBytesAfter,
  type InputOffset,
  withEntries,
} from '../../core/topology/offset-metadata.ts'
import { type DroppedRecord, type DropReason } from '../../core/topology/operator.ts'
import { DeferredRecordsError } from '../../core/topology/operators/record-sorter.ts'
import { type OutputRecord } from '../../core/topology/record.ts'
import { RowSerializationError, RowTooLargeError } from '../../core/topology/stores/rows.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { encodeLookupLogs } from '../../core/topology/stores/lookup-log.ts'
import { Task } from '../../core/topology/task.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type GroupPartition } from '../../../../client/group/group-partition.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type Tracer } from '../../../../ports/tracer.ts'
import { type TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { type ChangelogProgress } from '../state/changelog-progress.ts'
import { type ChangeLoggingRows, changeLoggingRows } from '../state/change-logging-rows.ts'
import { TaskCalls } from '../async/task-calls.ts'
import { lookupWaits } from './lookup-wait.ts'
import { StreamTimeInputs } from './stream-time-inputs.ts'
import { TaskDiscards } from './task-discards.ts'
import { type NextRecord, type TaskInputs, TaskSource } from './task-inputs.ts'
import { type ProgressWriter } from '../time/progress-writer.ts'
import { WatermarkInputs } from '../time/watermark-inputs.ts'
import { changelogEnds, type ChangelogEnds, type StoreRestorer } from '../state/store-restorer.ts'
import { type TaskContext, type TaskMetrics } from './task-context.ts'
import { type FailedRecord } from '../streams-options.ts'
import { keyCheckOf } from '../plan/joined-topics.ts'
import { type TaskReplay } from '../replay/task-replay.ts'
import { type PlannedTask } from '../plan/task-plan.ts'
import { checkLimits, type TopicLimits } from '../plan/topic-limits.ts'
import { type TaskState } from '../state/task-state.ts'
import { TransactionUndone } from '../producer/transactional-writer.ts'
import { encodeHoldingStores } from '../../core/topology/changes/buffer-changes.ts'
import { TaskClock } from '../../core/topology/time/task-clock.ts'

/**
 * A step ends after reading or writing this many records, so that they are still in the CPU cache when they are sent.
 */
const stepRecordCountMax = 256

export class StreamTask {
  readonly planned: PlannedTask
  readonly state: TaskState
  readonly task: Task
  /** Undefined if no operator is asynchronous. */
  readonly calls: TaskCalls<FailedRecord> | undefined
  readonly #context: TaskContext
  readonly #sources: readonly TaskSource[]
  readonly #inputs: TaskInputs
  /** The same as `#inputs`, if the task uses watermarks. */
  readonly #watermarks: WatermarkInputs | undefined
  readonly #drainingClock: TaskClock | undefined
  readonly #sinks = new Map<string, SinkTopic>()
  readonly #progress: ChangelogProgress
  readonly #expiring: ChangeLoggingRows[] = []
  readonly #flushesEachRecord: boolean
  #recordCount = 0
  /** `#recordCount` when the stores were last flushed, and when the last commit completed. */
  #flushedCount = 0
  #committedCount = 0
  #failedCount = 0
  readonly #discards: TaskDiscards
  /** The error with which a timer stopped the task. It passes through further handlers, but `onError` sees it once. */
  #timerFailure: { readonly cause: unknown } | undefined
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
    this.#discards = new TaskDiscards(planned, context)
    const { globals, time } = context
    const { part: subtopology, partition } = planned
    this.#latestMs = context.wallMs()
    const topics = time.plan?.tablesFirst(subtopology, planned.topics) ?? planned.topics
    this.#sources = topics.map((topic) => new TaskSource(topic, partition, context))
    const eventTimeOf = (
      { source, bytes }: NextRecord,
      own = time.plan?.primaryTimeOf(source.topic.name),
    ): number => this.task.eventTimeOf(source.topic.name, bytes, context.wallMs, own)
    const onError = this.#handleTimerFailure.bind(this)
    const hooks = { eventTimeOf, onError }
    const watermarks =
      time.board?.plan.isTimed(subtopology) === true
        ? new WatermarkInputs(planned, this.#sources, time.board, hooks)
        : undefined
    this.#watermarks = watermarks
    if (watermarks === undefined)
      this.#drainingClock = new TaskClock(
        context.plan.time,
        { nodes: subtopology.nodes, topics: [] },
        onError,
      )
    const waitHost = { ...context, onLagging: this.#reportLag.bind(this) }
    const waits = lookupWaits(subtopology, this.#sources, waitHost)
    this.#inputs = watermarks ?? new StreamTimeInputs(this.#sources, eventTimeOf, waits)
    this.calls = TaskCalls.of(subtopology.nodes, context.calls, watermarks?.clock)
    this.task = new Task(
      {
        subtopology,
        partition,
        emit: this.#emit.bind(this),
        rows: this.#rowsOf.bind(this),
        rowsMax: context.rowsMax,
        checksEachWrite: this.#flushesEachRecord,
        hasUnsortedKeys: context.plan.hasUnsortedKeys,
        continuesAfterError: context.continuesAfterError,
        onDropped: this.#reportDropped.bind(this),
        isCaching: false,
        globals,
        missesOf: (operator) => this.#discards.missesOf(operator),
        keyCheckOf: (operator) => keyCheckOf(context.plan, operator, () => this.#input()),
        timePlan: time.plan,
        histories: time.plan?.histories,
        clock: watermarks?.clock,
        drainingClock: this.#drainingClock,
        queues: this.calls?.queues,
        hasCapacity: () => watermarks === undefined || this.calls?.hasCapacity() !== false,
        onEventTime: watermarks?.onEventTime.bind(watermarks),
      },
      context.wallMs(),
    )
  }

  /** Finishes restoring the stores, then creates the task. */
  static async begin(
    restorer: StoreRestorer,
    progress: ChangelogProgress,
    context: TaskContext,
    signal: AbortSignal,
  ): Promise<StreamTask> {
    return new StreamTask(restorer.planned, context, await restorer.finish(signal), progress)
  }

  #rowsOf(store: StoreSpec): ChangeLoggingRows {
    const changelog = this.#progress.changelogOf(store)
    const rows = changeLoggingRows(this.state, store, changelog, this.#context.collector)
    if (store.hasBuckets === true) this.#expiring.push(rows)
    return rows
  }

  #reportDropped(operator: string, reason: DropReason, dropped: DroppedRecord): void {
    this.#discards.dropped(operator, reason, dropped, this.#input())
  }

  #input(): FailedRecord | undefined {
    return this.#current ?? this.calls?.queues.origin
  }

  get replay(): TaskReplay {
    return this.#discards.replay
  }

  #reportLag(topic: string): void {
    this.#discards.explain(`${topic}-source`, 'lagging-input')
  }

  #emit(record: OutputRecord): void {
    const { collector, plan, clock, time } = this.#context
    let sink = this.#sinks.get(record.topic)
    if (sink === undefined) {
      const topic = plan.fullNameOf(record.topic)
      const progress = this.#watermarks?.writerOf(record.topic)
      sink = {
        topic,
        limits: plan.limits.get(topic),
        progress,
        wasChosen: false,
        keySerde: undefined,
        jsonKeyStart: undefined,
      }
      this.#sinks.set(record.topic, sink)
    }
    if (record.isChosen === true && !sink.wasChosen) {
      sink.wasChosen = true
      for (const { operator, cause } of time.plan?.gapsOfChoice(record.topic) ?? [])
        this.#discards.explain(operator, cause)
    }
    if (record.serdes.key !== sink.keySerde) {
      sink.keySerde = record.serdes.key
      sink.jsonKeyStart = jsonStartOf(sink.keySerde)
    }
    const { key, value, timestampMs, partition } = record
    const headers = sink.progress?.stamp(record) ?? record.headers
    const output = { key, value, timestampMs, headers, partition }
    checkLimits(output, sink, this.#latestMs, clock)
    collector.add(sink.topic, output, key && sink.jsonKeyStart)
  }

  /** Writes tombstones for the rows that had expired at the last commit. */
  async deleteExpiredRows(): Promise<void> {
    for (const rows of this.#expiring) await rows.deleteExpired()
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
    for (const rows of this.#expiring) rows.markCommitted()
    await this.state.save(ends)
    this.task.buffers?.purge()
    this.replay.markCommitted()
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
    for (const source of this.#sources)
      source.start(offsets.find(({ topicId }) => topicId === source.topic.id))
    this.#discards.start(this.#sources.map(({ metadata }) => metadata))
    for (const log of this.task.lookupLogs())
      for (const { metadata } of this.#sources) log.resume(metadata)
    this.#inputs.start()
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
    const { waitingCount = 0, watermarkMs = -1 } = this.#watermarks ?? {}
    const heldCount = this.awaitedCount + (this.task.buffers?.recordCount ?? 0)
    return {
      task: this.planned.id,
      state: 'running',
      recordCount: this.#recordCount,
      droppedCount: this.task.droppedCount,
      failedCount: this.#failedCount,
      lag: lags.reduce((sum, lag) => sum + Math.max(0, lag), waitingCount + heldCount),
      ...(watermarkMs >= 0 && { watermarkMs }),
    }
  }

  /** Stops fetching and closes the stores. */
  async close(): Promise<void> {
    for (const { input } of this.#sources) this.#context.reading.fetcher.remove(input.reader)
    this.#watermarks?.close()
    this.calls?.close()
    await this.state.close()
  }

  /** True if the leaders have records that the task can fetch. */
  isBehind(): boolean {
    return this.#sources.some(({ input: { reader } }) => reader.isBehind && !reader.isBlocked)
  }

  /** True if `process` can make progress. */
  isReady(): boolean {
    if (this.calls?.queues.isReady === true) return true
    if (this.calls?.hasCapacity() === false) return false
    if (this.#watermarks?.clock.hasDueEntries === true || this.replay.isReady) return true
    return this.#inputs.hasNext() || this.#sources.some(({ input }) => input.needsRefill())
  }

  /**
   * Processes one step of records, or fewer if the event loop needs a turn, then runs the due wall-clock punctuations.
   */
  async process(turns: TimeSlicer): Promise<void> {
    for (const { input } of this.#sources) if (input.needsRefill()) await input.refill()
    const nowMs = this.#context.wallMs()
    this.#latestMs = Math.max(this.#latestMs, nowMs)
    const tracer = this.#context.diagnostics?.tracer()
    this.#inputs.update(this.#context.clock.nowMs(), this.task.buffers)
    this.#drainingClock?.advance()
    let next: NextRecord | undefined
    for (let count = 0; count < stepRecordCountMax; count++) {
      next = this.calls?.hasCapacity() === false ? undefined : this.#inputs.next()
      if (next === undefined) break
      this.#current = next.record
      if (this.calls !== undefined) this.calls.queues.origin = next.record
      if (tracer === undefined) this.#process(next, nowMs)
      else this.#processTraced(tracer, next, nowMs)
      this.#inputs.take(next)
      this.#recordCount++
      if (this.#context.collector.pendingCount >= stepRecordCountMax || turns.isPauseDueAfterStep())
        break
    }
    this.#current = undefined
    this.processResults(turns)
    if (this.replay.isReady && this.calls?.hasCapacity() !== false && this.#canWrite())
      this.replay.run(this.task, (error) => {
        this.#handleFailure(error, undefined)
      })
    const isBlocked = next === undefined && !this.isReady() && !this.#fetchesAhead()
    for (const source of this.#sources) source.setBlocked(isBlocked)
    this.punctuate()
  }

  /**
   * True if the task keeps fetching while it waits, so that later records age at the same time. All tasks together stay
   * below `fetchBytesMax`, at which the fetcher would stop reading the backlogs of other partitions.
   */
  #fetchesAhead(): boolean {
    if (this.#inputs.isAging !== true) return false
    const bytes = this.#sources.reduce((sum, { input }) => sum + input.reader.bufferedBytes, 0)
    return bytes < consumerDefaults.fetchBytesMax / 2 / this.#context.plan.tasks.length
  }

  /** Passes one step of the results of asynchronous operators on to the operators after them. */
  processResults(turns: TimeSlicer): void {
    const queues = this.calls?.queues
    if (queues === undefined) return
    queues.advance()
    for (let count = 0; count < stepRecordCountMax && queues.isReady; count++) {
      try {
        queues.runNext()
        if (this.#flushesEachRecord) this.#flushRecord()
      } catch (error) {
        this.#handleFailure(error, queues.origin)
      }
      queues.advance()
      if (turns.isPauseDue()) break
    }
    queues.origin = undefined
  }

  /** The number of records that wait for a call. */
  get awaitedCount(): number {
    return this.calls?.queues.size ?? 0
  }

  /** Writes the task's event-time progress to its repartition topics, unless it would pass records that await a call. */
  markProgress(): void {
    if (this.#canWrite() && this.awaitedCount === 0)
      this.#watermarks?.mark(this.#context.collector, this.#context.clock.nowMs())
  }

  /** The group fences a transaction by its offsets, and there are none until an input position is known. */
  #canWrite(): boolean {
    return (
      !this.#context.isTransactional ||
      this.#sources.some(({ input }) => input.reader.position !== undefined)
    )
  }

  #process({ source, record, bytes }: NextRecord, nowMs: number): void {
    try {
      source.checkPartition(bytes)
      this.task.process(source.topic.name, bytes, nowMs)
      if (this.#flushesEachRecord) this.#flushRecord()
    } catch (error) {
      this.#handleFailure(error, record)
    }
  }

  /** The operators see the span's context in the record's headers, and pass it on to their output with the other headers. */
  #processTraced(
    tracer: Tracer,
    { source, record, bytes: input }: NextRecord,
    nowMs: number,
  ): void {
    const { topic, partition, offset: at } = record
    const place = { topic, partition, offset: at, group: this.#context.applicationId }
    const span = tracer.start({ name: 'process', ...place, headers: input.headers })
    const added = span.headers()
    const kept = input.headers.filter(({ name }) => added.every((header) => header.name !== name))
    try {
      span.run(() => {
        source.checkPartition(input)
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
    if (!this.task.isPunctuationDue(nowMs) || !this.#canWrite()) return
    try {
      this.task.punctuate(nowMs)
      if (this.#flushesEachRecord) this.#flushRecord()
    } catch (error) {
      this.#handleFailure(error, undefined)
    }
  }

  /** Flushes the stores. Throws `TransactionUndone` if a row cannot be written. */
  commit(): void {
    assert(this.awaitedCount === 0, 'a task commits while its calls are in progress')
    try {
      if (this.#flushesEachRecord) this.#flushRecord() // a timer may have changed rows
      else this.task.commit()
    } catch (error) {
      this.#handleFailure(error, undefined)
    }
    this.#flushedCount = this.#recordCount
    this.markProgress()
    this.#progress.commit()
    const shared = [
      ...encodeHoldingStores(this.task.buffers?.holdingStores() ?? []),
      ...encodeLookupLogs(this.task.lookupLogs()),
      ...this.replay.commit(),
    ]
    const commits = this.#sources.flatMap((source) => {
      const { offset, entries } = this.#inputs.positionOf(source)
      const stores = this.#progress.metadataFor(source.topic)
      const isHeld = this.#context.plan.time.fullyReadTopics.has(source.topic.name)
      const hold = isHeld ? [compactionHoldEntry] : []
      return offset === undefined
        ? []
        : { source, offset, entries: [...new Set([...entries, ...shared, ...hold])], stores }
    })
    const counts = this.#discards.counts.entries(
      commits.map(({ stores, entries }) => freeBytesAfter(withEntries(stores, entries))),
    )
    for (const [at, { source, offset, entries, stores }] of commits.entries())
      source.prepareCommit({ offset, entries: [...entries, ...(counts[at] ?? [])] }, stores)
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
    if (this.#timerFailure !== undefined) throw this.#timerFailure.cause
    // A disk fault would affect the next record too, so it is never a reason to skip a record.
    const fault = causesOf(error).find((cause) => cause instanceof StorageFault)
    if (fault !== undefined) throw fault
    if (!isRowError(error) || this.#flushesEachRecord) {
      this.#context.onFailure(error, record)
      this.#failedCount += 1
      this.#discards.failed(error, record)
      return
    }
    // Several records may have changed the row. Reprocess them with a flush after each one to find the culprit.
    this.#context.flushEachRecord.add(this.planned.id)
    const cause = new SluiceError('INVALID_RECORD', String(error), { cause: error })
    throw new TransactionUndone('a row cannot be written', { cause })
  }

  #handleTimerFailure(error: unknown): void {
    try {
      this.#handleFailure(error, undefined)
    } catch (cause) {
      this.#timerFailure = { cause }
      throw cause
    }
  }
}

/** True if the error was caused by a store row that could not be written, or not be rewound. */
function isRowError(error: unknown): boolean {
  const types = [RowTooLargeError, RowSerializationError, DeferredRecordsError]
  return causesOf(error).some((cause) => types.some((type) => cause instanceof type))
}

/** Returns an error and its chain of causes, since it may have been wrapped on its way through the operators. */
function causesOf(error: unknown): readonly unknown[] {
  return isError(error) ? [error, ...causesOf(error.cause)] : []
}

/** An output topic. It is cached so that the full name is not rebuilt for every record. */
interface SinkTopic {
  readonly topic: string
  readonly limits: TopicLimits | undefined
  readonly progress: Pick<ProgressWriter, 'stamp'> | undefined
  wasChosen: boolean
  /** Of the last record. Several sinks may write to the topic. */
  keySerde: object | undefined
  jsonKeyStart: number | undefined
}
