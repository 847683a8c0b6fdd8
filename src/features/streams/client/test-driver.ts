/**
 * The test driver, which runs a topology without a broker or a real clock. Each topic has one partition, and
 * a single task runs all subtopologies. `pipe` returns once the record has been fully processed, including through
 * repartition topics, unless it waits for an asynchronous operator.
 */
import { Heap } from '../../../base/heap.ts'
import { allowOffline, type Serde, type Windowed } from '../../../base/serde.ts'
import { textOf, utf8 } from '../../../base/bytes.ts'
import { withSortedFields } from '../../../base/json-key.ts'
import { type KTable } from '../core/topology/builder/dsl.ts'
import { checkNames } from '../core/topology/builder/options.ts'
import { type Topic } from '../core/topology/operators/source-sink.ts'
import {
  noHeaders,
  type BytesRecord,
  type OutputRecord,
  type RecordHeader,
  type StreamRecord,
} from '../core/topology/record.ts'
import { MemoryRows } from '../core/topology/stores/rows.ts'
import { type StoreRow, type StoreSpec } from '../core/topology/stores/store.ts'
import { Task, type TaskOptions } from '../core/topology/task.ts'
import { DriverTime } from '../core/topology/time/driver-time.ts'
import { TopologyError, OperatorError } from '../core/topology/topology-error.ts'
import { type Topology } from '../core/topology/topology.ts'
import { CallPool, checkRetryOptions } from './async/call-pool.ts'
import { dropCodes } from './tasks/error-handler.ts'
import { TaskCalls } from './async/task-calls.ts'
import { refuseGaps, type TimeGap } from '../core/topology/time/time-gaps.ts'
import { TimePlan } from '../core/topology/time/time-plan.ts'
import { windowExpiredError } from './queries/store-query.ts'
import { type Clock } from '../../../ports/clock.ts'
import { type CallHost } from './async/run-call.ts'

/** The year 2100, so that a test can use any event time although its wall clock starts at 0. */
const presentMs = 4_102_444_800_000

/** An input record for `pipe`. The timestamp defaults to the driver's wall-clock time. */
export interface PipedRecord<K, V> {
  /** The key. Default: null. */
  readonly key?: K | undefined
  /** The value. Default: null, which is a tombstone for a table. */
  readonly value?: V | undefined
  /** The record timestamp, in ms since the Unix epoch. */
  readonly timestampMs?: number
  /** The record headers. Default: none. */
  readonly headers?: readonly RecordHeader[]
}

/** A record that the topology wrote. */
export interface ReadRecord<K = unknown, V = unknown> {
  /** The topic that the record was written to. */
  readonly topic: string
  /** The deserialized key, or `undefined` for null. */
  readonly key: K | undefined
  /** The deserialized value, or `undefined` for null. */
  readonly value: V | undefined
  /** The record timestamp, in ms since the Unix epoch. */
  readonly timestampMs: number
  /** The record headers. */
  readonly headers: readonly RecordHeader[]
}

/** A record that an application would write to its topic of dropped records, as its operator received it. */
export interface DriverDrop extends StreamRecord<unknown, unknown> {
  /** The operator that dropped it. */
  readonly operator: string
  /** The header `dead-letter-reason`, such as `late`. */
  readonly reason: string
}

/** Options of a `TopologyTestDriver`. */
export interface DriverOptions {
  /** The initial wall-clock time. Default: 0. */
  readonly startMs?: number
  /**
   * Simulates record caching: after each input record, tables emit only the last update of each
   * row. By default they emit every update.
   */
  readonly isCaching?: boolean
  /**
   * Maximum number of records that may return to a topic they already passed through, per call of
   * `pipe` or `advanceWallClock`. More are treated as an infinite loop. Default: 10,000.
   */
  readonly loopedCountMax?: number
  /**
   * As in `StreamsOptions`. With `watermarks`, all inputs count as idle between two calls of `pipe`.
   * Default: `watermarks`.
   */
  readonly time?: 'watermarks' | 'stream-time'
  /** With `follow-clock`, `advanceWallClock` moves the watermarks to the wall clock. Default: `wait`. */
  readonly whenIdle?: 'wait' | 'follow-clock'
  /** As in `StreamsOptions`. The driver checks only the gaps that are known at startup. */
  readonly acceptTimeGaps?: readonly TimeGap[]
}

/** The topics that a record has passed through, most recent first. */
interface TopicPath {
  readonly topic: string
  readonly before: TopicPath | undefined
  readonly length: number
}

