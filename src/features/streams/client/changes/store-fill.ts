/**
 * Runs one step of a fill (`features/streams/core/topology/changes/fill-plan.ts`) before its task starts. It has its own writer, so the
 * thread's other tasks keep running. The input's committed offset never moves: the progress is committed in its
 * metadata, with the application's guarantee.
 */
import { jsonStartOf } from '../../../../base/json-key.ts'
import { present } from '../../../../base/assert.ts'
import { compareBytes } from '../../../../base/bytes.ts'
import { type FillStep } from '../../core/topology/changes/fill-plan.ts'
import { type InputChanges } from '../../core/topology/changes/input-changes.ts'
import { type Lineage } from '../../core/topology/changes/lineage.ts'
import { type InputOffset } from '../../core/topology/offset-metadata.ts'
import { type BytesRecord, noHeaders } from '../../core/topology/record.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { Task } from '../../core/topology/task.ts'
import {
  type TopicTime,
  topicTimes,
  type CommittedTimes,
  isTimeEntry,
} from '../../core/topology/time/topic-time.ts'
import { TimePlan } from '../../core/topology/time/time-plan.ts'
import { cancelled } from '../../../../client/cluster/deadline.ts'
import { causeChainOf } from '../../../../client/handler/error-classification.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { type TaskGroup } from '../group/task-group.ts'
import { type PlannedTask, type TaskTopic } from '../plan/task-plan.ts'
import { checkLimits } from '../plan/topic-limits.ts'
import { RecordCollector } from '../producer/record-collector.ts'
import { TransactionalWriter, TransactionUndone } from '../producer/transactional-writer.ts'
import { createWriter, AtLeastOnceWriter } from '../producer/writers.ts'
import { type ChangeLoggingRows, changeLoggingRows } from '../state/change-logging-rows.ts'
import { type ChangelogProgress } from '../state/changelog-progress.ts'
import { type TaskState } from '../state/task-state.ts'
import { type FailedRecord } from '../streams-options.ts'
import { bytesRecordOf } from '../tasks/partition-input.ts'
import { createTaskContext, type TaskContext } from '../tasks/task-context.ts'
import { TaskDiscards } from '../tasks/task-discards.ts'
import { TaskSource } from '../tasks/task-inputs.ts'
import { readRange } from './read-range.ts'

/** The most records between two commits. */
const chunkRecordCountMax = 4096

export interface FillDeps extends Pick<InputChanges, 'steps' | 'during' | 'after'> {
  readonly app: Parameters<typeof createTaskContext>[0]
  readonly group: TaskGroup
  /** That of `group` when the task began to start. */
  readonly lossCount: number
  readonly context: TaskContext
  readonly planned: PlannedTask
  readonly state: TaskState
  readonly progress: ChangelogProgress
  readonly topic: TaskTopic
  readonly committed: InputOffset
  readonly signal: AbortSignal
}

export class StoreFill {
  readonly #deps: FillDeps
  readonly #writer: AtLeastOnceWriter | TransactionalWriter
  readonly #context: TaskContext
  readonly #source: TaskSource
  readonly #turns: TimeSlicer
  readonly #rows: ChangeLoggingRows[] = []
  #task: Task | undefined
  #current: FailedRecord | undefined
  #uncommittedCount = 0
  /** The highest event time of the replayed records, by each time of the topic. */
  readonly #replayed: readonly { readonly time: TopicTime; ms: number }[]
  readonly #committedTimes: CommittedTimes

