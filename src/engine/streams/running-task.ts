/**
 * A task that runs: its machine, the partitions that it reads, and its stores. Of the next records of all its
 * partitions, the oldest is processed first; if a partition is known to have more, the task waits for it
 * (KIP-695).
 */
import { offset, partitionIndex } from '../../base/id.ts'
import { PartitionReader } from '../../core/client/partition-reader.ts'
import { changelogStages } from '../../core/topology/changelog-order.ts'
import { type InputOffset } from '../../core/topology/offset-metadata.ts'
import { RowRefusedError, RowTooLargeError } from '../../core/topology/stores/rows.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { Task } from '../../core/topology/task.ts'
import { changelogTopic } from '../../core/topology/topology.ts'
import { SluiceError } from '../client/errors.ts'
import { GroupPartition } from '../client/group/group-partition.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Turns } from '../runtime/turns.ts'
import { type CheckedChangelog } from './changelog-checks.ts'
import { ChangelogProgress } from './changelog-progress.ts'
import { LeftOut } from './left-out.ts'
import { type Changelog, changelogHeaders, loggedRows } from './logged-rows.ts'
import { bytesRecordOf, PartitionInput } from './partition-input.ts'
import { changelogEnds, type ChangelogEnds, type StoreCopy } from './store-copy.ts'
import { type TaskHost, type TaskMetrics } from './task-host.ts'
import { type FailedRecord } from './streams-options.ts'
import { type PlannedTask, type TaskTopic } from './planned-tasks.ts'
import { checkFits, type TopicLimits } from './topic-limits.ts'
import { type TaskState } from './task-state.ts'
import { TransactionUndone } from './transactional-writer.ts'

const earliest = { type: 'earliest' } as const
/** A step ends when it has read or written so many records: the producer then finds them in the processor's cache. */
const stepRecordCountMax = 256

interface Source {
  readonly topic: TaskTopic
  readonly input: PartitionInput
  readonly partition: GroupPartition
  next?: { readonly record: FailedRecord; readonly timeMs: number }
}

export class RunningTask {
  readonly planned: PlannedTask
  readonly state: TaskState
  readonly task: Task
  readonly #host: TaskHost
  readonly #sources: readonly Source[]
  readonly #progress: ChangelogProgress
  readonly #isCareful: boolean
  #recordCount = 0
  #failedCount = 0
  readonly #leftOut: LeftOut
  /** The record that is being processed. */
  #current: FailedRecord | undefined
  /**
   * The latest time of day at which it began to work, for the limits of topics: a clock that is set back must not
   * have records refused that are not ahead.
   */
  #latestMs: number

  private constructor(
    planned: PlannedTask,
    host: TaskHost,
    state: TaskState,
    progress: ChangelogProgress,
  ) {
    this.#progress = progress
    this.planned = planned
    this.state = state
    this.#host = host
    this.#isCareful = host.careful.has(planned.id)
    this.#leftOut = new LeftOut(host.telemetry)
    const { outputs, plan, globals } = host
    const { part, partition } = planned
    this.#latestMs = host.wallMs()
    const sinks = new Map<string, SinkTopic>()
    this.task = new Task(
      {
        part,
        partition,
        emit: (record) => {
          let sink = sinks.get(record.topic)
          if (sink === undefined) {
            const fullName = plan.fullNameOf(record.topic)
            sink = { topic: fullName, limits: plan.limits.get(fullName) }
            sinks.set(record.topic, sink)
          }
          const { topic, limits } = sink
          checkFits(record, topic, limits, this.#latestMs)
          const { key, value, timestampMs, headers, partition: given } = record
          outputs.add({ topic, key, value, timestampMs, headers, partition: given })
        },
        rows: (store) => loggedRows(state.rows(store), this.#changelogOf(store), outputs),
        rowsMax: host.rowsMax,
        isForgiving: host.isForgiving,
        dropped: (operator, reason) => {
          this.#leftOut.saw(operator, reason, this.#current)
        },
        isCaching: false,
        globals,
      },
      host.wallMs(),
    )
    this.#sources = planned.topics.map((topic) => {
      const reader = new PartitionReader(topic.fullName, partitionIndex(partition))
      return {
        topic,
        input: new PartitionInput(host.reading, reader, plan.schemas?.ofSource(topic.fullName)),
        partition: new GroupPartition(reader, topic.id, {
          commit: async () => Promise.resolve(false), // the whole task is committed at once
          marked: () => undefined,
          metadata: () => progress.metadataFor(topic),
        }),
      }
    })
  }

