/**
 * Sends per-partition queries to the partition leaders, in one request per leader. `requestLeaders` makes a single
 * attempt, and `retryUntilDone` adds retries.
 */
import { type NodeId, type PartitionIndex, type TopicId, type Offset } from '../../base/id.ts'
import {
  isRetriable,
  reject,
  type ErrorCode,
  type Outcome,
  type Rejection,
} from '../../protocol/core/api/error-code.ts'
import { retryBackoff } from '../core/retry-policy.ts'
import { faultOutcome, TransportFault } from '../../ports/fault.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ClusterView } from './cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { cancelled, type Deadline } from './deadline.ts'
import { type Isolation } from '../../protocol/core/api/fetch.ts'
import { type ListedOffset, type OffsetSpec } from '../../protocol/core/api/list-offsets.ts'
import { type RequestOptions } from '../../ports/transport.ts'

/** A query about one partition. */
export interface PartitionQuery {
  readonly topic: string
  readonly partition: number
}

/** A partition as identified in requests. */
export interface TopicIdPartition {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** A query with its topic ID resolved. */
export type Located<I> = I & { readonly topicIdPartition: TopicIdPartition }

/** Sends the queries for one leader in one request. */
export type SendToLeader<I, T> = (
  leader: NodeId,
  queries: readonly Located<I>[],
) => Promise<Outcome<readonly Outcome<T>[]>>

/**
 * Returns one result per query, in order. A transport fault with an unknown outcome becomes the error `onFault`.
 * Rejects if the request is cancelled.
 */
export async function requestLeaders<I extends PartitionQuery, T>(
  cluster: ClusterView,
  queries: readonly I[],
  { send, onFault }: { readonly send: SendToLeader<I, T>; readonly onFault: ErrorCode },
): Promise<readonly Outcome<T>[]> {
  const results = queries.map((query): Outcome<T> => noLeader(query))
  const byLeader = new Map<NodeId, { readonly index: number; readonly query: Located<I> }[]>()
  for (const [index, query] of queries.entries()) {
    const known = cluster.cache.leaderOf(query.topic, query.partition)
    const described = cluster.cache.topic(query.topic)?.partitions[query.partition]
    if (known?.leader === undefined || described === undefined) continue
    const topicIdPartition = { topicId: known.topicId, partition: described.partition }
    byLeader.getOrInsert(known.leader, []).push({ index, query: { ...query, topicIdPartition } })
  }
  const requests = Array.from(byLeader, async ([leader, leaderQueries]) => {
    const outcome = await sendOne(leader, {
      queries: leaderQueries.map(({ query }) => query),
      send,
      onFault,
    })
    for (const [at, { index }] of leaderQueries.entries()) {
      const result = outcome.ok ? outcome.value[at] : outcome
      if (result !== undefined) results[index] = result
    }
  })
  await Promise.all(requests)
  return results
}

/**
 * Retries, with fresh metadata, the queries that failed with a retriable error. Rejects on any other error, or at the
 * deadline.
 */
export async function retryUntilDone<I, T>(
  cluster: ClusterView,
  queries: readonly I[],
  deadline: Deadline,
  send: (queries: readonly I[]) => Promise<readonly Outcome<T>[]>,
): Promise<ReadonlyMap<I, T>> {
  const { clock, entropy } = cluster.ports
  const backoff = new Backoff(retryBackoff, entropy)
  const results = new Map<I, T>()
  const sinceMs = clock.nowMs()
  for (let pending = queries; ; pending = pending.filter((query) => !results.has(query))) {
    const outcomes = await send(pending)
    for (const [index, query] of pending.entries()) {
      const outcome = outcomes[index]
      if (outcome?.ok === true) results.set(query, outcome.value)
    }
    const failures = outcomes.filter((outcome) => !outcome.ok)
    const failed = failures.find(({ code }) => !isRetriable(code)) ?? failures[0]
    if (failed === undefined) return results
    const pauseMs = backoff.nextMs()
    const why = new SluiceError(failed.code, failed.message)
    if (!isRetriable(failed.code) || clock.nowMs() + pauseMs >= deadline.atMs) throw why
    cluster.waits.failed({ what: 'querying partition leaders', why, sinceMs })
    await sleep(clock, pauseMs, deadline.signal)
    await cluster.refreshUntilReached(deadline)
  }
}

async function sendOne<I, T>(
  leader: NodeId,
  call: {
    readonly queries: readonly Located<I>[]
    readonly send: SendToLeader<I, T>
    readonly onFault: ErrorCode
  },
): Promise<Outcome<readonly Outcome<T>[]>> {
  try {
    return await call.send(leader, call.queries)
  } catch (cause) {
    if (!(cause instanceof TransportFault)) throw cause
    if (cause.code === 'cancelled') throw cancelled('querying partition leaders', 'unknown')
    const isCertain = faultOutcome(cause) === 'refused'
    return reject(isCertain ? 'BROKER_NOT_AVAILABLE' : call.onFault, cause.message)
  }
}

function noLeader({ topic, partition }: PartitionQuery): Rejection {
  const message = `${topic}-${partition} has no leader: sluice topic describe ${topic}`
  return reject('LEADER_NOT_AVAILABLE', message)
}

/** An offset lookup in one partition. */
interface OffsetQuery extends PartitionQuery {
  readonly question: OffsetSpec
  readonly isByAge?: boolean | undefined
}

/** The result of a lookup. `offset` is undefined if no record is at or after the timestamp. */
export interface FoundOffset {
  readonly offset: Offset | undefined
  readonly timestampMs: number | undefined
  readonly highWatermark: Offset
}

/**
 * Makes a single attempt, and callers decide whether to retry. Looks up offsets. Returns one result per query, in
 * order. Rejects only if it is cancelled.
 */
export async function requestOffsets(
  cluster: ClusterView,
  queries: readonly OffsetQuery[],
  { isolation, ...options }: RequestOptions & { readonly isolation?: Isolation },
): Promise<readonly Outcome<FoundOffset>[]> {
  return requestLeaders(cluster, queries, {
    onFault: 'BROKER_NOT_AVAILABLE',
    send: async (leader, leaderQueries) => {
      const partitions = leaderQueries.map(({ topicIdPartition, question, isByAge }) => ({
        ...topicIdPartition,
        question,
        ...(isByAge === true && { isByAge }),
      }))
      const request = { partitions, ...(isolation !== undefined && { isolation }) }
      const outcome = await cluster.request(leader, 'list-offsets', request, options)
      return outcome.ok ? { ok: true, value: outcome.value.partitions.map(resultOf) } : outcome
    },
  })
}

function resultOf(response: ListedOffset): Outcome<FoundOffset> {
  const { error, offset, timestampMs, highWatermark } = response
  if (error !== undefined) return { ok: false, ...error }
  return { ok: true, value: { offset, timestampMs, highWatermark } }
}
