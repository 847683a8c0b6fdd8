/**
 * The queues between the stages of a task that has asynchronous operators. Everything that enters a stage waits in one
 * queue, whether or not it needs a call, and carries the task's time. Each operator therefore sees the same records, in
 * the same order and at the same event time, as if every call had returned immediately.
 */
import { present } from '../../../../../base/assert.ts'
import { type GraphNode } from '../graph.ts'
import { type RecordHandler } from '../operator.ts'
import { type TaskClock } from '../time/task-clock.ts'
import { OperatorError, toRecordError } from '../topology-error.ts'
import { type StartCall } from './async-call.ts'

type Handler = RecordHandler<unknown, unknown>

interface Entry<Origin> {
  /** Undefined until the call has ended. */
  run: (() => void) | undefined
  readonly origin: Origin | undefined
  readonly streamTimeMs: number
  readonly stampMs: number
  readonly inputTimesMs: readonly number[]
  next: Entry<Origin> | undefined
}

interface Stage<Origin> {
  readonly clock: TaskClock | undefined
  streamTimeMs: number
  first?: Entry<Origin> | undefined
  last?: Entry<Origin> | undefined
}

interface Stages {
  readonly stageOf: (node: GraphNode) => number
  readonly count: number
  /** True if a store is used both before and after a call. The task must then finish each record before the next. */
  readonly isSerial: boolean
}

export class StageQueues<Origin = unknown> {
  readonly stages: Stages
  /** The input record that is being processed. The runtime sets it, and `runNext` restores it. */
  origin: Origin | undefined
  readonly #all: readonly Stage<Origin>[]
  readonly #startCall: StartCall
  #size = 0

  constructor(nodes: readonly GraphNode[], startCall: StartCall, clock?: TaskClock) {
    this.stages = planStages(nodes)
    this.#startCall = startCall
    this.#all = Array.from({ length: this.stages.count }, (_, stage) => ({
      clock: clock?.ofStage(stage),
      streamTimeMs: -1,
    }))
  }

  /** The number of waiting records. A task may commit only when it is 0. */
  get size(): number {
    return this.#size
  }

  /** True if `runNext` has a record to run. */
  get isReady(): boolean {
    return this.#all.some(({ first }) => first?.run !== undefined)
  }

  /** The stream time of a stage. The task sets that of stage 0. */
  timeOf(stage: number): { streamTimeMs: number } {
    return this.#stage(stage)
  }

  /** Returns the handler with which `parent` forwards to `child`. */
  connect(parent: GraphNode, child: GraphNode, handler: Handler): Handler {
    const [from, to] = [this.stages.stageOf(parent), this.stages.stageOf(child)]
    const { call } = child
    if (from === to) return handler
    if (call === undefined)
      return (record) => {
        this.defer(from, to, () => {
          handler(record)
        })
      }
    return (record) => {
      const entry = this.#enqueue(to)
      this.#startCall(call, record, (outcome) => {
        // V8 would allocate a function that is assigned directly to a property in its old generation.
        const run = (): void => {
          if (!outcome.ok) {
            const { error } = outcome
            throw error instanceof OperatorError ? toRecordError(child.name, error, record) : error
          }
          handler({ ...record, value: { input: record.value, result: outcome.result } })
        }
        entry.run = run
      })
    }
  }

  /** Calls `run` in the stage `to`, after everything that has left the stage `from` so far. */
  defer(from: number, to: number, run: () => void): void {
    if (from === to) run()
    else
      this.#enqueue(from + 1).run = () => {
        this.defer(from + 1, to, run)
      }
  }

  /** Advances each stage's clock to its next record, or to the previous stage if it has none. This fires timers. */
  advance(): void {
    for (let at = 1; at < this.#all.length; at++) {
      const { clock, first } = this.#stage(at)
      clock?.follow(first?.inputTimesMs ?? this.#stage(at - 1).clock?.inputTimesMs() ?? [])
    }
  }

  /** Passes one record to its operator, and throws if that or its call failed. Call `advance` first. */
  runNext(): void {
    const stage = present(
      this.#all.findLast(({ first }) => first?.run !== undefined),
      'a stage with a ready record',
    )
    const { run, next, origin, streamTimeMs, stampMs } = present(stage.first, 'a ready record')
    stage.first = next
    if (next === undefined) stage.last = undefined
    this.#size--
    this.origin = origin
    stage.streamTimeMs = streamTimeMs
    if (stage.clock !== undefined) stage.clock.stampMs = stampMs
    run?.()
  }

  #enqueue(to: number): Entry<Origin> {
    const { clock, streamTimeMs } = this.#stage(to - 1)
    const entry: Entry<Origin> = {
      run: undefined,
      // A timer's result does not come from the record that advanced the time.
      origin: clock?.isFiring === true ? undefined : this.origin,
      streamTimeMs,
      stampMs: clock?.stampMs ?? -1,
      inputTimesMs: clock?.inputTimesMs() ?? [],
      next: undefined,
    }
    const stage = this.#stage(to)
    if (stage.last === undefined) stage.first = entry
    else stage.last.next = entry
    stage.last = entry
    this.#size++
    return entry
  }

  #stage(at: number): Stage<Origin> {
    return present(this.#all[at], 'a stage')
  }
}

/**
 * Divides a task's nodes into _stages_. An asynchronous node is in a later stage than its parents, and nodes that share a
 * store are in the same stage. Records pass from one stage to the next in order (`stage-queues.ts`).
 */
export function planStages(nodes: readonly GraphNode[]): Stages {
  const callCount = nodes.filter(({ call }) => call !== undefined).length
  if (callCount === 0) return { stageOf: () => 0, count: 1, isSerial: false }
  const sharing = (node: GraphNode): readonly GraphNode[] =>
    nodes.filter((other) => other.stores().some((store) => node.stores().includes(store)))
  const shared = assignStages(nodes, callCount, sharing)
  // A join must at least know how far its other input has advanced.
  const joining = (node: GraphNode): readonly GraphNode[] =>
    nodes.filter(({ time }) => [time.table, time.reads, ...(time.sides ?? [])].includes(node))
  const stages = shared ?? assignStages(nodes, callCount, joining)
  const stageOf = (node: GraphNode): number => stages?.get(node) ?? 0
  return { stageOf, count: 1 + Math.max(...nodes.map(stageOf)), isSerial: shared === undefined }
}

/** Raises stages until all rules hold. Returns undefined if they contradict each other. */
function assignStages(
  nodes: readonly GraphNode[],
  stageMax: number,
  peersOf: (node: GraphNode) => readonly GraphNode[],
): ReadonlyMap<GraphNode, number> | undefined {
  const stages = new Map<GraphNode, number>()
  const pending = [...nodes]
  const raise = (node: GraphNode, stage: number): void => {
    if (stage <= (stages.get(node) ?? 0)) return
    stages.set(node, stage)
    pending.push(node)
  }
  for (const node of pending) {
    const stage = stages.get(node) ?? 0
    if (stage > stageMax) return undefined
    for (const child of node.children) raise(child, child.call === undefined ? stage : stage + 1)
    for (const peer of peersOf(node)) raise(peer, stage)
  }
  return stages
}
