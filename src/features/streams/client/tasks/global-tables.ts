/**
 * Maintains a process's global tables in a dedicated task that reads every partition of their topics, like
 * `GlobalStreamThread` in Kafka Streams.
 */
import { CatchUp } from '../../core/catch-up.ts'
import { Task } from '../../core/topology/task.ts'
import { type Subtopology } from '../../core/topology/topology.ts'
import { TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { bytesRecordOf, PartitionInput } from './partition-input.ts'
import { DroppedRecordLog } from './dropped-record-log.ts'
import { type TaskContext } from './task-context.ts'
import { type FailedRecord } from '../streams-options.ts'
import { type TaskTopic } from '../plan/task-plan.ts'
import { memoryState, type MemoryState } from '../state/task-state.ts'
import { partitionIndex } from '../../../../base/id.ts'
import { PartitionReader } from '../../../../client/core/partition-reader.ts'
import { type FetchCollector } from '../../../../client/consumer/fetch-collector.ts'
import { cancelled } from '../../../../client/cluster/deadline.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { type KeyValueSerdes } from '../../../../client/schema-binding.ts'

const earliest = { type: 'earliest' } as const

/** A partition to read, and the callback that receives its records. */
interface PartitionRead {
  readonly topic: string
  readonly partition: number
  readonly endOffset: number
  readonly schemas?: KeyValueSerdes | undefined
  readonly onRecord: (record: FailedRecord) => void
}

/** The global tables are loaded before any other task starts, and are updated continuously afterward. */
export class GlobalTables {
  readonly task: Task
  readonly state: MemoryState
  readonly #context: TaskContext
  readonly #droppedRecords: DroppedRecordLog
  /** The record being processed. */
  #current: FailedRecord | undefined
  #inputs: readonly (readonly [topic: string, input: PartitionInput])[] = []
  #freshness: CatchUp | undefined

  private constructor(subtopology: Subtopology, context: TaskContext) {
    this.#context = context
    this.#droppedRecords = new DroppedRecordLog(context.telemetry, context.clock)
    this.state = memoryState(subtopology.stores)
    const emit = (): void => undefined // a global table has no downstream sinks
    this.task = new Task(
      {
        subtopology,
        partition: 0,
        emit,
        isCaching: false,
        rows: (store) => this.state.rows(store),
        rowsMax: context.rowsMax,
        continuesAfterError: context.continuesAfterError,
        onDropped: (operator, reason) => {
          this.#droppedRecords.dropped(operator, reason, this.#current)
        },
      },
      context.wallMs(),
    )
  }

  /** Reads the topics up to their current end offsets. */
  static async load(
    subtopology: Subtopology,
    topics: readonly TaskTopic[],
    options: { readonly host: TaskContext; readonly signal: AbortSignal },
  ): Promise<GlobalTables> {
    const { host: context, signal } = options
    const tables = new GlobalTables(subtopology, context)
    const startedAtMs = context.wallMs()
    const partitions = topics.flatMap(({ name, fullName, partitionCount }) =>
      Array.from({ length: partitionCount }, (_, partition) => ({ name, fullName, partition })),
    )
    const reads = await Promise.all(
      partitions.map(async ({ name, fullName: topic, partition }) => ({
        topic,
        partition,
        schemas: context.plan.schemas?.ofSource(topic),
        endOffset: await context.endOffsetOf(topic, partition, signal),
        onRecord: (record: FailedRecord) => {
          tables.#process(name, record)
        },
      })),
    )
    const inputs = await readToEnd(context.reading, reads, { clock: context.clock, signal })
    tables.task.commit()
    tables.#inputs = inputs.map((input, at) => [partitions[at]?.name ?? '', input])
    tables.#freshness = new CatchUp(
      inputs.map(({ reader }) => reader),
      startedAtMs,
    )
    return tables
  }

  /** True once the tables have been behind for so long that they may have missed tombstones. */
  get isOutdated(): boolean {
    return this.#freshness?.isOutdated === true
  }

  /** Stops reading. */
  close(): void {
    for (const [, { reader }] of this.#inputs) this.#context.reading.fetcher.remove(reader)
  }

  /** True if `work` has records to process. */
  isReady(): boolean {
    return this.#inputs.some(([, input]) => input.needsRefill())
  }

  /** Applies the records that have been fetched. */
  async work(): Promise<void> {
    const turns = new TimeSlicer(this.#context.clock)
    const hasRead = this.isReady()
    for (const [topic, input] of this.#inputs) {
      if (input.needsRefill()) await input.refill()
      for (let record = input.peek(); record !== undefined; record = input.peek()) {
        this.#process(topic, record)
        input.take()
        if (turns.isPauseDueAfterStep()) await turns.pause()
      }
    }
    this.task.commit()
    const { clock } = this.#context
    this.#freshness?.update({ wallMs: clock.wallMs(), nowMs: clock.nowMs() }, hasRead)
  }

  #process(topic: string, record: FailedRecord): void {
    this.#current = record
    try {
      this.task.process(topic, bytesRecordOf(record), this.#context.wallMs())
    } catch (error) {
      this.#context.onFailure(error, record)
      this.#droppedRecords.failed(error, record)
    }
  }
}

/**
 * Reads partitions from their start, and resolves with the inputs once each has reached its end offset. Rejects if
 * `signal` aborts.
 */
async function readToEnd(
  reading: FetchCollector,
  partitions: readonly PartitionRead[],
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<readonly PartitionInput[]> {
  const inputs = partitions.map((read) => {
    const reader = new PartitionReader(read.topic, partitionIndex(read.partition))
    reading.fetcher.add(reader, earliest)
    return { read, input: new PartitionInput(reading, reader, read.schemas) }
  })
  const turns = new TimeSlicer(clock)
  let unfinished = inputs
  while (unfinished.length > 0) {
    if (signal.aborted) throw cancelled('loading a global table', 'refused')
    const failure = reading.fetcher.takeFailure()
    if (failure !== undefined) throw failure
    for (const { read, input } of unfinished) await consumeBatch(input, read, turns)
    unfinished = unfinished.filter(({ read, input }) => {
      input.reader.peek() // skips batches without records
      return (input.reader.position ?? -1) < read.endOffset
    })
    const hasMore = (): boolean => unfinished.some(({ input }) => input.needsRefill())
    if (unfinished.length > 0 && !hasMore()) await reading.fetcher.arrived.wait({ signal })
  }
  return inputs.map(({ input }) => input)
}

/** Consumes the records of the next batch. */
async function consumeBatch(
  input: PartitionInput,
  read: PartitionRead,
  turns: TimeSlicer,
): Promise<void> {
  await input.refill()
  for (let record = input.peek(); record !== undefined; record = input.peek()) {
    input.take()
    read.onRecord(record)
    if (turns.isPauseDueAfterStep()) await turns.pause()
  }
}
