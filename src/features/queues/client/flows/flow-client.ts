/**
 * Sends a client's changes and queries to the leaders of `__scheduled`. Concurrent ones for a partition share a request,
 * and so a replicated write. All can be repeated, so they are retried until their deadline.
 */
import { present } from '../../../../base/assert.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { checkDeadline, type Deadline, withDeadline } from '../../../../client/cluster/deadline.ts'
import { awaitTopic } from '../../../../client/cluster/topic-lookup.ts'
import { errorOfRejection, SluiceError, sluiceErrorOf } from '../../../../client/errors.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import {
  changeBytes,
  type DescribeFlowsRequest,
  type DescribeFlowsResponse,
  type FlowChange,
  type FlowChanged,
  type FlowFound,
  flowItemCountMax,
  type FlowJobView,
  type FlowListing,
  flowPartBytes,
  type FlowQuery,
} from '../../core/api/flows.ts'
import { flowPartitionOf } from '../../core/flow/flow-ids.ts'
import { ScheduledClient } from '../schedules/scheduled-admin.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'

interface Item<Request, Result> {
  readonly request: Request
  readonly deadline: Deadline
  readonly resolve: (result: Result | SluiceError) => void
}

/** A shared request has no caller's deadline. Those with a later one repeat it. */
const requestMs = 5000
const retryDelayMs = 100
/** A client adds this many jobs to one partition before it moves on, so that its flows share requests. */
const stickyJobCount = 20_000
const notFound: FlowFound = { children: [] }
const clients = new WeakMap<ClusterView, FlowClient>()

export function flowClientOf(cluster: ClusterView): FlowClient {
  return clients.getOrInsertComputed(cluster, () => new FlowClient(cluster))
}

export class FlowClient {
  readonly cluster: ClusterView
  readonly #scheduled: ScheduledClient
  readonly #changes = new Map<number, Batcher<FlowChange, FlowChanged>>()
  readonly #queries = new Map<number, Batcher<FlowQuery, FlowFound>>()
  /** The topic's partition count never changes. */
  #partitionCount = 0
  #addedCount: number | undefined

  constructor(cluster: ClusterView) {
    this.cluster = cluster
    this.#scheduled = new ScheduledClient(cluster, requestMs)
  }

