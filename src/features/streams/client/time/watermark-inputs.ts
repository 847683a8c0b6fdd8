/**
 * Orders the input of a task that uses watermarks, advances its clock, and passes its progress on to the repartition
 * topics that it writes. `features/streams/core/topology/time` has the rules.
 */
import { present } from '../../../../base/assert.ts'
import { planStages } from '../../core/topology/async/stage-queues.ts'
import { type GraphNode } from '../../core/topology/graph.ts'
import { InputOrder } from '../../core/topology/time/input-order.ts'
import { LeadLimit } from '../../core/topology/time/lead-limit.ts'
import { type Progress } from '../../core/topology/time/progress-header.ts'
import { type TopicTime } from '../../core/topology/time/topic-time.ts'
import { TaskClock } from '../../core/topology/time/task-clock.ts'
import { type PlannedTask } from '../plan/task-plan.ts'
import { type RecordCollector } from '../producer/record-collector.ts'
import { bytesRecordOf } from '../tasks/partition-input.ts'
import {
  type NextRecord,
  type SourcePosition,
  type TaskInputs,
  type TaskSource,
} from '../tasks/task-inputs.ts'
import { type ProgressBoard } from './progress-board.ts'
import { ProgressWriter, type SinkTime, IntermediateWriter } from './progress-writer.ts'
import { RepartitionInput } from './repartition-input.ts'
import { SourceInput } from './source-input.ts'
import { type TimedInput } from './timed-input.ts'
import { type TaskBuffers } from '../../core/topology/reorder/task-buffers.ts'

/**
 * How far a task may lead the slowest backlog in its own thread, where waiting costs no round trip. Its records then
 * leave the merges downstream before the garbage collector has to copy them.
 */
const localLeadBytesMax = 256 * 1024

interface TaskHooks {
  readonly eventTimeOf: (next: NextRecord, time?: TopicTime) => number
  /** Handles the error of a timer. Throws if the task must stop. */
  readonly onError: (error: unknown) => void
}

/** A topic that the task writes, with the input topics whose records reach it, and their times. */
interface Output<Writer> {
  readonly writer: Writer
  readonly topics: readonly string[]
  readonly times: readonly string[]
}

export class WatermarkInputs implements TaskInputs {
  readonly clock: TaskClock
  readonly #planned: PlannedTask
  readonly #sources: readonly TaskSource[]
  readonly #board: ProgressBoard
  readonly #hooks: TaskHooks
  /** By repartition topic. */
  readonly #sinks = new Map<string, Output<ProgressWriter>>()
  /** By intermediate topic. */
  readonly #intermediates = new Map<string, Output<IntermediateWriter>>()
  readonly #localLead = new LeadLimit()
  /** True while the direct input is beyond either limit on its lead. */
  #isAhead = false
  readonly #leads = new Map<TimedInput, { readonly lead: LeadLimit; readonly time: string }>()
  #inputs: readonly TimedInput[] = []
  #order = new InputOrder<TimedInput>([], () => 'none')
  #chosen: TimedInput | undefined
  /** The only input, if it is a user's topic. Its records need no ordering, and get their stamps in `onEventTime`. */
  #direct: SourceInput | undefined

