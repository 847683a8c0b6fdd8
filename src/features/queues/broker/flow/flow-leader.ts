/**
 * Runs the flows of one `__scheduled` partition while this broker leads it. The dispatcher calls it in each round.
 * `features/queues/core/flow` makes the decisions, and `ticket-watcher.ts` and `ticket-discarder.ts` talk to other partitions.
 */
import { present } from '../../../../base/assert.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import {
  type ChangeFlowsRequest,
  type ChangeFlowsResponse,
  type FlowChange,
  type FlowChanged,
} from '../../core/api/flows.ts'
import { FlowAccess } from '../../core/flow/flow-access.ts'
import { decideFlowChange } from '../../core/flow/flow-changes.ts'
import { FlowGraph } from '../../core/flow/flow-graph.ts'
import { refOf } from '../../core/flow/flow-ids.ts'
import { expiryTimeOf, type JobRow } from '../../core/flow/flow-rows.ts'
import { FlowTable } from '../../core/flow/flow-table.ts'
import { isTicket, type Sender, ticketOf } from '../../core/schedule/entry.ts'
import { type Round } from '../../core/schedule/round.ts'
import { dueUpTo } from '../../core/schedule/schedule-clock.ts'
import { type Change } from '../schedule/changes.ts'
import { type ScheduleDeps } from '../schedule/schedule-deps.ts'
import { type ScheduleIndex } from '../schedule/schedule-index.ts'
import { FlowIndex } from './flow-index.ts'
import { type FollowUpContext, Passes } from './follow-up.ts'
import { TicketDiscarder } from './ticket-discarder.ts'
import { TicketWatcher } from './ticket-watcher.ts'

interface FlowLeaderOptions {
  readonly deps: ScheduleDeps
  readonly index: ScheduleIndex
  readonly partition: number
  /** Aborts when this broker no longer leads. */
  readonly signal: AbortSignal
  readonly change: <T>(change: Change<T>, deadlineAtMs: number) => Promise<Outcome<T>>
}

/** Tasks and expiry may take this share of a round, so that a large flow does not hold up requests. */
const backgroundLoadMax = 0.5
const taskCountMax = 200
const expiryCountMax = 500
/** Flows expire together, so that few rounds are needed for it. */
const expiryStepMs = 10_000
const outageRetryMs = 1000
const followUpTimeoutMs = 10_000

export class FlowLeader {
  readonly rows: FlowIndex
  readonly #options: FlowLeaderOptions
  readonly #table: FlowTable
  readonly #watcher: Passes
  readonly #discarder: Passes
  #graph: FlowGraph | undefined
  /** The name at which the next round looks for tasks, so that flows take turns. Undefined if there are none. */
  #nextTask: string | undefined = ''
  /** No `x` row sorts before this name. Undefined if there are none. */
  #nextExpiry: string | undefined = ''
  /** What the last round has left to follow up. The rows are in the index when the next round begins. */
  #appended = { hasDiscards: true, hasWatches: true }

  constructor(options: FlowLeaderOptions) {
    const { deps, index, signal } = options
    this.#options = options
    this.rows = new FlowIndex(index)
    this.#table = new FlowTable((key) => index.row(key))
    const context: FollowUpContext = {
      deps,
      rows: this.rows,
      signal,
      decide: async (decide) =>
        options.change(
          this.#change('', (graph) => ({ ok: true, value: decide(graph) })),
          deps.ports.clock.nowMs() + followUpTimeoutMs,
        ),
    }
    this.#watcher = new Passes(context, new TicketWatcher(context).pass)
    this.#discarder = new Passes(context, new TicketDiscarder(context).pass)
  }

  readonly peek = (ref: string): JobRow | undefined => this.#table.peek(ref)