  /** Chooses the partition of a new flow, or returns that of a job. Creates `__scheduled` if necessary. */
  async partitionFor(
    change: Pick<FlowChange, 'queue' | 'jobId'>,
    deadline: Deadline,
  ): Promise<number> {
    const { cluster } = this
    if (this.#partitionCount === 0) {
      cluster.use(scheduledTopic, 'produce')
      try {
        this.#partitionCount = (
          await awaitTopic(cluster, scheduledTopic, deadline)
        ).partitions.length
      } finally {
        cluster.release(scheduledTopic, 'produce')
      }
    }
    if (change.jobId !== '')
      return flowPartitionOf(change.queue, change.jobId, this.#partitionCount)
    this.#addedCount ??=
      Math.floor(cluster.ports.entropy.random() * this.#partitionCount) * stickyJobCount
    return Math.floor(this.#addedCount / stickyJobCount) % this.#partitionCount
  }

  /** Rejects with the change's own error. `partition` is needed only for a part. */
  async change(change: FlowChange, deadline: Deadline, partition?: number): Promise<FlowChanged> {
    const to = partition ?? (await this.#partitionOf(change, deadline))
    if (to === undefined) return { isDone: false }
    if (this.#addedCount !== undefined) this.#addedCount += change.part?.jobs.length ?? 0
    const batcher = this.#changes.getOrInsertComputed(to, () => this.#changeBatcher(to))
    return this.#call(batcher, change, deadline, 'unknown')
  }

  /** Finds nothing in a cluster that cannot have flows. */
  async describe(query: FlowQuery, deadline: Deadline): Promise<FlowFound> {
    const to = await this.#partitionOf(query, deadline)
    if (to === undefined) return notFound
    const batcher = this.#queries.getOrInsertComputed(to, () => this.#queryBatcher(to))
    return this.#call(batcher, query, deadline, 'refused')
  }

  /** Returns one response for each partition that can have flows. */
  async list(listing: FlowListing, deadline: Deadline): Promise<readonly DescribeFlowsResponse[]> {
    const length = await this.#countPartitions(deadline)
    const lists = Array.from({ length }, async (_, scheduledPartition) =>
      this.#describe(scheduledPartition, { queries: [], listing }, deadline),
    )
    return (await Promise.all(lists)).filter((response) => response !== undefined)
  }

  /** Yields all jobs in a state, partition by partition. Each request has its own deadline. */
  async *pages(
    listing: Pick<FlowListing, 'queue' | 'state'>,
    deadline: () => Deadline,
  ): AsyncGenerator<{ readonly partition: number; readonly jobs: readonly FlowJobView[] }> {
    const count = await this.#countPartitions(deadline())
    for (let partition = 0; partition < count; partition++)
      for (let after: string | undefined = ''; after !== undefined;) {
        const page: FlowListing = { ...listing, countMax: flowItemCountMax, after }
        const response = await this.#describe(partition, { queries: [], listing: page }, deadline())
        yield { partition, jobs: response?.listed ?? [] }
        after = response?.cursor
      }
  }

  async #countPartitions(deadline: Deadline): Promise<number> {
    if (this.#partitionCount > 0) return this.#partitionCount
    const count = (await existingTopic(this.cluster, scheduledTopic, deadline))?.partitions.length
    return (this.#partitionCount = Math.max(this.#partitionCount, count ?? 0))
  }

  async #partitionOf(
    { queue, jobId }: Pick<FlowChange, 'queue' | 'jobId'>,
    deadline: Deadline,
  ): Promise<number | undefined> {
    const count =
      this.#partitionCount > 0 ? this.#partitionCount : await this.#countPartitions(deadline)
    const partition = count === 0 ? count : flowPartitionOf(queue, jobId, count)
    return partition < count ? partition : undefined
  }

  #changeBatcher(scheduledPartition: number): Batcher<FlowChange, FlowChanged> {
    return new Batcher(this.cluster, weightOf, async (changes, deadline) => {
      const call = { scheduledPartition, request: { changes }, deadline }
      const { response } = await this.#scheduled
        .request('change-flows', call)
        .catch(explainOldBroker)
      return response.results
    })
  }

  #queryBatcher(scheduledPartition: number): Batcher<FlowQuery, FlowFound> {
    return new Batcher(
      this.cluster,
      () => 0,
      async (queries, deadline) => {
        const response = await this.#describe(scheduledPartition, { queries }, deadline)
        return response?.results ?? queries.map(() => notFound)
      },
    )
  }

  /** Returns undefined from a broker of 0.5.0. */
  async #describe(
    scheduledPartition: number,
    request: Omit<DescribeFlowsRequest, 'partition'>,
    deadline: Deadline,
  ): Promise<DescribeFlowsResponse | undefined> {
    try {
      const call = { scheduledPartition, request, deadline }
      return (await this.#scheduled.request('describe-flows', call)).response
    } catch (cause) {
      if (cause instanceof SluiceError && cause.code === 'UNSUPPORTED_VERSION') return undefined
      throw cause
    }
  }

  async #call<Request, Result extends Pick<FlowFound, 'error'>>(
    batcher: Batcher<Request, Result>,
    request: Request,
    deadline: Deadline,
    outcome: 'refused' | 'unknown',
  ): Promise<Result> {
    const { cluster } = this
    const { clock } = cluster.ports
    const what = 'the request to a flow'
    let last: SluiceError | undefined
    const why = (): unknown => last ?? cluster.waits.reason()
    if (cluster.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
    checkDeadline(clock, deadline, { what })
    for (;;) {
      const sent = batcher.send(request, deadline)
      const isOpenEnded = deadline.atMs === Infinity && deadline.signal === undefined
      const result = await (isOpenEnded
        ? sent
        : withDeadline(sent, deadline, { clock, what, outcome, why }))
      if (result instanceof SluiceError) last = result
      else if (result.error === undefined) return result
      else last = errorOfRejection({ ok: false, ...result.error })
      if (!last.isRetriable || isOpenEnded) throw last
      await withDeadline(sleep(clock, retryDelayMs), deadline, { clock, what, outcome, why })
    }
  }
}

/** Has one request in flight. The items that arrive meanwhile share the next. */
class Batcher<Request, Result> {
  readonly #cluster: ClusterView
  readonly #bytesOf: (request: Request) => number
  readonly #request: (
    requests: readonly Request[],
    deadline: Deadline,
  ) => Promise<readonly Result[]>
  #pending: Item<Request, Result>[] = []
  #draining: Promise<void> | undefined

  constructor(
    cluster: ClusterView,
    bytesOf: (request: Request) => number,
    request: (requests: readonly Request[], deadline: Deadline) => Promise<readonly Result[]>,
  ) {
    this.#cluster = cluster
    this.#bytesOf = bytesOf
    this.#request = request
  }

  /** Never rejects. */
  async send(request: Request, deadline: Deadline): Promise<Result | SluiceError> {
    return new Promise((resolve) => {
      this.#pending.push({ request, deadline, resolve })
      this.#draining ??= this.#drain()
    })
  }

  async #drain(): Promise<void> {
    const { clock } = this.#cluster.ports
    do {
      // The callers that the last response has resumed may add more.
      await sleep(clock, 0)
      const nowMs = clock.nowMs()
      const items = this.#take(nowMs)
      if (items.length > 0) await this.#flush(items, { atMs: nowMs + requestMs })
    } while (this.#pending.length > 0)
    this.#draining = undefined
  }

  /** Drops the items whose callers have stopped waiting. */
  #take(nowMs: number): readonly Item<Request, Result>[] {
    const live = this.#pending.filter(
      ({ deadline }) => deadline.atMs > nowMs && deadline.signal?.aborted !== true,
    )
    let [count, bytes] = [0, 0]
    for (const { request } of live) {
      if (count >= flowItemCountMax || bytes >= flowPartBytes) break
      bytes += this.#bytesOf(request)
      count += 1
    }
    this.#pending = live.slice(count)
    return live.slice(0, count)
  }

  async #flush(items: readonly Item<Request, Result>[], deadline: Deadline): Promise<void> {
    try {
      const results = await this.#request(
        items.map(({ request }) => request),
        deadline,
      )
      if (results.length === 0)
        throw new SluiceError(
          'UNKNOWN_SERVER_ERROR',
          'the broker responded to no part of the request',
        )
      for (const [at, result] of results.entries())
        present(items[at], 'a requested item').resolve(result)
      if (results.length < items.length)
        this.#pending = [...items.slice(results.length), ...this.#pending]
    } catch (cause) {
      const error = sluiceErrorOf(cause, 'the request to a flow')
      for (const { resolve } of items) resolve(error)
    }
  }
}

/** A round takes about a thousand new jobs, however small. The rest of a request would have to be sent again. */
function weightOf(change: FlowChange): number {
  return changeBytes(change) + ((change.part?.jobs.length ?? 0) * flowPartBytes) / flowItemCountMax
}

function explainOldBroker(cause: unknown): never {
  if (!(cause instanceof SluiceError) || cause.code !== 'UNSUPPORTED_VERSION') throw cause
  const message = `${cause.message} A flow needs a newer release on all nodes. Upgrade them, and then run: sluice features upgrade`
  throw new SluiceError(cause.code, message)
}