  constructor(deps: FillDeps) {
    const { app, group, context, planned } = deps
    const transactionalId = `${context.applicationId}-${group.memberId}-${planned.id}`
    this.#deps = deps
    this.#writer = createWriter(app, transactionalId, group.writePermit)
    const collector = new RecordCollector(this.#writer, context.admin, true)
    this.#context = createTaskContext(app, { ...context, collector })
    this.#source = new TaskSource(deps.topic, planned.partition, context)
    this.#source.partition.phase = 'reading'
    this.#turns = new TimeSlicer(context.clock)
    this.#replayed = topicTimes(planned.part.nodes, deps.topic.name).map((time) => ({
      time,
      ms: -1,
    }))
    this.#committedTimes = new TimePlan(app.topology).committedTimesOf(deps.topic.name)
  }

  /** Throws `TransactionUndone` if it must resume from its last commit. */
  async run(): Promise<void> {
    const { steps, during, after } = this.#deps
    const ended = new AbortController()
    const fencing = this.#stopWhenFenced(ended.signal)
    try {
      const { step, position } = during.fill
      // No record may be written before the offset says that the new stores are incomplete.
      await this.#commit(during)
      if (position === 0 && (await this.#deleteStaleRows(present(steps[step], 'a step')))) return
      await this.#runStep(present(steps[step], 'a step'), position)
      const fill = { ...during.fill, step: step + 1, position: 0 }
      await this.#commit(fill.step === steps.length ? after : { ...during, fill })
    } finally {
      if (this.#writer instanceof TransactionalWriter) await this.#writer.abort()
      await this.#writer.close().catch(() => undefined) // only uncommitted records can fail
      ended.abort()
      await fencing
    }
  }

  async #stopWhenFenced(signal: AbortSignal): Promise<void> {
    const { group, lossCount } = this.#deps
    if (!(await group.changed.until(() => group.lossCount !== lossCount, { signal }))) return
    this.#source.partition.lose()
    if (this.#writer instanceof AtLeastOnceWriter) await this.#writer.drop()
  }

  /** Empties stores that an earlier version had under the same names. Returns true if they must be opened again. */
  async #deleteStaleRows({ nodes }: FillStep): Promise<boolean> {
    let hasDeleted = false
    const { changelogs } = this.#deps.planned
    const stores = nodes.flatMap(({ stores: own, time }) => [
      ...own(),
      ...(time.history ? [time.history] : []),
    ])
    for (const store of new Set(stores.filter((each) => changelogs.has(each)))) {
      const rows = this.#rowsOf(store)
      for (const { key } of await this.#scan(store)) {
        rows.put(key, undefined)
        hasDeleted = true
        await this.#advanceTo(0)
      }
    }
    if (hasDeleted) await this.#commit(this.#deps.during)
    return hasDeleted
  }

  async #runStep({ nodes, table }: FillStep, from: number): Promise<void> {
    const { app, topic, planned, committed, signal } = this.#deps
    this.#task = this.#createTask(nodes)
    if (table !== undefined) {
      // The table does not change until its task starts, so a position in key order stays valid after a crash.
      const rows = (await this.#scan(table)).sort((one, other) => compareBytes(one.key, other.key))
      for (const [at, row] of rows.entries()) {
        if (at < from) continue
        this.#process({ ...row, timestampMs: 0, headers: noHeaders }, undefined)
        await this.#advanceTo(at + 1)
      }
      return
    }
    const schemas = app.plan.schemas?.ofSource(topic.fullName)
    const range = {
      topic: topic.fullName,
      partition: planned.partition,
      from,
      to: committed.offset,
      schemas,
    }
    for await (const records of readRange(
      app.client.connection(),
      { ...range, group: this.#context.applicationId },
      signal,
    ))
      for (const record of records) {
        const bytes = bytesRecordOf(record)
        const nowMs = this.#context.wallMs()
        for (const each of this.#replayed)
          each.ms = Math.max(
            each.ms,
            this.#task.eventTimeOf(topic.name, bytes, () => nowMs, each.time),
          )
        this.#process(bytes, record)
        await this.#advanceTo(record.offset + 1)
      }
  }

  #createTask(nodes: FillStep['nodes']): Task {
    const { plan, collector, clock, rowsMax, continuesAfterError, globals, time } = this.#context
    const discards = new TaskDiscards(this.#deps.planned, this.#context)
    return new Task(
      {
        subtopology: { nodes },
        partition: this.#deps.planned.partition,
        emit: (record) => {
          const topic = plan.fullNameOf(record.topic)
          checkLimits(record, { topic, limits: plan.limits.get(topic) }, clock.wallMs(), clock)
          const { key, value, timestampMs, headers, partition } = record
          collector.add(
            topic,
            { key, value, timestampMs, headers, partition },
            jsonStartOf(record.serdes.key),
          )
        },
        rows: (store) => this.#rowsOf(store),
        hasUnsortedKeys: plan.hasUnsortedKeys,
        rowsMax,
        continuesAfterError,
        globals,
        histories: time.plan?.histories,
        onDropped: (operator, reason, dropped) => {
          discards.dropped(operator, reason, dropped, this.#current)
        },
        isCaching: false,
      },
      clock.wallMs(),
    )
  }

  #process(bytes: BytesRecord, record: FailedRecord | undefined): void {
    this.#current = record
    try {
      this.#task?.process(this.#deps.topic.name, bytes, this.#context.wallMs())
    } catch (error) {
      // A disk fault is never a reason to skip a record.
      this.#context.onFailure(
        causeChainOf(error).find((cause) => cause instanceof StorageFault) ?? error,
        record,
      )
    }
  }

  async #advanceTo(position: number): Promise<void> {
    const { during, state } = this.#deps
    const isFull = this.#context.collector.isFull() || state.isFull()
    if (++this.#uncommittedCount >= chunkRecordCountMax || isFull)
      await this.#commit({ ...during, fill: { ...during.fill, position } })
    else if (this.#turns.isPauseDueAfterStep()) await this.#turns.pause()
  }

  async #commit(lineage: Lineage): Promise<void> {
    const { group, progress, topic, committed, state, signal } = this.#deps
    const { collector } = this.#context
    const { partition } = this.#source
    if (signal.aborted) throw cancelled('filling a new store', 'refused')
    this.#uncommittedCount = 0
    for (const rows of this.#rows) await rows.deleteExpired()
    this.#task?.commit()
    progress.commit()
    progress.setLineage(topic, lineage)
    await collector.flush()
    await collector.flushLast()
    this.#source.prepareCommit(
      { offset: committed.offset, entries: this.#entries() },
      progress.metadataFor(topic),
    )
    partition.committed = undefined // only a commit of offsets fences a zombie
    await group.commitAlone(
      partition,
      this.#writer instanceof TransactionalWriter ? this.#writer : undefined,
    )
    if (partition.phase === 'lost')
      throw new TransactionUndone('the task has moved', {
        cause: cancelled('filling a new store', 'refused'),
      })
    for (const rows of this.#rows) rows.markCommitted()
    await state.save()
  }

  /** Keeps the task's other metadata. A time that is new, or was not used, gets the watermark that closes the filled windows. */
  #entries(): readonly string[] {
    const { metadata } = this.#deps.committed
    const entries = metadata.split(' ').filter((entry) => entry.includes('='))
    if (this.#replayed.every(({ ms }) => ms < 0)) return entries
    const reports = this.#replayed.map(({ time, ms }) => {
      const report = this.#committedTimes.decode(metadata, time.number)
      if (report !== undefined && report.watermarkMs >= ms) return report
      const flags = { isIdle: false, lacksProgress: false, isStalled: false }
      return { watermarkMs: ms, readMs: ms, agedMs: ms, slowestWriter: -1, ...flags }
    })
    return [
      ...entries.filter((entry) => !isTimeEntry(entry)),
      ...this.#committedTimes.encode(reports),
    ]
  }

  #rowsOf(store: StoreSpec): ChangeLoggingRows {
    const { state, progress } = this.#deps
    const { collector } = this.#context
    const rows = changeLoggingRows(state, store, progress.changelogOf(store), collector)
    this.#rows.push(rows)
    return rows
  }

  async #scan(store: StoreSpec): Promise<{ key: Uint8Array; value: Uint8Array }[]> {
    const rows: { key: Uint8Array; value: Uint8Array }[] = []
    await this.#deps.state.visit(store, (key, value) => rows.push({ key, value }))
    return rows
  }
}
