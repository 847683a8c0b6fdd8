/**
 * A task runs one subtopology for one partition, like `StreamTask` in Kafka Streams. It is a synchronous state machine:
 * input records go in, output records leave through `emit`, and changed store rows are written to `Rows` on commit.
 * Time is an argument.
 *
 * A thrown `OperatorError` names the operator that failed. The record's earlier changes are not rolled back, so an
 * exactly-once runtime must abort and recreate the task.
 */
import { FieldOrderCheck } from '../../../../base/json-key.ts'
import { textOf } from '../../../../base/bytes.ts'
import { copyOf } from '../../../../base/deep-copy.ts'
import { type StageQueues } from './async/stage-queues.ts'
import { type GraphNode } from './graph.ts'
import {
  type DroppedRecord,
  type DropReason,
  type JoinMisses,
  lateRowReason,
  type OperatorContext,
  type RecordHandler,
  type Punctuation,
  type Replay,
  type TaskTime,
} from './operator.ts'
import { type BytesRecord, type OutputRecord, type StreamRecord } from './record.ts'
import { type History } from './stores/history.ts'
import { type LookupLog } from './stores/lookup-log.ts'
import { VersionedStore } from './stores/versioned-store.ts'
import { type Rows, RowTooLargeError } from './stores/rows.ts'
import { type Store, type StoreSpec } from './stores/store.ts'
import { type TopicTime } from './time/topic-time.ts'
import { type TimePlan } from './time/time-plan.ts'
import { TableStore } from './stores/table-store.ts'
import { type TaskClock } from './time/task-clock.ts'
import { toOperatorError, toRecordError, TopologyError } from './topology-error.ts'
import { type Subtopology } from './topology.ts'
import { TaskBuffers } from './reorder/task-buffers.ts'

const keyLengthShown = 100
/** How far an event time may be ahead of the wall clock. Equal to the default limit that topics put on timestamps. */
const aheadMsMax = 3_600_000

export interface TaskOptions {
  /** The subtopology to run. The test driver passes the nodes of all subtopologies to a single task. */
  readonly subtopology: Pick<Subtopology, 'nodes'>
  readonly partition: number
  readonly emit: (record: OutputRecord) => void
  /** Opens the byte-level rows that back one of the task's stores. */
  readonly rows: (store: StoreSpec) => Rows
  /** The maximum number of deserialized rows that each store caches. */
  readonly rowsMax: number
  /** See `StoreBacking`. */
  readonly checksEachWrite?: boolean
  /** See `StoreBacking`. Undefined if the task sees all partitions, so that equal keys meet in any order of fields. */
  readonly hasUnsortedKeys?: boolean
  /** True if tables emit only the last change per key, when the task commits. */
  readonly isCaching: boolean
  /** Called for each record that is dropped with a reason. */
  readonly onDropped?: (operator: string, reason: DropReason, dropped: DroppedRecord) => void
  /** Returns a function that throws unless the operator gets all records with the key of the current input. */
  readonly keyCheckOf?: (operator: string) => (() => void) | undefined
  readonly missesOf?: (operator: string) => JoinMisses
  /** The time to check future timestamps against, if `nowMs` may be far in the past, as in the test driver. */
  readonly presentMs?: number
  /** True if the caller keeps calling `process` after it has thrown. */
  readonly continuesAfterError: boolean
  /** The task that maintains the global tables, if there are any. */
  readonly globals?: Task | undefined
  /** Undefined with stream time, where a join finds the current row of a table that is not versioned. */
  readonly timePlan?: TimePlan | undefined
  /** See `TimePlan.histories`. Undefined with stream time. */
  readonly histories?: TimePlan['histories'] | undefined
  /** The source of watermarks. Without it, operators use stream time. */
  readonly clock?: TaskClock | undefined
  /** Without `clock`, a clock that has no inputs. It releases what watermarks have left in the reorder buffers. */
  readonly drainingClock?: TaskClock | undefined
  /** Called with a record's `eventTimeOf` before its operators run. This spares the runtime a second deserialization. */
  readonly onEventTime?: ((timeMs: number) => void) | undefined
  /** While this is false, reorder buffers keep their due records. */
  readonly hasCapacity?: () => boolean
  /** Required if a node is asynchronous. */
  readonly queues?: StageQueues | undefined
}

