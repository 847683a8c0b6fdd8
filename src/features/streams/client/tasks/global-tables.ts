/**
 * Maintains a process's global tables in a dedicated task that reads every partition of their topics, like
 * `GlobalStreamThread` in Kafka Streams.
 */
import { CatchUp } from '../../core/catch-up.ts'
import { Task } from '../../core/topology/task.ts'
import { type Subtopology } from '../../core/topology/topology.ts'
import { TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { bytesRecordOf, type PartitionInput } from './partition-input.ts'
import { DroppedRecordLog } from './dropped-record-log.ts'
import { readToEnd } from './read-to-end.ts'
import { type TaskContext } from './task-context.ts'
import { type FailedRecord } from '../streams-options.ts'
import { type TaskTopic } from '../plan/task-plan.ts'
import { memoryState, type MemoryState } from '../state/task-state.ts'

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
