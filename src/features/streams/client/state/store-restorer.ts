/**
 * Restores a task's stores from their changelogs, like `StoreChangelogReader` in Kafka Streams. Every active task
 * starts from a finished restorer. A standby task keeps one running, so that it can take over immediately when the
 * task's owner fails.
 */
import { offset, partitionIndex } from '../../../../base/id.ts'
import { PartitionReader } from '../../../../client/core/partition-reader.ts'
import { CatchUp } from '../../core/catch-up.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { cancelled } from '../../../../client/cluster/deadline.ts'
import { TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { openDiskState } from './disk-state.ts'
import { checkStoreFormat, storeFormatOf } from './change-logging-rows.ts'
import { PartitionInput } from '../tasks/partition-input.ts'
import { type TaskContext } from '../tasks/task-context.ts'
import { type FailedRecord } from '../streams-options.ts'
import { type PlannedTask } from '../plan/task-plan.ts'
import { memoryState, type TaskState } from './task-state.ts'

const earliest = { type: 'earliest' } as const

/** The end offset of each of a task's changelogs. */
export type ChangelogEnds = ReadonlyMap<StoreSpec, number>

/** The restored offsets and the end offsets, each summed over a task's changelogs. */
export interface RestoreProgress {
  readonly offset: number
  readonly end: number
}

/** The stores of one task, and their positions in their changelogs. */
export class StoreRestorer {
  readonly planned: PlannedTask
  readonly #context: TaskContext
  readonly #state: TaskState
  readonly #turns: TimeSlicer
  readonly #checked = new Set<StoreSpec>()
  readonly #inputs: ReadonlyMap<StoreSpec, PartitionInput>
  readonly #freshness: CatchUp

  private constructor(planned: PlannedTask, context: TaskContext, state: TaskState) {
    this.planned = planned
    this.#context = context
    this.#state = state
    this.#turns = new TimeSlicer(context.clock)
    this.#inputs = new Map(
      Array.from(planned.changelogs, ([store, { fullName }]) => {
        const reader = new PartitionReader(fullName, partitionIndex(planned.partition))
        const from = state.checkpoint(store)
        const start =
          from === undefined ? earliest : ({ type: 'offset', offset: offset(from) } as const)
        context.restoring.fetcher.add(reader, start)
        return [store, new PartitionInput(context.restoring, reader)]
      }),
    )
    const readers = Array.from(this.#inputs.values(), ({ reader }) => reader)
    this.#freshness = new CatchUp(readers, Math.min(context.wallMs(), state.checkpointAtMs))
  }

  /** Opens the task's local state and starts fetching each changelog from its checkpoint. */
  static async open(
    planned: PlannedTask,
    context: TaskContext,
    signal: AbortSignal,
  ): Promise<StoreRestorer> {
    const ends = await changelogEnds(planned, context, signal)
    const state = await openState(planned, context, ends)
    try {
      for (const store of planned.changelogs.keys()) {
        checkStoreFormat(store, state.storedFormat(store), context.applicationId)
      }
      return new StoreRestorer(planned, context, state)
    } catch (cause) {
      await state.close()
      throw cause
    }
  }

  /**
   * True once restoration has been behind for so long that compaction may have removed tombstones that it has not read.
   * Nothing is saved from then on, so the checkpoint expires too and the next restorer starts empty.
   */
  get isOutdated(): boolean {
    return this.#freshness.isOutdated
  }

  /** Keeps the stores up to date until `signal` aborts or the restorer is outdated. */
  async follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#applyFetched()
      if (this.isOutdated) return
      if (!this.#needsRefill()) await this.#context.restoring.fetcher.arrived.wait({ signal })
    }
  }

  /** Restores up to the current end offsets and returns the stores. The restorer cannot be used afterward. */
  async finish(signal: AbortSignal): Promise<TaskState> {
    if (await this.#catchUp(signal)) return this.#state
    await this.close()
    return (await StoreRestorer.open(this.planned, this.#context, signal)).finish(signal)
  }

  /** Catches up and prepares the stores for their task. Returns false if the restorer is outdated. */
  async #catchUp(signal: AbortSignal): Promise<boolean> {
    try {
      const ends = await changelogEnds(this.planned, this.#context, signal)
      const isBehind = (): boolean =>
        [...this.#inputs].some(([store, { reader }]) => {
          reader.peek() // skips batches without records
          return (reader.position ?? -1) < (ends.get(store) ?? 0)
        })
      for (;;) {
        await this.#applyFetched()
        if (this.isOutdated) return false
        if (!isBehind()) break
        if (signal.aborted) throw cancelled('reading a changelog', 'refused')
        if (!this.#needsRefill()) await this.#context.restoring.fetcher.arrived.wait({ signal })
      }
      this.#stopReading()
      // A newer process may have written rows with a schema that this one has not loaded.
      const { schemas } = this.#context.plan
      if (schemas !== undefined) await schemas.loadInternalSchemas(signal)
      await this.#state.prepare()
      return true
    } catch (cause) {
      await this.close()
      throw cause
    }
  }

  /** The restoration progress, or undefined until every leader has reported its high watermark. */
  get progress(): RestoreProgress | undefined {
    let offset = 0
    let end = 0
    for (const { reader } of this.#inputs.values()) {
      const { position = 0, highWatermark = reader.isBehind ? undefined : position } = reader
      if (highWatermark === undefined) return undefined
      offset += Math.min(position, highWatermark)
      end += highWatermark
    }
    return { offset, end }
  }

  /** Stops restoring and closes the stores. */
  async close(): Promise<void> {
    this.#stopReading()
    await this.#state.close()
  }

  #stopReading(): void {
    for (const { reader } of this.#inputs.values()) this.#context.restoring.fetcher.remove(reader)
  }

  #needsRefill(): boolean {
    return this.#inputs.values().some((input) => input.needsRefill())
  }

  /** Applies the changelog records that have been fetched. */
  async #applyFetched(): Promise<void> {
    const failure = this.#context.restoring.fetcher.takeFailure()
    if (failure !== undefined) throw failure
    let isChanged = false
    for (const [store, input] of this.#inputs) {
      await input.refill()
      const rows = this.#state.rows(store)
      for (let record = input.peek(); record !== undefined; record = input.peek()) {
        this.#checkFormat(store, record)
        const { key, value } = record.raw()
        input.take()
        if (key !== undefined) rows.put(key, value)
        isChanged = true
        if (this.#turns.isPauseDueAfterStep()) await this.#turns.pause()
      }
      input.reader.peek() // skips the marker that ends a transaction
    }
    const { clock } = this.#context
    this.#freshness.update({ wallMs: clock.wallMs(), nowMs: clock.nowMs() }, isChanged)
    if (!isChanged || this.isOutdated) return
    await this.#state.save(this.#positions(), this.#freshness.completeAtMs)
  }

  /** Checks the store's format against the first record that has a format header. */
  #checkFormat(store: StoreSpec, record: FailedRecord): void {
    if (this.#checked.has(store)) return
    const storedFormat = storeFormatOf(record)
    checkStoreFormat(store, storedFormat, this.#context.applicationId)
    if (storedFormat !== undefined) this.#checked.add(store)
  }

  #positions(): ChangelogEnds {
    return new Map(Array.from(this.#inputs, ([store, { reader }]) => [store, reader.position ?? 0]))
  }
}

/** Fetches the end offsets of a task's changelogs. */
export async function changelogEnds(
  { changelogs, partition }: PlannedTask,
  context: TaskContext,
  signal: AbortSignal,
): Promise<ChangelogEnds> {
  const found = Array.from(changelogs, async ([store, { fullName }]) => {
    return [store, await context.endOffsetOf(fullName, partition, signal)] as const
  })
  return new Map(await Promise.all(found))
}

async function openState(
  { id, changelogs }: PlannedTask,
  { stores, clock, telemetry }: TaskContext,
  ends: ChangelogEnds,
): Promise<TaskState> {
  if (stores === undefined || changelogs.size === 0) return memoryState([...changelogs.keys()])
  const known = Array.from(changelogs, ([store, topic]) => {
    return [store, { topicId: topic.id, endOffset: ends.get(store) ?? 0 }] as const
  })
  const { directory, memory } = stores
  return openDiskState(stores, `${directory}/${id}`, {
    changelogs: new Map(known),
    memory,
    clock,
    telemetry,
  })
}
