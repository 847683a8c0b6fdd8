/** Implements `admin.deleteRecords`, whose requests go to the partition leaders (KIP-107), and `admin.eraseDeletedRecords`. */
import { offset, type Offset, partitionIndex } from '../../base/id.ts'
import { type Outcome, outcomeOf } from '../../protocol/core/api/error-code.ts'
import { type DeletedRecords } from '../../protocol/core/api/delete-records.ts'
import { type DeletedPartition, type PartitionOffset, type RecordDeletion } from './admin-types.ts'
import { requestLeaders, type PartitionQuery, retryUntilDone } from '../cluster/request-leaders.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { awaitTopic } from '../cluster/topic-lookup.ts'
import { SluiceError } from '../errors.ts'
import { checkSelector } from '../option-checks.ts'
import { type Deadline, remainingMs, deadlineOf } from '../cluster/deadline.ts'
import { type Apis } from '../../protocol/core/api/apis.ts'
import { type CallOptions } from '../records.ts'

/** The share of the timeout in which a leader may wait for its replicas. The rest is left for its response. */
const replicaWaitShare = 0.8

/** The records to delete from one partition: those below an offset, or all that are currently visible to consumers. */
interface Deletion extends PartitionQuery {
  readonly before: number | 'end'
  readonly onlyLost?: true
}

/** Throws `INVALID_ARGUMENT` unless the arguments of `deleteRecords` name offsets in `topic` and nothing else. */
export function checkDeletions(
  topic: string,
  deletions: readonly (Pick<Deletion, 'before'> & { readonly topic?: string })[],
  options: object,
): void {
  checkSelector('deleteRecords', options)
  for (const { before, topic: other = topic } of deletions) {
    if (before !== 'end' && !(Number.isSafeInteger(before) && before >= 0))
      throw new SluiceError('INVALID_ARGUMENT', `not an offset: ${before}`)
    if (other !== topic)
      throw new SluiceError(
        'INVALID_ARGUMENT',
        `deleteRecords was called for ${topic}, but a deletion names ${other}: make one call per topic`,
      )
  }
}

/** Retries rejected deletions until the deadline, and resolves with the new low watermarks. */
export async function deleteRecords(
  cluster: ClusterView,
  topic: string,
  deletions: readonly RecordDeletion[],
  deadline: Deadline,
): Promise<readonly DeletedPartition[]> {
  const queries = deletions.map(({ partition, before }) => ({ topic, partition, before }))
  return deleteAll(cluster, queries, deadline)
}

/** Deletes the corrupt ranges that no replica can supply, and nothing else, from partitions of a compacted topic. */
export async function deleteLostRecords(
  cluster: ClusterView,
  topic: string,
  partitions: readonly number[],
  deadline: Deadline,
): Promise<readonly DeletedPartition[]> {
  const deletion = { topic, before: 0, onlyLost: true } as const
  const queries = partitions.map((partition) => ({ ...deletion, partition }))
  cluster.use(topic, 'inspect')
  try {
    await awaitTopic(cluster, topic, deadline)
    return await deleteAll(cluster, queries, deadline)
  } finally {
    cluster.release(topic, 'inspect')
  }
}

async function deleteAll(
  cluster: ClusterView,
  queries: readonly Deletion[],
  deadline: Deadline,
): Promise<readonly DeletedPartition[]> {
  const lowWatermarks = await retryUntilDone(cluster, queries, deadline, async (pending) =>
    requestDeletions(cluster, pending, deadline),
  )
  return Array.from(lowWatermarks, ([{ partition }, lowWatermark]) => ({
    partition: partitionIndex(partition),
    lowWatermark,
  }))
}

/** One attempt. Throws if a deletion may have happened: a retry of `end` would also delete newer records. */
async function requestDeletions(
  cluster: ClusterView,
  deletions: readonly Deletion[],
  deadline: Deadline,
): Promise<readonly Outcome<Offset>[]> {
  const timeoutMs = remainingMs(cluster.ports.clock, deadline, 1)
  const options = { timeoutMs, ...(deadline.signal && { signal: deadline.signal }) }
  const waitMsMax = Math.max(1, Math.floor(timeoutMs * replicaWaitShare))
  const outcomes = await requestLeaders<Deletion, Offset>(cluster, deletions, {
    // The leader may or may not have applied the deletion.
    onFault: 'UNKNOWN_OUTCOME',
    send: async (leader, leaderQueries) => {
      const partitions = leaderQueries.map(({ topicIdPartition, before, onlyLost }) => ({
        ...topicIdPartition,
        ...(onlyLost && { onlyLost }),
        before: before === 'end' ? ('high-watermark' as const) : offset(before),
      }))
      const request = { partitions, waitMsMax }
      const outcome = await cluster.request(leader, 'delete-records', request, options)
      return outcome.ok ? { ok: true, value: outcome.value.partitions.map(resultOf) } : outcome
    },
  })
  const unknown = outcomes.find((outcome) => !outcome.ok && outcomeOf(outcome.code) === 'unknown')
  if (unknown?.ok === false) throw new SluiceError(unknown.code, unknown.message)
  return outcomes
}

function resultOf({ error, lowWatermark }: DeletedRecords): Outcome<Offset> {
  return error === undefined ? { ok: true, value: lowWatermark } : { ok: false, ...error }
}

/**
 * Checks all end offsets first. Each leader checks only its own partitions, so one could delete records while another
 * rejects the request.
 */
export async function checkEnds(
  name: string,
  deletions: readonly RecordDeletion[],
  listEnds: (partitions: readonly number[]) => Promise<readonly PartitionOffset[]>,
): Promise<void> {
  const offsets = new Map(
    deletions.flatMap(({ partition, before }) => (before === 'end' ? [] : [[partition, before]])),
  )
  if (offsets.size === 0 || deletions.length === 1) return
  for (const end of await listEnds([...offsets.keys()])) {
    const before = offsets.get(end.partition) ?? 0
    if (before <= (end.offset ?? 0)) continue
    const message = `${name}-${end.partition} ends at ${end.offset}, before the requested offset ${before}: nothing was deleted`
    throw new SluiceError('OFFSET_OUT_OF_RANGE', message)
  }
}

type Erasure = Apis['erase-deleted-records']

const erasureTimeoutMs = 3_600_000
/** A broker that does not respond for this long is reported, however long the pass may take. */
const erasureRequestMs = { min: 1000, max: 10_000 } as const

/** Requests an erasure pass from one broker, and repeats the request until that pass has ended. */
export async function awaitErasure(
  { ports: { clock } }: ClusterView,
  options: CallOptions,
  send: (request: Erasure['request'], options: CallOptions) => Promise<Erasure['response']>,
): Promise<void> {
  const deadline = deadlineOf(clock, options, erasureTimeoutMs)
  for (let request: Erasure['request'] = {}; ;) {
    const timeoutMs = Math.min(
      erasureRequestMs.max,
      remainingMs(clock, deadline, erasureRequestMs.min),
    )
    const { ticket, isDone, problems } = await send(request, { ...options, timeoutMs })
    if (problems.length > 0) throw new SluiceError('KAFKA_STORAGE_ERROR', problems.join('; '))
    if (isDone) return
    if (remainingMs(clock, deadline, 0) === 0)
      throw new SluiceError(
        'TIMED_OUT',
        'the erasure pass is still running, and needs a longer timeout',
      )
    request = { ticket }
  }
}
