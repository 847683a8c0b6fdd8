/**
 * What the background work of a flow leader has in common. It reads committed rows, queries other partitions, and hands
 * the results to a round, which checks that they still apply. So it can fail or repeat at any point.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type TicketPosition } from '../../core/api/flows.ts'
import { type JobDescription } from '../../core/api/jobs.ts'
import { type FlowGraph } from '../../core/flow/flow-graph.ts'
import { type ScheduleDeps } from '../schedule/schedule-deps.ts'
import { type FlowIndex } from './flow-index.ts'

export interface FollowUpContext {
  readonly deps: ScheduleDeps
  readonly rows: FlowIndex
  /** Aborts when this broker no longer leads. */
  readonly signal: AbortSignal
  /** Resolves once the round is committed. */
  readonly decide: <T>(decide: (graph: FlowGraph) => T) => Promise<Outcome<T>>
}

export const lookupTimeoutMs = 5000

/** Runs a pass in the background after each `wake`, one at a time, and repeats it while it resolves with true. */
export class Passes {
  readonly #context: FollowUpContext
  readonly #pass: (wake: () => void) => Promise<boolean>
  #phase: 'idle' | 'running' | 'woken' = 'idle'

  constructor(context: FollowUpContext, pass: (wake: () => void) => Promise<boolean>) {
    this.#context = context
    this.#pass = pass
  }

  readonly wake = (): void => {
    const wasIdle = this.#phase === 'idle'
    this.#phase = 'woken'
    if (wasIdle) this.#context.deps.background.spawn('flow-tickets', async () => this.#run())
  }

  async #run(): Promise<void> {
    const { signal, deps } = this.#context
    while (this.#phase === 'woken' && !signal.aborted && !deps.background.isClosing) {
      this.#phase = 'running'
      if (await this.#pass(this.wake).catch(ignoreIndexFault)) this.#phase = 'woken'
    }
    this.#phase = 'idle'
  }
}

/** The replica's own loop meets the same fault, and rebuilds the index for a new leader. */
function ignoreIndexFault(cause: unknown): false {
  if (cause instanceof StorageFault || cause instanceof MalformedBytesError) return false
  throw cause
}

/** Returns what the share coordinator says about records of one partition, by their offsets, or undefined if it does not respond. */
export async function describeTickets(
  { deps }: FollowUpContext,
  topic: string,
  tickets: readonly TicketPosition[],
): Promise<ReadonlyMap<number, JobDescription> | undefined> {
  const described: JobDescription[] = []
  for (let first = tickets[0]; first !== undefined; first = tickets[described.length]) {
    const jobs = tickets
      .slice(described.length)
      .map(({ partition, offset }) => ({ partition, offset }))
    const request = { groupId: queueOf(topic), topicId: first.topicId, jobs }
    const read = await deps.readJobs(request, deps.ports.clock.nowMs() + lookupTimeoutMs)
    if (!read.ok || read.value.jobs.length === 0) return undefined
    described.push(...read.value.jobs)
  }
  return new Map(described.map((job) => [job.offset, job]))
}

/** Applies a decision to each item, in as many rounds as that takes. Returns false if a round fails. */
export async function decideEach<Item>(
  { decide }: FollowUpContext,
  items: readonly Item[],
  apply: (graph: FlowGraph, item: Item) => void,
): Promise<boolean> {
  for (let doneCount = 0; doneCount < items.length;) {
    const rest = items.slice(doneCount)
    const decided = await decide((graph) => {
      const count = rest.findIndex((item, at) => {
        if (at > 0 && graph.isFull()) return true
        apply(graph, item)
        return false
      })
      return count === -1 ? rest.length : count
    })
    if (!decided.ok) return false
    doneCount += decided.value
  }
  return true
}