interface Queue {
  readonly topic: string
  readonly records: {
    readonly record: BytesRecord
    readonly path: TopicPath
    readonly stampMs: number
  }[]
}

/** An application repeats a call indefinitely after a transient error. Without delays, that would hang the test. */
const repeatCountMax = 100

/**
 * Runs a topology synchronously in a test, without a broker. Each topic has one partition.
 *
 * @example
 * const driver = new TopologyTestDriver(builder.build())
 * driver.pipe(orders, { key: 'o1', value: { total: 120 }, timestampMs: 0 })
 * expect(driver.read('big-orders')).toMatchObject([{ key: 'o1' }])
 */
export class TopologyTestDriver {
  readonly #topology: Topology
  readonly #rows = new Map<string, MemoryRows>()
  readonly #task: Task
  /** Undefined with stream time, and if no operator has timers or a reorder buffer. */
  readonly #time: DriverTime | undefined
  /** True with watermarks, and if a call could change the order in which records reach a join. */
  readonly #isOrdered: boolean
  readonly #mayOvertake: boolean
  readonly #followsClock: boolean
  #followedMs = -1
  readonly #host = driverHost(() => this.#nowMs)
  readonly #pool: CallPool
  readonly #calls: TaskCalls<TopicPath> | undefined
  readonly #globals: Task | undefined
  readonly #internal: ReadonlySet<string>
  readonly #sources: ReadonlySet<string>
  readonly #queues = new Map<string, Queue>()
  /** The topics with queued records, ordered by the stamp and timestamp of their first record. */
  readonly #nonEmptyQueues = new Heap<Queue>(isBefore)
  /** Output for topics that the topology also reads. It is queued after the current record has been processed. */
  #feedback: { readonly record: OutputRecord; readonly stampMs: number }[] = []
  /** With `#isOrdered`, piped records wait here until they cannot overtake the previous one. */
  readonly #piped: { readonly topic: string; readonly record: BytesRecord }[] = []
  #unread: OutputRecord[] = []
  /** By record, because one may miss several windows. */
  readonly #dropped = new Map<object, DriverDrop>()
  /** The path of the record being processed. Undefined during a wall-clock punctuation. */
  #path: TopicPath | undefined
  #loopedCount = 0
  readonly #loopedCountMax: number
  #nowMs: number

  constructor(topology: Topology, options: DriverOptions = {}) {
    const names = ['startMs', 'isCaching', 'loopedCountMax', 'time', 'whenIdle', 'acceptTimeGaps']
    checkNames('TopologyTestDriver', options, names)
    this.#topology = topology
    this.#nowMs = options.startMs ?? 0
    this.#loopedCountMax = options.loopedCountMax ?? 10_000
    this.#internal = new Set(topology.internalTopics.map(({ name }) => name))
    this.#sources = new Set(topology.subtopologies.flatMap((part) => part.sourceTopics))
    const common: Omit<TaskOptions, 'subtopology'> = {
      partition: 0,
      emit: (record) => {
        this.#collectOutput(record)
      },
      rows: (store) => this.#rowsOf(store),
      onDropped: (operator, cause, { record }) => {
        const reason = dropCodes[cause]
        if (record && reason !== undefined)
          this.#dropped.set(record, { ...record, operator, reason })
      },
      checksEachWrite: true,
      rowsMax: 0, // no caching: each row is deserialized again, as after a restart
      continuesAfterError: true,
      presentMs,
      isCaching: options.isCaching ?? false,
    }
    const { globals, subtopologies } = topology
    for (const serdes of topology.serdes()) allowOffline(serdes)
    this.#globals = globals && new Task({ ...common, subtopology: globals }, this.#nowMs)
    const nodes = subtopologies.flatMap((part) => part.nodes)
    const order = new Map(topology.nodes.map((node, at) => [node, at]))
    nodes.sort((one, other) => (order.get(one) ?? 0) - (order.get(other) ?? 0))
    checkRetryOptions(topology)
    this.#pool = new CallPool(topology, this.#host)
    const plan = new TimePlan(topology)
    if (options.time !== 'stream-time') refuseGaps(plan.gaps, options.acceptTimeGaps ?? [])
    const isTimed =
      options.time !== 'stream-time' &&
      (plan.reorder.buffers.length > 0 || nodes.some(({ time }) => time.hasTimers === true))
    this.#time = isTimed ? new DriverTime(topology, plan, nodes) : undefined
    this.#mayOvertake =
      subtopologies.length > 1 || [...this.#sources].some((topic) => plan.isOwnOutput(topic))
    this.#followsClock = options.whenIdle === 'follow-clock'
    const clock = this.#time?.clock
    this.#calls = TaskCalls.of(nodes, this.#pool, clock)
    const hasJoin = nodes.some(
      ({ time }) =>
        time.table !== undefined || (time.needsOrder === true && time.hasTimers !== true),
    )
    this.#isOrdered = isTimed || (hasJoin && this.#calls !== undefined)
    this.#task = new Task(
      {
        ...common,
        subtopology: { nodes },
        globals: this.#globals,
        queues: this.#calls?.queues,
        ...(options.time !== 'stream-time' && { timePlan: plan, histories: plan.histories }),
        clock,
      },
      this.#nowMs,
    )
  }