interface Schedule extends Punctuation {
  readonly stage: number
  nextMs: number
  readonly call: (nowMs: number) => void
}

type AnyHandler = RecordHandler<unknown, unknown>

export class Task {
  /** Undefined if the task has no reorder buffer. */
  readonly buffers: TaskBuffers | undefined
  readonly #options: TaskOptions
  readonly #keyOrder: FieldOrderCheck | undefined
  readonly #sources = new Map<string, AnyHandler[]>()
  readonly #timestampExtractors = new Map<string, (record: BytesRecord) => number>()
  readonly #handlers = new Map<GraphNode, AnyHandler>()
  readonly #stores = new Map<StoreSpec, Store>()
  readonly #commitCallbacks: (() => void)[] = []
  #schedules: Schedule[] = []
  readonly #time = { nowMs: 0, streamTimeMs: -1 }
  /** The stages after the first that have a processor, which may follow stream time. */
  readonly #processorStages = new Set<number>()
  #droppedCount = 0
  #replayed: { readonly node: GraphNode; readonly replay: Replay } | undefined

  /** Opens the stores and initializes the processors. */
  constructor(options: TaskOptions, nowMs: number) {
    this.#options = options
    const isStateful = options.subtopology.nodes.some(({ stores }) => stores().length > 0)
    if (isStateful && options.hasUnsortedKeys !== undefined) this.#keyOrder = new FieldOrderCheck()
    this.#time.nowMs = nowMs
    const clock = options.clock ?? options.drainingClock
    if (clock !== undefined && clock.bufferPlans.length > 0)
      this.buffers = new TaskBuffers(clock.bufferPlans, {
        open: (spec) => this.#open(spec),
        clockOf: (node) => this.#clockOf(node) ?? clock,
        missesOf: options.missesOf,
        hasCapacity: options.hasCapacity ?? (() => true),
        isTooFarAhead: (timestampMs) => this.#isTooFarAhead(timestampMs),
      })
    // Children are initialized before their parents, but must commit after them.
    for (const node of options.subtopology.nodes) this.#handlerOf(node)
    this.#commitCallbacks.reverse()
  }

  /** The number of records dropped so far, for example because they were late or lacked a required key. */
  get droppedCount(): number {
    return this.#droppedCount
  }

  /** The highest timestamp read so far, or -1 before the first record. */
  get streamTimeMs(): number {
    return this.#time.streamTimeMs
  }

  /** The logs of the joins that look up tables by time. */
  lookupLogs(): readonly LookupLog[] {
    return [...this.#stores.values()].flatMap((store) =>
      store instanceof TableStore || store instanceof VersionedStore ? store.lookupLogs : [],
    )
  }

  /** The time of the next wall-clock punctuation, or Infinity. */
  get nextPunctuationMs(): number {
    const schedules = this.#schedules.filter(({ time }) => time === 'wall-clock')
    return Math.min(...schedules.map(({ nextMs }) => nextMs))
  }

  /** True if a wall-clock punctuation is due, so that the caller should call `punctuate`. */
  isPunctuationDue(nowMs: number): boolean {
    this.#updateWallClock(nowMs)
    return this.#schedules.some(({ time, nextMs }) => time === 'wall-clock' && nextMs <= nowMs)
  }

  /**
   * Returns a record's event time, or -1 if it has none that may move a watermark: the time is too far ahead, or the
   * timestamp extractor fails or has no value to read. `nowMs` is called only if the last known time does not decide that.
   */
  eventTimeOf(topic: string, record: BytesRecord, nowMs: () => number, time?: TopicTime): number {
    const timeOf = time === undefined ? this.#timestampExtractors.get(topic) : time.timeOf
    const timestampMs = timeOf?.(record) ?? record.timestampMs
    if (this.#isTooFarAhead(timestampMs)) this.#updateWallClock(nowMs())
    return this.#isTooFarAhead(timestampMs) ? -1 : timestampMs
  }

  #isTooFarAhead(timestampMs: number): boolean {
    return timestampMs > this.#presentMs() + aheadMsMax
  }