  /** Goes on with a copy of the stores, once that has everything. */
  static async begin(
    copy: StoreCopy,
    changelogs: ReadonlyMap<StoreSpec, CheckedChangelog>,
    host: TaskHost,
    signal: AbortSignal,
  ): Promise<RunningTask> {
    const progress = new ChangelogProgress(copy.planned, changelogs, host)
    return new RunningTask(copy.planned, host, await copy.finish(signal), progress)
  }

  #changelogOf(store: StoreSpec): Changelog {
    const topic = changelogTopic(this.#host.applicationId, store)
    return {
      topic,
      partition: this.planned.partition,
      recordBytesMax: this.#host.plan.limits.get(topic)?.recordBytesMax,
      headers: changelogHeaders(store),
      stage: changelogStages(this.planned.part).get(store) ?? 0,
      onRow: this.#progress.counterOf(store),
    }
  }

  /** Where its changelogs end now: `save` may be told once the commit is done. */
  async ends(signal: AbortSignal): Promise<ChangelogEnds> {
    return changelogEnds(this.planned, this.#host, signal)
  }

  /**
   * Keeps what the stores wrote, which the changelogs have by now. With `ends` the next start need not read
   * them again up to there.
   */
  async save(ends: ChangelogEnds | undefined): Promise<void> {
    await this.state.save(ends)
  }

  /** The partitions that the task reads, for the group's commits. */
  partitions(): readonly GroupPartition[] {
    return this.#sources.map(({ partition }) => partition)
  }

  /** Begins to read where the application stopped, or at the beginning. */
  start(offsets: readonly InputOffset[]): void {
    for (const { topic, input, partition } of this.#sources) {
      const committed = offsets.find(({ topicId }) => topicId === topic.id)
      const start = committed && offset(committed.offset)
      partition.phase = 'reading'
      // An offset with outdated metadata is committed again, even if no record arrives.
      partition.committed = committed?.metadata === partition.commitMetadata() ? start : undefined
      const question = start === undefined ? earliest : ({ type: 'offset', offset: start } as const)
      this.#host.reading.fetcher.add(input.reader, question)
    }
  }

  /** The records of the application's own topics that are read and committed: those below `before`. */
  finished(): readonly {
    readonly topic: string
    readonly partition: number
    readonly before: number
  }[] {
    return this.#sources.flatMap(({ topic: { name, fullName }, partition: { committed = 0 } }) => {
      if (name === fullName || committed === 0) return []
      return [{ topic: fullName, partition: this.planned.partition, before: committed }]
    })
  }

  /** How it is doing. */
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

  /** Reads no more, and closes the stores. */
  async close(): Promise<void> {
    for (const { input } of this.#sources) this.#host.reading.fetcher.remove(input.reader)
    await this.state.close()
  }

  /** True when `work` has something to do. */
  isReady(): boolean {
    const inputs = this.#sources.map(({ input }) => input)
    if (inputs.some((input) => input.isWaiting())) return true
    return (
      inputs.some((input) => input.peek() !== undefined) &&
      inputs.every((input) => input.peek() !== undefined || input.isAtEnd())
    )
  }

  /** Processes one step of records, fewer when the event loop is due, and makes the calls that are due by the wall clock. */
  async work(turns: Turns): Promise<void> {
    for (const { input } of this.#sources) if (input.isWaiting()) await input.refill()
    const nowMs = this.#host.wallMs()
    this.#latestMs = Math.max(this.#latestMs, nowMs)
    for (let count = 0; count < stepRecordCountMax; count++) {
      const source = this.#oldest()
      const record = source?.input.peek()
      if (source === undefined || record === undefined) break
      this.#current = record
      try {
        this.task.process(source.topic.name, bytesRecordOf(record), nowMs)
        if (this.#isCareful) this.#commitEach()
      } catch (error) {
        this.#failed(error, record)
      }
      source.input.take()
      this.#recordCount++
      if (this.#host.outputs.waitingCount >= stepRecordCountMax || turns.isPauseDue()) break
    }
    this.#current = undefined
    this.punctuate()
  }

  /** Makes the calls that are due by the wall clock. */
  punctuate(): void {
    const nowMs = this.#host.wallMs()
    if (!this.task.isPunctuationDue(nowMs)) return
    // The group fences a transaction by its offsets, and there are none until an input position is known.
    const hasPosition = this.#sources.some(({ input }) => input.reader.position !== undefined)
    if (this.#host.isTransactional && !hasPosition) return
    try {
      this.task.punctuate(nowMs)
      if (this.#isCareful) this.#commitEach()
    } catch (error) {
      this.#failed(error, undefined)
    }
  }

  /** Writes the changed rows of its stores. Throws `TransactionUndone` when one cannot be written. */
  commit(): void {
    try {
      this.task.commit()
    } catch (error) {
      this.#failed(error, undefined)
    }
    // New rows change the metadata, so even offsets that have not moved are committed.
    if (this.#progress.commit())
      for (const { partition } of this.#sources) partition.committed = undefined
  }

  /** Writes the rows that one record has changed. Throws the first error after it has written all others. */
  #commitEach(): void {
    const failures: unknown[] = []
    for (let isDone = false; !isDone;) {
      try {
        this.task.commit()
        isDone = true
      } catch (error) {
        if (!isOfRow(error)) throw error
        failures.push(error)
      }
    }
    if (failures.length > 0) throw failures[0]
  }

  #failed(error: unknown, record: FailedRecord | undefined): void {
    // The next record would meet a failing disk too: no record is skipped for it.
    const fault = causesOf(error).find((cause) => cause instanceof StorageFault)
    if (fault !== undefined) throw fault
    if (!isOfRow(error) || this.#isCareful) {
      this.#host.failed(error, record)
      this.#failedCount += 1
      this.#leftOut.failed(error, record)
      return
    }
    // Several records may have changed the row. They are processed again, and the one that spoils it is found.
    this.#host.careful.add(this.planned.id)
    const cause = new SluiceError('INVALID_RECORD', String(error), { cause: error })
    throw new TransactionUndone('a row cannot be written', { cause })
  }

  /** The time of the event in the next record of a partition, which is asked for once. */
  #timeOf(source: Source, record: FailedRecord): number {
    if (source.next?.record !== record) {
      const timeMs = this.task.timeOf(source.topic.name, bytesRecordOf(record), this.#host.wallMs())
      source.next = { record, timeMs }
    }
    return source.next.timeMs
  }

  /** The partition whose record is next; undefined while a partition without a record may still get an older one. */
  #oldest(): Source | undefined {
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

/** True when a row of a store is to blame. */
function isOfRow(error: unknown): boolean {
  return causesOf(error).some(
    (cause) => cause instanceof RowTooLargeError || cause instanceof RowRefusedError,
  )
}

/** An error and its causes: it may have passed several operators. */
function causesOf(error: unknown): readonly unknown[] {
  return error instanceof Error ? [error, ...causesOf(error.cause)] : []
}

/** A topic that gets records; its name is put together once, not for each of them. */
interface SinkTopic {
  readonly topic: string
  readonly limits: TopicLimits | undefined
}