  /** The driver's wall clock. */
  get nowMs(): number {
    return this.#nowMs
  }

  /**
   * Sends a record to a source topic and processes it through the whole topology. Throws
   * `TopologyError` if it detects an infinite loop.
   */
  pipe<K, V>(topic: Topic<K, V>, record: PipedRecord<K, V>): void {
    const { key, value, timestampMs = this.#nowMs, headers = noHeaders } = record
    allowOffline(topic)
    this.#resetLoopDetection()
    const bytes = {
      key: key === undefined ? undefined : topic.key.serialize(key),
      value: value === undefined ? undefined : topic.value.serialize(value),
      timestampMs,
      headers,
    }
    if (this.#isOrdered) this.#piped.push({ topic: topic.name, record: bytes })
    else this.#send(topic.name, bytes)
    this.#drainQueues()
  }

  /**
   * Waits for the calls of asynchronous operators and processes their results. Retries run without
   * their backoff. Rejects with the `OperatorError` of a record that fails; call it again to continue.
   */
  async settle(): Promise<void> {
    const queues = this.#calls?.queues
    this.#drainQueues()
    while (queues !== undefined && queues.size > 0) {
      if (!queues.isReady) {
        await this.#pool.ended.wait()
        continue
      }
      queues.advance()
      queues.runNext()
      this.#path = queues.origin
      this.#finishStep()
      this.#drainQueues()
    }
  }

  /** Advances the wall clock, runs the punctuations that are due, and times out the calls that exceed `timeoutMs`. */
  advanceWallClock(ms: number): void {
    this.#nowMs += ms
    this.#host.fireTimers()
    this.#resetLoopDetection()
    if (this.#followsClock) this.#followedMs = this.#nowMs
    this.#task.punctuate(this.#nowMs)
    this.#finishStep()
    this.#drainQueues()
  }

  /** Returns the records written to a topic since the last read, deserialized with the topic's serdes. */
  read<K, V>(topic: Topic<K, V>): readonly ReadRecord<K, V>[]
  /**
   * Returns the records written to a topic since the last read, deserialized with the serdes that
   * wrote them.
   */
  read(topic: string): readonly ReadRecord[]
  read(topic: Topic<unknown, unknown> | string): readonly ReadRecord[] {
    this.#checkSettled()
    const name = typeof topic === 'string' ? topic : topic.name
    const serdes = typeof topic === 'string' ? undefined : topic
    const records = this.#unread.filter((record) => record.topic === name)
    this.#unread = this.#unread.filter((record) => record.topic !== name)
    return records.map((record) => decoded(record, serdes))
  }

  /** Returns the records written to any topic since the last read, in order. */
  readAll(): readonly ReadRecord[] {
    this.#checkSettled()
    const records = this.#unread
    this.#unread = []
    return records.map((record) => decoded(record, undefined))
  }

  /** Returns the late and other dropped records so far, in order. */
  dropped(): readonly DriverDrop[] {
    return [...this.#dropped.values()]
  }

  /** Returns a read-only view of a state store, identified by its name or its table. */
  store<K = unknown, V = unknown>(
    table: string | KTable<K, V>,
  ): {
    /** Returns all rows of the store. */
    readonly all: () => readonly StoreRow<K, V>[]
    /** Returns the value of a key, or `undefined`. For a window store, also pass the window start. Throws `WINDOW_EXPIRED` like `StoreView.get`. */
    readonly get: (
      key: K extends Windowed<infer I> ? I : K,
      windowStartMs?: number,
    ) => V | undefined
  } {
    const name = typeof table === 'string' ? table : table.plan.rows.store()?.name
    const store = name === undefined ? undefined : this.#task.store(name)
    const rows = name === undefined ? undefined : this.#rows.get(name)
    if (store === undefined || rows === undefined) {
      throw new TopologyError(
        `there is no store ${name ?? 'for this table'}: materialize the operator's result, as in { store: 'counts' }`,
      )
    }
    const all = (): readonly StoreRow<K, V>[] =>
      [...rows.entries()].flatMap(([key, value]) => store.readRow(key, value) as StoreRow<K, V>[]) // the table's own store
    const get = (key: unknown, windowStartMs?: number): V | undefined => {
      if (windowStartMs !== undefined && name !== undefined) {
        const time = { fromMs: windowStartMs, toMs: windowStartMs }
        const isExpired = windowStartMs < (store.keptFromMs ?? -Infinity)
        if (isExpired && store.find?.(key as never, time).length === 0)
          throw windowExpiredError(name, windowStartMs)
      }
      return all().find((row) => isRowOf(row.key, key, windowStartMs))?.value
    }
    return { all, get }
  }

  /** Describes the topology as text or as a Mermaid diagram. */
  describe(form: 'text' | 'mermaid' = 'text'): string {
    return this.#topology.describe(form)
  }

  /** Without this check, a test that expects no output would pass by accident. */
  #checkSettled(): void {
    if ((this.#calls?.queues.size ?? 0) > 0)
      throw new TopologyError(
        'records are waiting for an asynchronous operator: await driver.settle() before reading',
      )
  }

  #resetLoopDetection(): void {
    this.#path = undefined
    this.#loopedCount = 0
  }

  #stampOf(topic: string, record: BytesRecord): number {
    return (
      this.#time?.stamp(topic, (time) =>
        this.#task.eventTimeOf(topic, record, () => this.#nowMs, time),
      ) ?? -1
    )
  }

  #send(topic: string, record: BytesRecord, stampMs = this.#stampOf(topic, record)): void {
    const isGlobal = this.#isGlobal(topic)
    if (isGlobal && this.#globals !== undefined) {
      this.#globals.process(topic, record, this.#nowMs)
      this.#globals.commit()
    }
    if (!this.#sources.has(topic)) {
      if (isGlobal) return
      const known = [...this.#sources].filter((name) => !this.#internal.has(name)).join(', ')
      throw new TopologyError(`the topology does not read ${topic}: it reads ${known}`)
    }
    let queue = this.#queues.get(topic)
    if (queue === undefined) {
      queue = { topic, records: [] }
      this.#queues.set(topic, queue)
    }
    const path = { topic, before: this.#path, length: (this.#path?.length ?? 0) + 1 }
    // A path that is longer than the number of topics has visited one of them twice.
    if (path.length > this.#sources.size && ++this.#loopedCount > this.#loopedCountMax)
      throw infiniteLoopError(path, this.#loopedCountMax)
    queue.records.push({ record, path, stampMs })
    if (queue.records.length === 1) this.#nonEmptyQueues.push(queue)
  }

  /** Processes the queued records one at a time, always from the topic whose first record is the oldest. */
  #drainQueues(): void {
    while (this.#calls?.hasCapacity() !== false) {
      const queue = this.#nonEmptyQueues.peek()
      if (queue === undefined) {
        if (this.#refill()) continue
        return
      }
      const [first] = queue.records
      if (first !== undefined)
        this.#time?.advance(queue.topic, first.stampMs, (time) =>
          this.#task.eventTimeOf(queue.topic, first.record, () => this.#nowMs, time),
        )
      this.#nonEmptyQueues.pop()
      const next = queue.records.shift()
      if (queue.records.length > 0) this.#nonEmptyQueues.push(queue)
      if (next === undefined) continue
      this.#path = next.path
      if (this.#calls !== undefined) this.#calls.queues.origin = next.path
      this.#task.process(queue.topic, next.record, this.#nowMs)
      this.#finishStep()
    }
  }

  /** Advances the watermarks or, once they cannot advance, queues the next piped record. Returns false if there is none. */
  #refill(): boolean {
    if (this.#time?.follow(this.#followedMs) === true) {
      this.#finishStep()
      return true
    }
    // A record must not overtake one that awaits a call on its way to a repartition topic.
    if (this.#mayOvertake && (this.#calls?.queues.size ?? 0) > 0) return false
    const piped = this.#piped.shift()
    if (piped === undefined) return false
    this.#resetLoopDetection()
    this.#send(piped.topic, piped.record)
    return true
  }

  /** Commits, and queues the output that the topology reads again. */
  #finishStep(): void {
    this.#calls?.queues.advance()
    this.#task.commit()
    this.#task.buffers?.purge()
    const records = this.#feedback
    this.#feedback = []
    for (const { record, stampMs } of records) this.#send(record.topic, record, stampMs)
  }

  #collectOutput(record: OutputRecord): void {
    const { topic } = record
    if (!this.#internal.has(topic)) this.#unread.push(record)
    if (this.#isGlobal(topic) || this.#sources.has(topic))
      this.#feedback.push({ record, stampMs: this.#stampOf(topic, record) })
  }

  #isGlobal(topic: string): boolean {
    return this.#topology.globals?.sourceTopics.includes(topic) === true
  }

  #rowsOf(store: StoreSpec): MemoryRows {
    return this.#rows.getOrInsertComputed(store.name, () => new MemoryRows())
  }
}

function isBefore({ records: [one] }: Queue, { records: [other] }: Queue): boolean {
  if (one === undefined || other === undefined) return one !== undefined
  if (one.stampMs !== other.stampMs) return one.stampMs < other.stampMs
  return one.record.timestampMs < other.record.timestampMs
}

/** Creates the error for an infinite loop. It lists the end of the path, back to the first repeated topic. */
function infiniteLoopError(path: TopicPath, countMax: number): TopologyError {
  const topics: string[] = []
  for (let at: TopicPath | undefined = path; at !== undefined; at = at.before) {
    const known = topics.indexOf(at.topic)
    topics.unshift(at.topic)
    if (known !== -1) {
      topics.splice(known + 2)
      break
    }
  }
  return new TopologyError(
    `the topology feeds its output back to itself through ${topics.join(' → ')}: stopped after ${countMax} records as a probable infinite loop. Write to another topic, filter out finished records, or raise loopedCountMax`,
  )
}

function decoded(
  record: OutputRecord,
  given: Pick<Topic<unknown, unknown>, 'key' | 'value'> | undefined,
): ReadRecord {
  const { topic, key, value, timestampMs, headers } = record
  const serdes = given ?? (record.serdes as Partial<Topic<unknown, unknown>>) // a sink's serdes may have no deserializer
  allowOffline(serdes)
  const read = (serde: Partial<Serde<unknown>> | undefined, bytes: Uint8Array | undefined) =>
    bytes === undefined ? undefined : (serde?.deserialize?.(new Uint8Array(bytes)) ?? bytes)
  return {
    topic,
    key: read(serdes.key, key),
    value: read(serdes.value, value),
    timestampMs,
    headers,
  }
}

function isRowOf(row: unknown, key: unknown, windowStartMs: number | undefined): boolean {
  const text = (of: unknown): string => textOf(withSortedFields(utf8(JSON.stringify(of)), 0))
  if (windowStartMs === undefined) return text(row) === text(key)
  const window = row as { readonly key?: unknown; readonly startMs?: unknown } // a window store
  return window.startMs === windowStartMs && text(window.key) === text(key)
}

/** Time for the calls of `TopologyTestDriver`: retries do not wait, and time limits follow the driver's wall clock. */
function driverHost(nowMs: () => number): CallHost & { readonly fireTimers: () => void } {
  const timers = new Set<{ readonly atMs: number; readonly work: () => void }>()
  let isFiring = false
  const after: Clock['after'] = (delayMs, work) => {
    // A function that has timed out gets no further time to clean up.
    const timer = { atMs: nowMs() + (isFiring ? 0 : delayMs), work }
    timers.add(timer)
    return {
      cancel: () => {
        timers.delete(timer)
      },
    }
  }
  return {
    cluster: {
      ports: { clock: { nowMs, wallMs: nowMs, after } },
      waits: { clusterReason: () => undefined },
    },
    backOff: async ({ operator, error, step, earlierCount }) => {
      if (step.type === 'repeat' && earlierCount >= repeatCountMax)
        throw new OperatorError(operator, 'process', error)
      return Promise.resolve()
    },
    onAbandoned: () => undefined,
    fireTimers: () => {
      isFiring = true
      for (const timer of timers) if (timer.atMs <= nowMs() && timers.delete(timer)) timer.work()
      isFiring = false
    },
  }
}