  #presentMs(): number {
    return Math.max(this.#time.nowMs, this.#options.presentMs ?? 0)
  }

  /** Processes one record, then runs the stream-time punctuations that are due. */
  process(topic: string, record: BytesRecord, nowMs: number): void {
    this.#updateWallClock(nowMs)
    const sources = this.#sources.get(topic)
    if (sources === undefined) throw new TopologyError(`no operator of this task reads ${topic}`)
    for (const source of sources) source(record)
    if (this.#schedules.length > 0) this.#punctuate('stream', this.#time.streamTimeMs, 0)
    if (this.#processorStages.size > 0) this.#deferPunctuations()
  }

  /** Passes a record to the operator that had dropped it, and emits the final results that it corrects. */
  replay(node: GraphNode, record: StreamRecord<unknown, unknown>, replay: Replay): void {
    const clock = this.#clockOf(node)
    clock?.advance()
    this.#replayed = { node, replay }
    try {
      this.#handlerOf(node)(record)
    } finally {
      this.#replayed = undefined
    }
    clock?.advance()
  }

  #deferPunctuations(): void {
    const { streamTimeMs } = this.#time
    for (const stage of this.#processorStages)
      this.#options.queues?.defer(0, stage, () => {
        this.#punctuate('stream', streamTimeMs, stage)
      })
  }

  /** Runs the wall-clock punctuations that are due. */
  punctuate(nowMs: number): void {
    this.#updateWallClock(nowMs)
    this.#punctuate('wall-clock', nowMs)
  }

  /**
   * Emits the cached table changes, then flushes the stores. Throws an `OperatorError` if a row is too large or fails
   * to serialize. The next call writes the remaining rows.
   */
  commit(): void {
    for (const commit of this.#commitCallbacks) commit()
    for (const [spec, store] of this.#stores) {
      try {
        store.flush()
      } catch (error) {
        throw this.#flushError(spec, store, error)
      }
    }
  }

  #flushError(spec: StoreSpec, store: Store, error: unknown): unknown {
    const owner = this.#options.subtopology.nodes.find((node) => node.stores().includes(spec))
    if (!(error instanceof RowTooLargeError))
      return toOperatorError(owner?.name ?? spec.name, 'write', error)
    const key = store.readRow(error.key, error.value)[0]?.key ?? textOf(error.key)
    const keyText = JSON.stringify(key).slice(0, keyLengthShown)
    const cause = new Error(`the row of ${keyText} in the store ${spec.name} ${error.message}`, {
      cause: error,
    })
    return toOperatorError(owner?.name ?? spec.name, 'write', cause)
  }

  /** Returns the task's store or global store with this name, or undefined if there is none. */
  store(name: string): Store | undefined {
    for (const [spec, store] of this.#stores) if (spec.name === name) return store
    return this.#options.globals?.store(name)
  }

  #open<S extends Store>(spec: StoreSpec<S>): S {
    const opened = this.#stores.get(spec) ?? this.#options.globals?.openedStore(spec)
    if (opened !== undefined) return opened as S // this same spec opened the store
    const { rows, rowsMax, hasUnsortedKeys, checksEachWrite } = this.#options
    const store = spec.open({ rows: rows(spec), rowsMax, hasUnsortedKeys, checksEachWrite })
    this.#stores.set(spec, store)
    return store
  }

