/**
 * The input partitions of an active task, and the interface that orders their records. `StreamTimeInputs` implements it
 * without watermarks, and `WatermarkInputs` with them.
 */
import { offset, partitionIndex } from '../../../../base/id.ts'
import { PartitionReader } from '../../../../client/core/partition-reader.ts'
import { type InputOffset, withEntries } from '../../core/topology/offset-metadata.ts'
import { type TopicPartitioning } from '../plan/partitioner-check.ts'
import { type BytesRecord } from '../../core/topology/record.ts'
import { type TaskBuffers } from '../../core/topology/reorder/task-buffers.ts'
import { GroupPartition } from '../../../../client/group/group-partition.ts'
import { type TaskTopic } from '../plan/task-plan.ts'
import { type FailedRecord } from '../streams-options.ts'
import { PartitionInput } from './partition-input.ts'
import { type TaskContext } from './task-context.ts'

/** The record that a task processes next. */
export interface NextRecord {
  readonly source: TaskSource
  readonly record: FailedRecord
  /** The record as operators receive it. */
  readonly bytes: BytesRecord
}

/** Where a task would resume in one partition. */
export interface SourcePosition {
  /** The first record that has not been processed. Undefined until the start offset is known. */
  readonly offset: number | undefined
  /** Entries for the offset's metadata. */
  readonly entries: readonly string[]
}

export interface TaskInputs {
  /** Resumes from the metadata of the committed offsets, which the sources have by now. */
  readonly start: () => void
  /** Applies the passage of time. Call it before each step. */
  readonly update: (nowMs: number, buffers: TaskBuffers | undefined) => void
  /** True if a record waits for the other side of a join. As of the last call of `next`. */
  readonly isAging?: boolean
  /** True if `next` would return a record. */
  readonly hasNext: () => boolean
  /** Returns the next record, and fires the timers that are due before it. */
  readonly next: () => NextRecord | undefined
  /** Marks that record as processed. */
  readonly take: (next: NextRecord) => void
  readonly positionOf: (source: TaskSource) => SourcePosition
}

/** One input partition of a task. */
export class TaskSource {
  readonly topic: TaskTopic
  readonly isRepartition: boolean
  readonly input: PartitionInput
  /** Its reader fetches nothing and only holds the offset to commit, because `input` may be ahead of that. */
  readonly partition: GroupPartition
  /** The metadata of the latest commit. */
  metadata = ''
  readonly #context: TaskContext
  readonly #partitioning: TopicPartitioning | undefined

  constructor(topic: TaskTopic, partition: number, context: TaskContext) {
    const newReader = () => new PartitionReader(topic.fullName, partitionIndex(partition))
    this.topic = topic
    this.isRepartition = topic.name !== topic.fullName
    this.#context = context
    this.#partitioning = context.plan.joinedTopics.get(topic.name)
    const schemas = context.plan.schemas?.ofSource(topic.fullName)
    this.input = new PartitionInput(context.reading, newReader(), schemas)
    this.partition = new GroupPartition(newReader(), topic.id, {
      commit: async () => Promise.resolve(false), // the task commits all of its partitions together
      marked: () => undefined,
      metadata: () => this.metadata,
    })
  }

  /** Starts fetching from the committed offset, or from the earliest offset if there is none. */
  start(committed: InputOffset | undefined): void {
    const start = committed && offset(committed.offset)
    this.metadata = committed?.metadata ?? ''
    this.partition.phase = 'reading'
    this.partition.committed = start
    this.#context.reading.fetcher.add(
      this.input.reader,
      start === undefined ? { type: 'earliest' } : { type: 'offset', offset: start },
    )
  }

  /** Throws `OperatorError` if a topic that this one is joined with has the key in another partition. */
  checkPartition({ key }: BytesRecord): void {
    if (key !== undefined && key.length > 0)
      this.#partitioning?.check(key, this.input.reader.partition)
  }

  /** Sets what the next commit stores. With new metadata, even an offset that has not moved is committed. */
  prepareCommit(position: SourcePosition, storesMetadata: string): void {
    if (position.offset === undefined) return
    const metadata = withEntries(storesMetadata, position.entries)
    if (metadata !== this.metadata) this.partition.committed = undefined
    this.metadata = metadata
    this.partition.reader.seek(offset(position.offset))
  }

  /** See `PartitionReader.isBlocked`. */
  setBlocked(isBlocked: boolean): void {
    const { reader } = this.input
    if (reader.isBlocked === isBlocked) return
    reader.isBlocked = isBlocked
    this.#context.reading.fetcher.replan()
  }
}
