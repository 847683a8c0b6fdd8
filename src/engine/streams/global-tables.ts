/**
 * Maintains a process's global tables in a dedicated task that reads every partition of their topics, like
 * `GlobalStreamThread` in Kafka Streams.
 */
import { CatchUp } from '../../core/client/catch-up.ts'
import { Task } from '../../core/topology/task.ts'
import { type Subtopology } from '../../core/topology/topology.ts'
import { Turns } from '../runtime/turns.ts'
import { bytesRecordOf, type PartitionInput } from './partition-input.ts'
import { LeftOut } from './left-out.ts'
import { readWhole } from './read-whole.ts'
import { type TaskHost } from './task-host.ts'
import { type FailedRecord } from './streams-options.ts'
import { type TaskTopic } from './planned-tasks.ts'
import { memoryState, type TaskState } from './task-state.ts'

/** The global tables are loaded before any other task starts, and are updated continuously afterward. */
export class GlobalTables {
  readonly task: Task
  readonly state: TaskState
  readonly #host: TaskHost
  readonly #leftOut: LeftOut
  /** The record being processed. */
  #current: FailedRecord | undefined
  #inputs: readonly (readonly [topic: string, input: PartitionInput])[] = []
  #freshness: CatchUp | undefined

  private constructor(part: Subtopology, host: TaskHost) {
    this.#host = host
    this.#leftOut = new LeftOut(host.telemetry)
    this.state = memoryState(part.stores)
    const emit = (): void => undefined // a global table has no downstream sinks
    this.task = new Task(
      {
        part,
        partition: 0,
        emit,
        isCaching: false,
        rows: (store) => this.state.rows(store),
        rowsMax: host.rowsMax,
        isForgiving: host.isForgiving,
        dropped: (operator, reason) => {
          this.#leftOut.saw(operator, reason, this.#current)
        },
      },
      host.wallMs(),
    )
  }

  /** Reads the topics up to their current end offsets. */
  static async fill(
    part: Subtopology,
    topics: readonly TaskTopic[],
    how: { readonly host: TaskHost; readonly signal: AbortSignal },
  ): Promise<GlobalTables> {
    const { host, signal } = how
    const tables = new GlobalTables(part, host)
    const startedAtMs = host.wallMs()
    const partitions = topics.flatMap(({ name, fullName, partitionCount }) =>
      Array.from({ length: partitionCount }, (_, partition) => ({ name, fullName, partition })),
    )
    const wholes = await Promise.all(
      partitions.map(async ({ name, fullName: topic, partition }) => ({
        topic,
        partition,
        schemas: host.plan.schemas?.ofSource(topic),
        endOffset: await host.endOf(topic, partition, signal),
        take: (record: FailedRecord) => {
          tables.#take(name, record)
        },
      })),
    )
    const inputs = await readWhole(host.reading, wholes, { clock: host.clock, signal })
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
    for (const [, { reader }] of this.#inputs) this.#host.reading.fetcher.remove(reader)
  }

  /** True if `work` has records to process. */
  isReady(): boolean {
    return this.#inputs.some(([, input]) => input.isWaiting())
  }

  /** Applies the records that have been fetched. */
  async work(): Promise<void> {
    const turns = new Turns(this.#host.clock)
    const hasRead = this.isReady()
    for (const [topic, input] of this.#inputs) {
      if (input.isWaiting()) await input.refill()
      for (let record = input.peek(); record !== undefined; record = input.peek()) {
        this.#take(topic, record)
        input.take()
        if (turns.isPauseDueAfterStep()) await turns.pause()
      }
    }
    this.task.commit()
    const { clock } = this.#host
    this.#freshness?.update({ wallMs: clock.wallMs(), nowMs: clock.nowMs() }, hasRead)
  }

  #take(topic: string, record: FailedRecord): void {
    this.#current = record
    try {
      this.task.process(topic, bytesRecordOf(record), this.#host.wallMs())
    } catch (error) {
      this.#host.failed(error, record)
      this.#leftOut.failed(error, record)
    }
  }
}