  /** Must be called before the round touches any entry. */
  begin(round: Round): FlowGraph {
    if (this.#appended.hasDiscards) this.#discarder.wake()
    if (this.#appended.hasWatches) this.#watcher.wake()
    this.#appended = { hasDiscards: false, hasWatches: false }
    this.#graph = new FlowGraph(round, this.#table, this.#options.partition)
    round.flows = this.#graph
    return this.#graph
  }

  /** Continues the work of earlier rounds, and deletes what has expired. */
  async advance(graph: FlowGraph): Promise<void> {
    graph.loadMax = backgroundLoadMax
    await this.#runTasks(graph)
    // A cancellation needs the rows of its flow until it has reached every job.
    if (this.#nextTask === undefined && !graph.followUps.hasTasks) await this.#expire(graph)
    graph.loadMax = 1
  }

  /** Adds the rows to the round. Returns the delay in ms until there may be more work. */
  finish(graph: FlowGraph): number {
    graph.finish()
    const { hasTasks, expiry } = graph.followUps
    const { now } = graph.round
    this.#appended = graph.followUps
    if (hasTasks) this.#nextTask ??= ''
    if (expiry !== undefined && expiry < (this.#nextExpiry ?? '~')) this.#nextExpiry = expiry
    if (this.#nextTask !== undefined) return now.lacksOutage === true ? outageRetryMs : 0
    return this.#expiryDueMs() - dueUpTo('at', now)
  }

  /** Called if the log rejects a round. */
  abandon(): void {
    this.#table.forget()
    this.#nextTask = this.#nextExpiry = ''
  }

  /** The change that decides a request. */
  changeOf({ changes }: ChangeFlowsRequest, caller: Sender): Change<ChangeFlowsResponse> {
    return this.#change(caller.principal, async (graph) => {
      const access = new FlowAccess(graph.round.validator, caller)
      const results: FlowChanged[] = []
      for (const change of changes) {
        if (results.length > 0 && graph.isFull()) break
        results.push(decideFlowChange(graph, access, change))
      }
      return { ok: true, value: { results: await this.#markStopping(graph, changes, results) } }
    })
  }

  #change<T>(
    principal: string,
    decide: (graph: FlowGraph) => Outcome<T> | Promise<Outcome<T>>,
  ): Change<T> {
    const graph = (): FlowGraph => present(this.#graph, 'the flows of the current round')
    return { principal, isBlocked: () => graph().isFull(), decide: async () => decide(graph()) }
  }

  /** A cancellation is complete once its flow has no task, no discard and no stale ticket on its way. */
  async #markStopping(
    graph: FlowGraph,
    changes: readonly FlowChange[],
    results: FlowChanged[],
  ): Promise<readonly FlowChanged[]> {
    let delivering: ReadonlySet<string> | undefined
    for (const [at, result] of results.entries()) {
      const { action, queue, jobId } = present(changes[at], 'a decided change')
      if (action !== 'cancel' || !result.isDone) continue
      const flow = graph.flowOf(refOf(queue, jobId))
      delivering ??= await this.#flowsWithStaleDeliveries(graph)
      const isStopping =
        graph.busyFlows.has(flow) ||
        delivering.has(flow) ||
        (await this.rows.has('t', `${flow} `)) ||
        (await this.rows.has('d', `${flow} `))
      if (isStopping) results[at] = { ...result, isStopping }
    }
    return results
  }

  async #flowsWithStaleDeliveries(graph: FlowGraph): Promise<ReadonlySet<string>> {
    const { index } = this.#options
    const flows = new Set<string>()
    for (const { ids } of index.schedule.deliveries.values())
      for (const { entry } of await index.entries(ids))
        if (isTicket(entry) && graph.isStale(entry)) flows.add(graph.flowOf(ticketOf(entry).ref))
    return flows
  }

  async #runTasks(graph: FlowGraph): Promise<void> {
    const from = this.#nextTask
    if (from === undefined) return
    const names = await this.rows.names('t', { from }, taskCountMax)
    this.#nextTask = from === '' && names.length === 0 ? undefined : ''
    for (const name of names) {
      if (graph.isFull()) break
      graph.runTask(name)
      this.#nextTask = `${name}\0`
    }
  }

  async #expire(graph: FlowGraph): Promise<void> {
    const nowMs = dueUpTo('at', graph.round.now)
    if (this.#nextExpiry === undefined || this.#expiryDueMs() > nowMs) return
    const names = await this.rows.names('x', { from: this.#nextExpiry }, expiryCountMax)
    this.#nextExpiry = names[0]
    for (const name of names) {
      if (graph.isFull() || expiryTimeOf(name) > nowMs) break
      graph.expire(name)
    }
  }

  #expiryDueMs(): number {
    if (this.#nextExpiry === undefined) return Infinity
    if (this.#nextExpiry === '') return 0
    return Math.ceil(expiryTimeOf(this.#nextExpiry) / expiryStepMs) * expiryStepMs
  }
}
