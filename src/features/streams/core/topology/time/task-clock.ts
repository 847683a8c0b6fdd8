/**
 * The event-time clock of one task. The runtime says how far each input has advanced, and the clock moves there in
 * steps, from one due timer to the next. An operator thus receives an upstream timer's results before its own watermark
 * passes them.
 */
import { assert, present } from '../../../../../base/assert.ts'
import { type GraphNode } from '../graph.ts'
import { type RecordHandler, type Timer, type Watermark } from '../operator.ts'
import { toOperatorError, toRecordError } from '../topology-error.ts'
import { type TimePlan } from './time-plan.ts'
import { type BufferPlan } from '../reorder/reorder-plan.ts'

/** See `ReorderBuffer`. */
interface ClockedBuffer {
  readonly next: () => { readonly tryRelease: () => boolean } | undefined
}

interface NodeTimer {
  readonly node: GraphNode
  readonly timer: Timer
  readonly inputs: readonly ClockInput[]
  readonly delayMs: number
}

/** The time of one input of a `TaskClock`: a time of an input topic, or a lane of a reorder buffer. */
export interface ClockInput {
  ms: number
  /** Where `TaskClock.advance` moves `ms`. */
  targetMs: number
  /** The highest stamp that is certain to precede the remaining records. Only reorder buffers need it. */
  passableMs: number
  /** Replaces `passableMs` in the stage that has the lane. */
  ofLane: (() => number) | undefined
}

/** The `passableMs` that lets no record pass, not even one from before the first watermark. */
export const nothingPassableMs = -3

export class TaskClock {
  /** The stamp of the record being processed, or -1. */
  stampMs = -1
  /** True if the last `advance` has left due entries in a reorder buffer, because too many calls were in progress. */
  hasDueEntries = false
  readonly bufferPlans: readonly BufferPlan[]
  readonly #buffers: ClockedBuffer[] = []
  readonly #plan: TimePlan
  readonly #topics: ReadonlyMap<string, ClockInput>
  readonly #inputs: ClockInput[]
  readonly #nodes: ReadonlyMap<GraphNode, readonly ClockInput[]>
  readonly #timers: NodeTimer[] = []
  readonly #onError: (error: unknown) => void
  /** The clock of the next stage, if the task has asynchronous operators. */
  #next: TaskClock | undefined
  #isFiring = false

