/**
 * The calls of one task's asynchronous operators. They end in any order, and only mark their records as ready. The
 * operators after them run when the task asks for it, so never during a commit.
 */
import { type AsyncCall, type CallOutcome } from '../../core/topology/async/async-call.ts'
import { StageQueues } from '../../core/topology/async/stage-queues.ts'
import { type GraphNode } from '../../core/topology/graph.ts'
import { type StreamRecord } from '../../core/topology/record.ts'
import { type TaskClock } from '../../core/topology/time/task-clock.ts'
import { type CallPool } from './call-pool.ts'
import { runCall } from './run-call.ts'

/** The results that may wait behind a slow call, as a multiple of the concurrency. */
const waitingPerSlot = 16

interface OperatorCalls {
  unfinishedCount: number
  /** The last unfinished call for each key, if the operator orders its calls by key. */
  readonly lastByKey: Map<unknown, Promise<unknown>>
}

export class TaskCalls<Origin> {
  readonly queues: StageQueues<Origin>
  readonly #pool: CallPool
  readonly #operators = new Map<AsyncCall, OperatorCalls>()
  readonly #stop = new AbortController()
  readonly #waitingCountMax: number

  private constructor(nodes: readonly GraphNode[], pool: CallPool, clock: TaskClock | undefined) {
    this.#pool = pool
    this.queues = new StageQueues(nodes, this.#start.bind(this), clock)
    const slotCount = nodes.reduce((sum, { call }) => sum + (call?.concurrency ?? 0), 0)
    this.#waitingCountMax = this.queues.stages.isSerial ? 1 : waitingPerSlot * slotCount
  }

  /** Returns undefined if no node is asynchronous. */
  static of<Origin>(
    nodes: readonly GraphNode[],
    pool: CallPool,
    clock?: TaskClock,
  ): TaskCalls<Origin> | undefined {
    return nodes.some(({ call }) => call !== undefined)
      ? new TaskCalls(nodes, pool, clock)
      : undefined
  }

  /**
   * True if the task may read another record. The busy tasks share twice the concurrency, so that a free slot finds a
   * waiting call and a commit waits for only two rounds of calls.
   */
  hasCapacity(): boolean {
    for (const [call, { unfinishedCount }] of this.#operators)
      if (unfinishedCount * this.#pool.slotsOf(call).busyTaskCount >= 2 * call.concurrency)
        return false
    return this.queues.size < this.#waitingCountMax
  }

  /** Aborts the calls in progress, and starts none of the waiting ones. */
  close(): void {
    this.#stop.abort()
  }

  #start(
    call: AsyncCall,
    record: StreamRecord<unknown, unknown>,
    done: (outcome: CallOutcome) => void,
  ): void {
    const { signal } = this.#stop
    const slots = this.#pool.slotsOf(call)
    const own: OperatorCalls = this.#operators.get(call) ?? {
      unfinishedCount: 0,
      lastByKey: new Map(),
    }
    this.#operators.set(call, own)
    if (own.unfinishedCount++ === 0) slots.busyTaskCount++
    const run = async () =>
      slots.semaphore.run(async () => runCall(call, record, this.#pool.host, signal))
    const finish = (outcome: CallOutcome | undefined): void => {
      if (--own.unfinishedCount === 0) slots.busyTaskCount--
      if (own.lastByKey.get(key) === finished) own.lastByKey.delete(key)
      if (outcome !== undefined && !signal.aborted) done(outcome)
      this.#pool.ended.notify()
    }
    const key = call.ordersByKey ? identityOf(record.key) : undefined
    const finished = (own.lastByKey.get(key)?.then(run) ?? run()).then(finish, (error: unknown) => {
      finish({ ok: false, error })
    })
    if (key !== undefined) own.lastByKey.set(key, finished)
  }
}

/** A stream need not have a key serde. Different keys with the same identity only lose concurrency. */
function identityOf(key: unknown): unknown {
  if (typeof key !== 'object' || key === null) return key ?? undefined
  try {
    return JSON.stringify(key, (_, part: unknown) =>
      typeof part === 'bigint' ? String(part) : part,
    )
  } catch {
    return ''
  }
}