  #historyOf<A>(spec: StoreSpec<History<A>>, graceMs: number): History<A> | undefined {
    const planned = this.#options.histories?.get(spec)
    if (planned === undefined) return undefined
    const history = this.#open(spec)
    history.keepsMs = planned.delayMs + graceMs
    history.wallMs = () => this.#time.nowMs
    history.isByTime = planned.isByTime
    return history
  }

  /** Returns the store for `spec`, if this task has opened it. */
  openedStore(spec: StoreSpec): Store | undefined {
    return this.#stores.get(spec)
  }

  #handlerOf(node: GraphNode): AnyHandler {
    const known = this.#handlers.get(node)
    if (known !== undefined) return known
    const children = node.children.map((child) => {
      const own = this.#handlerOf(child)
      const handler = this.buffers?.connect(node, child, own) ?? own
      return this.#options.queues?.connect(node, child, handler) ?? handler
    })
    let received: StreamRecord<unknown, unknown> | undefined
    const drop: OperatorContext<unknown, unknown>['drop'] = (reason, record = received, missed) => {
      this.#droppedCount++
      if (reason === undefined) return
      // A late row stems from the task's current input, although the join has not received it.
      const isCurrent =
        record === received || reason === lateRowReason || node.role.type === 'source'
      const isFromInput = isCurrent && this.#clockOf(node)?.isFiring !== true
      this.#options.onDropped?.(node.name, reason, { record, isFromInput, missed })
    }
    const run = startOperator(node, { ...this.#contextOf(node, children), drop })
    const checkKey = this.#options.keyCheckOf?.(node.name)
    const process: AnyHandler = (record) => {
      received = record
      if (checkKey !== undefined && this.#clockOf(node)?.isFiring !== true) checkKey()
      try {
        run(record)
      } catch (error) {
        throw toRecordError(node.name, error, record)
      }
    }
    this.#handlers.set(node, process)
    const { role } = node
    if (role.type === 'source') {
      const sources = this.#sources.get(role.topic) ?? []
      // Although children are initialized first, sources are still reached in creation order.
      this.#sources.set(role.topic, [
        ...sources,
        this.#options.clock?.stamping(node, process) ?? process,
      ])
      if (role.timeOf !== undefined) this.#timestampExtractors.set(role.topic, role.timeOf)
    }
    return process
  }

  #clockOf(node: GraphNode): TaskClock | undefined {
    const { clock, queues } = this.#options
    return clock?.ofStage(queues?.stages.stageOf(node) ?? 0)
  }

  #contextOf(
    node: GraphNode,
    children: readonly AnyHandler[],
  ): Omit<OperatorContext<unknown, unknown>, 'drop'> {
    const names = new Map(node.children.map((child, at) => [child.name, children[at]]))
    const { onEventTime, queues } = this.#options
    const clock = this.#clockOf(node)
    const stage = queues?.stages.stageOf(node) ?? 0
    const stageTime = queues?.timeOf(stage)
    if (stage > 0 && node.kind === 'process') this.#processorStages.add(stage)
    const timers = node.time.hasTimers === true ? clock : undefined
    const forward = forwardToAll(children)
    return {
      forward: timers?.guard(node, forward) ?? this.buffers?.sorting(node, forward) ?? forward,
      watermark: (clock?.hasUndeclaredDelay(node) === true ? clock : timers)?.watermarkOf(node),
      looksUpByTime: this.#options.timePlan?.looksUpByTime(node) === true,
      tableDelayMs: clock?.tableDelayMsOf(node) ?? 0,
      forwardTo: (name, record) => {
        const child = names.get(name)
        if (child === undefined) {
          const known = ['none', ...names.keys()].slice(names.size === 0 ? 0 : 1).join(', ')
          throw new TopologyError(`${node.name} has no child ${name}: it has ${known}`)
        }
        child(record)
      },
      replay: () => (this.#replayed?.node === node ? this.#replayed.replay : undefined),
      stampMs: clock?.stampsOf(node) ?? (() => this.#time.streamTimeMs),
      emit: this.#options.emit,
      open: (spec) => this.#open(spec),
      historyOf: (spec, graceMs) => this.#historyOf(spec, graceMs),
      pastOf: (spec) => this.buffers?.pastOf(node, spec),
      time: stageTime === undefined ? this.#time : timeOfStage(this.#time, stageTime),
      advance: (timestampMs, isEventTime) => {
        onEventTime?.(isEventTime && !this.#isTooFarAhead(timestampMs) ? timestampMs : -1)
        if (timestampMs > this.#time.streamTimeMs) this.#time.streamTimeMs = timestampMs
        if (stageTime !== undefined) stageTime.streamTimeMs = this.#time.streamTimeMs
      },
      schedule: (punctuation, call) => this.#schedule(node.name, { ...punctuation, stage }, call),
      keyOrder: this.#keyOrder,
      misses: this.#options.missesOf?.(node.name),
      missesOf: this.#options.missesOf,
      isTooFarAhead: (timestampMs) => this.#isTooFarAhead(timestampMs),
      isFuture: (timestampMs) =>
        this.#options.timePlan !== undefined && timestampMs > this.#presentMs(),
      isAheadOfStamp: (timestampMs) =>
        clock !== undefined && clock.stampMs >= 0 && timestampMs > clock.stampMs,
      partition: this.#options.partition,
      hasChildren: children.length > 0,
      isForgiving:
        this.#options.continuesAfterError ||
        node.stores().some((spec) => this.buffers?.isDelayed(spec) === true),
      isCaching: this.#options.isCaching,
      mayDefer:
        this.#options.checksEachWrite !== true &&
        node.time.history !== undefined &&
        this.#options.timePlan?.leadsOnlyToOutput(node) === true,
      onCommit: (call) => {
        this.#commitCallbacks.push(call)
      },
    }
  }

  #schedule(
    name: string,
    punctuation: Punctuation & Pick<Schedule, 'stage'>,
    call: (nowMs: number) => void,
  ): { cancel(): void } {
    const { everyMs, time, startMs } = punctuation
    if (!Number.isSafeInteger(everyMs) || everyMs < 1) {
      throw new TopologyError(
        `${name} scheduled a punctuation every ${String(everyMs)} ms: expected an integer of at least 1`,
      )
    }
    if (!['stream', 'wall-clock'].includes(time)) {
      throw new TopologyError(
        `${name} scheduled a punctuation with time ${JSON.stringify(time)}: expected 'stream' or 'wall-clock'`,
      )
    }
    const first = time === 'stream' ? 0 : this.#time.nowMs + everyMs
    const schedule = { ...punctuation, call, nextMs: startMs ?? first }
    this.#schedules.push(schedule)
    return {
      cancel: () => {
        this.#schedules = this.#schedules.filter((other) => other !== schedule)
      },
    }
  }

  /**
   * Updates the wall-clock time. If the clock stepped backward, each punctuation keeps its remaining delay. A
   * punctuation with a `startMs` instead stays aligned to that start time.
   */
  #updateWallClock(nowMs: number): void {
    const backMs = this.#time.nowMs - nowMs
    this.#time.nowMs = nowMs
    if (backMs <= 0) return
    for (const schedule of this.#schedules) {
      const { time, startMs, everyMs, nextMs } = schedule
      if (time !== 'wall-clock' || nextMs === startMs) continue
      schedule.nextMs -=
        startMs === undefined ? backMs : Math.floor((nextMs - nowMs) / everyMs) * everyMs
    }
  }

  /** Runs the punctuations that are due. Several missed intervals result in one call. */
  #punctuate(time: Punctuation['time'], nowMs: number, stage?: number): void {
    for (const schedule of this.#schedules) {
      if (schedule.time !== time || schedule.nextMs > nowMs) continue
      if (stage !== undefined && schedule.stage !== stage) continue
      const missedCount = Math.floor((nowMs - schedule.nextMs) / schedule.everyMs)
      schedule.nextMs += (missedCount + 1) * schedule.everyMs
      schedule.call(nowMs)
    }
  }
}

function timeOfStage(task: TaskTime, stage: Pick<TaskTime, 'streamTimeMs'>): TaskTime {
  return {
    get nowMs() {
      return task.nowMs
    },
    get streamTimeMs() {
      return stage.streamTimeMs
    },
  }
}

/** Initializes an operator. An invalid user processor, such as a class instead of a function, fails here. */
function startOperator(node: GraphNode, context: OperatorContext<unknown, unknown>): AnyHandler {
  try {
    return node.operator(context)
  } catch (cause) {
    if (!(cause instanceof TypeError)) throw cause
    throw new TopologyError(`${node.name} could not start: ${cause.message}`, { cause })
  }
}

/** Returns a handler that gives each child its own copy of a record. Most operators have one child and need no copy. */
function forwardToAll(children: readonly AnyHandler[]): AnyHandler {
  const [first, second] = children
  if (first === undefined) return () => undefined
  if (second === undefined) return first
  const last = children.at(-1) ?? first
  const others = children.slice(0, -1)
  return (record) => {
    for (const child of others) {
      const { key, value } = record
      child({ ...record, key: copyOf(key), value: copyOf(value) })
    }
    last(record)
  }
}