  /** `onError` receives the errors of timers, and throws if the task must stop. */
  constructor(
    plan: TimePlan,
    task: { readonly nodes: readonly GraphNode[]; readonly topics: readonly string[] },
    onError: (error: unknown) => void,
  ) {
    this.#plan = plan
    this.#onError = onError
    const secondary = task.topics.flatMap((topic) => plan.secondaryTimesOf(topic))
    this.bufferPlans = plan.reorder.buffersAt(task.nodes)
    const lanes = this.bufferPlans.flatMap((buffer) => buffer.lanes.map(({ clock }) => clock))
    const names = [...task.topics, ...secondary.map(({ name }) => name), ...lanes]
    this.#topics = new Map(
      names.map((name) => [
        name,
        { ms: -1, targetMs: -1, passableMs: nothingPassableMs, ofLane: undefined },
      ]),
    )
    this.#inputs = [...this.#topics.values()]
    this.#nodes = new Map(
      task.nodes.map((node) => [node, this.inputs(plan.reorder.clocksOf(node))]),
    )
  }

  /** True while a timer fires, or a reorder buffer releases an entry. */
  get isFiring(): boolean {
    return this.#isFiring
  }

  /** Returns the clock of a stage (`async/stage-queues.ts`). This one is that of stage 0. */
  ofStage(stage: number): TaskClock {
    if (stage === 0) return this
    const task = { nodes: [...this.#nodes.keys()], topics: [...this.#topics.keys()] }
    this.#next ??= new TaskClock(this.#plan, task, this.#onError)
    return this.#next.ofStage(stage - 1)
  }

  /** Returns the time of each input and, if the task has reorder buffers, then the `passableMs` of each. */
  inputTimesMs(): readonly number[] {
    const timesMs = this.#inputs.map(({ ms }) => ms)
    if (this.bufferPlans.length === 0) return timesMs
    for (const input of this.#inputs)
      timesMs.push(Math.min(lowestPassableMs([input]), this.#isFiring ? input.ms - 1 : Infinity))
    return timesMs
  }

  /** Advances to the `inputTimesMs` that the previous stage has or once had. */
  follow(timesMs: readonly number[]): void {
    for (const [at, input] of this.#inputs.entries()) {
      if (input.ofLane !== undefined) continue
      input.targetMs = timesMs[at] ?? -1
      input.passableMs = timesMs[this.#inputs.length + at] ?? nothingPassableMs
    }
    this.advance()
  }

  input(topic: string): ClockInput {
    return present(this.#topics.get(topic), `the clock of ${topic}`)
  }

  /** Omits the topics of which the task has no partition. */
  inputs(names: readonly string[]): readonly ClockInput[] {
    return names.flatMap((name) => this.#topics.get(name) ?? [])
  }

  /** Upstream buffers must be added first. */
  addBuffer(buffer: ClockedBuffer): void {
    this.#buffers.push(buffer)
  }

  /** Returns the highest stamp that is certain to precede the records that reorder buffers have yet to pass to a node. */
  passableMsAt(node: GraphNode): number {
    return this.bufferPlans.length === 0 ? Infinity : lowestPassableMs(this.#inputsOf(node))
  }

  /** See `TimePlan.hasUndeclaredDelay`. */
  hasUndeclaredDelay(node: GraphNode): boolean {
    return this.#plan.hasUndeclaredDelay(node)
  }

  tableDelayMsOf({ time: { table } }: GraphNode): number {
    const ms = table === undefined ? 0 : this.#plan.delayMsBefore(table) + (table.time.delayMs ?? 0)
    return ms === Infinity ? 0 : ms
  }

  /** Returns a function that gives the stamp for a node's output. */
  stampsOf(node: GraphNode): () => number {
    const inputs = this.#inputsOf(node)
    return () => lowestMs(inputs)
  }

  /** Returns undefined if the node's records may have any timestamp. */
  watermarkOf(node: GraphNode): Watermark | undefined {
    const delayMs = this.#plan.delayMsBefore(node)
    if (delayMs === Infinity) return undefined
    const inputs = this.#inputsOf(node)
    return {
      nowMs: () => lowestMs(inputs) - delayMs,
      ofRecordMs: () => this.stampMs - delayMs,
      guard: (handler) => this.guard(node, handler),
      setTimer: (timer) => {
        const order = [...this.#nodes.keys()] // parents come first
        this.#timers.push({ node, timer, inputs, delayMs })
        this.#timers.sort((one, other) => order.indexOf(one.node) - order.indexOf(other.node))
      },
    }
  }

  /** Wraps the handler of a source that has a secondary time, so that its records are late only by that time. */
  stamping<K, V>(source: GraphNode, handler: RecordHandler<K, V>): RecordHandler<K, V> {
    const time = this.#plan.secondaryTimeOf(source)
    if (time === undefined) return handler
    const own = this.inputs([time.name])
    return (record) => {
      const primaryMs = this.stampMs
      this.stampMs = lowestMs(own)
      handler(record)
      this.stampMs = primaryMs
    }
  }

  /** Wraps an operator's `forward`, so that a timer's failed result can be skipped without losing its other results. */
  guard<K, V>(node: GraphNode, forward: RecordHandler<K, V>): RecordHandler<K, V> {
    return (record) => {
      try {
        forward(record)
      } catch (error) {
        if (!this.#isFiring) throw error
        this.#onError(toRecordError(node.name, error, record))
      }
    }
  }

  /** Moves every input to its target, and fires the timers and releases the buffered entries on the way. */
  advance(): void {
    assert(!this.#isFiring, 'a timer advances its own clock')
    this.stampMs = -1
    this.#reachTargets()
    this.hasDueEntries = false
    for (const buffer of this.#buffers) {
      for (let lane = buffer.next(); lane !== undefined; lane = buffer.next()) {
        this.#reachTargets()
        this.hasDueEntries ||= !lane.tryRelease()
        if (this.hasDueEntries) break
      }
      this.#reachTargets()
    }
  }

  /** Passes on a record of this node that has waited in a reorder buffer. It fails like the result of a timer. */
  release(node: GraphNode, stampMs: number, forward: () => void): void {
    const [outerMs, wasFiring] = [this.stampMs, this.#isFiring]
    this.stampMs = stampMs
    this.#isFiring = true
    try {
      forward()
    } catch (error) {
      this.#onError(toOperatorError(node.name, 'process', error))
    } finally {
      this.stampMs = outerMs
      this.#isFiring = wasFiring
    }
  }

  #reachTargets(): void {
    for (let next = this.#nextDue(); next !== undefined; next = this.#nextDue()) this.#fire(next)
    this.#moveTo(Infinity)
  }

  #nextDue(): NodeTimer | undefined {
    let first: NodeTimer | undefined
    let firstMs = Infinity
    for (const each of this.#timers) {
      const atMs = each.timer.dueMs() + each.delayMs
      if (atMs >= firstMs || !reaches(each.inputs, atMs)) continue
      first = each
      firstMs = atMs
    }
    return first
  }

  #fire({ node, timer, delayMs }: NodeTimer): void {
    const dueMs = timer.dueMs()
    this.#moveTo(dueMs + delayMs)
    this.#isFiring = true
    try {
      timer.fire(dueMs)
    } catch (error) {
      this.#onError(toOperatorError(node.name, 'process', error))
      if (timer.dueMs() <= dueMs) throw error // skipping it would repeat the failure endlessly
    } finally {
      this.#isFiring = false
    }
    assert(timer.dueMs() > dueMs, 'a timer is still due after it has fired')
  }

  #moveTo(ms: number): void {
    for (const input of this.#inputs) input.ms = Math.max(input.ms, Math.min(input.targetMs, ms))
  }

  #inputsOf(node: GraphNode): readonly ClockInput[] {
    return present(this.#nodes.get(node), `the clock of ${node.name}`)
  }
}

function reaches(inputs: readonly ClockInput[], ms: number): boolean {
  for (const input of inputs) if (input.targetMs < ms) return false
  return true
}

export function lowestMs(inputs: readonly ClockInput[]): number {
  let ms = Infinity
  for (const input of inputs) if (input.ms < ms) ms = input.ms
  return ms
}

export function lowestPassableMs(inputs: readonly ClockInput[]): number {
  let ms = Infinity
  for (const input of inputs) ms = Math.min(ms, input.ofLane?.() ?? input.passableMs)
  return ms
}