  /** The earlier of `sources` wins a tie. */
  constructor(
    planned: PlannedTask,
    sources: readonly TaskSource[],
    board: ProgressBoard,
    hooks: TaskHooks,
  ) {
    const { part, partition } = planned
    const { plan } = board
    this.#planned = planned
    this.#sources = sources
    this.#board = board
    this.#hooks = hooks
    const topics = sources.map(({ topic }) => topic.name)
    this.clock = new TaskClock(plan, { nodes: part.nodes, topics }, hooks.onError)
    const timeOf = (sink: GraphNode): SinkTime => {
      const clock = this.clock.ofStage(planStages(part.nodes).stageOf(sink))
      return {
        name: sink.name,
        stampMs: clock.stampsOf(sink),
        passableMs: () => clock.passableMsAt(sink),
      }
    }
    for (const [name, sinks] of plan.intermediateSinks(part))
      this.#intermediates.set(name, {
        writer: new IntermediateWriter(name, sinks.map(timeOf), board),
        topics: sinks.flatMap((sink) => plan.inputsOf(sink)),
        times: sinks.flatMap((sink) => plan.timesOf(sink)),
      })
    for (const [name, sink] of plan.stampedSinks(part)) {
      const writer = new ProgressWriter(name, partition, timeOf(sink), board)
      this.#sinks.set(name, { writer, topics: plan.inputsOf(sink), times: plan.timesOf(sink) })
    }
  }

  get waitingCount(): number {
    return this.#inputs.reduce((sum, { waitingCount }) => sum + waitingCount, 0)
  }

  /** The lowest watermark of the inputs, or -1. */
  get watermarkMs(): number {
    return Math.min(...this.#inputs.map(({ watermarkMs }) => watermarkMs))
  }

  /** Returns undefined if no watermark crosses the topic. */
  writerOf(topic: string): Pick<ProgressWriter, 'stamp'> | undefined {
    return (this.#intermediates.get(topic) ?? this.#sinks.get(topic))?.writer
  }

  start(): void {
    const { part, partition } = this.#planned
    const board = this.#board
    const mayGainInput = this.#sources.length < part.sourceTopics.length
    this.#inputs = this.#sources.map((source) => {
      const { name } = source.topic
      const clock = this.clock.input(name)
      const input = source.isRepartition
        ? new RepartitionInput(
            source,
            clock,
            present(board.writerCounts.get(name), name),
            board.partitions,
          )
        : new SourceInput(source, clock, board, { ...this.#hooks, mayGainInput })
      board.topicOf(name).local.set(partition, () => ({
        ...input.report(),
        hasBacklog: input === this.#direct && !source.input.isAtEnd(),
      }))
      for (const time of input.secondaryTimes)
        board.topicOf(time.name).local.set(partition, () => time.report())
      this.#leads.set(input, { lead: new LeadLimit(), time: board.plan.leadTimeOf(part, name) })
      return input
    })
    this.#order = new InputOrder(this.#inputs, (input, other) =>
      board.plan.waitOf(part, input.source.topic.name, other.source.topic.name),
    )
    const [first] = this.#inputs
    const hasOneSource = part.nodes.filter(({ role }) => role.type === 'source').length === 1
    if (hasOneSource && this.clock.bufferPlans.length === 0 && first instanceof SourceInput)
      this.#direct = first
  }

  close(): void {
    for (const { source, secondaryTimes } of this.#inputs)
      for (const { name } of [source.topic, ...secondaryTimes])
        this.#board.topicOf(name).local.delete(this.#planned.partition)
  }

  /** Applies the passage of time and the progress of other tasks. Call it before each step. */
  update(nowMs: number, buffers: TaskBuffers | undefined): void {
    const board = this.#board
    const fullSinceMs = buffers?.fullSinceMs(board.waitingBytesMax) ?? Infinity
    const aheadOfReaders = [...this.#intermediates.values()].flatMap(({ writer, topics }) =>
      writer.isLeading() ? topics : [],
    )
    for (const [input, { lead, time }] of this.#leads) {
      const { name } = input.source.topic
      if (input instanceof SourceInput) input.observe(nowMs)
      for (const each of input.secondaryTimes)
        this.clock.input(each.name).targetMs = each.watermarkMs
      let bytes = 0
      for (const { writer, topics } of this.#sinks.values())
        if (topics.includes(name)) bytes += writer.writtenBytes
      const own = { watermarkMs: this.clock.input(time).ms, bytes }
      const { slowestMs, backlogMs } = board.summaryOf(time)
      input.isLeading =
        lead.isExceeded(own, slowestMs, board.waitingBytesMax) ||
        input.clock.ms > fullSinceMs + board.bufferLeadMs(name) ||
        aheadOfReaders.includes(name)
      if (input === this.#direct)
        this.#isAhead =
          this.#localLead.isExceeded(own, backlogMs, localLeadBytesMax) || input.isLeading
    }
    if (this.#direct !== undefined) this.#advanceTo(this.#direct, this.#direct.watermarkMs)
    else if (!this.hasNext() && this.#waitsForWatermark())
      for (const input of this.#inputs) if (input instanceof SourceInput) input.readAhead()
  }

  hasNext(): boolean {
    const direct = this.#direct
    if (direct === undefined) return this.#choose() !== undefined
    return !this.#isAhead && direct.source.input.peek() !== undefined
  }

  next(): NextRecord | undefined {
    const direct = this.#direct
    if (direct !== undefined) {
      const record = this.#isAhead ? undefined : direct.source.input.peek()
      return record && { source: direct.source, record, bytes: bytesRecordOf(record) }
    }
    const input = this.#choose()
    this.#chosen = input
    this.#advance()
    if (input?.head === undefined) return undefined
    const { record, headers, stampMs } = input.head
    const next = { source: input.source, record, bytes: bytesRecordOf(record, headers) }
    if (input.secondaryTimes.length > 0) {
      for (const time of input.secondaryTimes)
        this.clock.input(time.name).targetMs = time.stamp(
          this.#hooks.eventTimeOf(next, time.secondary),
        )
      this.#advance()
    }
    this.clock.stampMs = stampMs
    return next
  }

  /** See `TaskOptions.onEventTime`. */
  onEventTime(timeMs: number): void {
    const direct = this.#direct
    if (direct !== undefined) this.#advanceTo(direct, direct.stamp(timeMs))
  }

  take({ source }: NextRecord): void {
    if (this.#direct === undefined) this.#chosen?.take()
    else source.input.take()
  }

  /** Sends the task's progress to the repartition topics, after the records that it has written. */
  mark(collector: RecordCollector, nowMs: number): void {
    for (const { writer, times } of this.#sinks.values())
      writer.mark(this.#progressOf(times), collector, nowMs)
  }

  positionOf(source: TaskSource): SourcePosition {
    const input = present(this.#inputs[this.#sources.indexOf(source)], source.topic.name)
    const { offset, entries } = input.position()
    const isWaiting = source.input.reader.isBlocked && (input.waitingCount > 0 || input.isLeading)
    const written = Array.from(this.#intermediates.values(), ({ writer, times }) =>
      writer.entryOf(this.#progressOf(times)),
    )
    const secondary = input.secondaryTimes.map((time) => time.report())
    const { committedTimes } = this.#board.topicOf(source.topic.name)
    const reports = committedTimes.encode([{ ...input.report(), isWaiting }, ...secondary])
    return { offset, entries: [...entries, ...written, ...reports] }
  }

  #progressOf(times: readonly string[]): readonly Progress[] {
    return this.#inputs.flatMap((input) => [
      ...(times.includes(input.source.topic.name) ? [input] : []),
      ...input.secondaryTimes.filter(({ name }) => times.includes(name)),
    ])
  }

  #advance(): void {
    if (this.clock.bufferPlans.length > 0) {
      this.#order.publishPassable()
      for (const input of this.#inputs)
        for (const { name, mayCatchUp, throughMs } of input.secondaryTimes)
          this.clock.input(name).passableMs = input.isAtEnd && !mayCatchUp ? Infinity : throughMs
    }
    this.clock.advance()
  }

  #advanceTo({ clock }: SourceInput, ms: number): void {
    if (ms <= clock.targetMs) return
    clock.targetMs = ms
    this.clock.advance()
  }

  #choose(): TimedInput | undefined {
    for (const input of this.#inputs) input.fill()
    return this.#order.next()
  }

  /** False if the task only waits for a fetch. */
  #waitsForWatermark(): boolean {
    return this.#inputs.some(({ head, source }) => head === undefined && source.input.isAtEnd())
  }
}
