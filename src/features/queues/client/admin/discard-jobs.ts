/** Makes partition leaders discard or retry records for one share group, whether or not its workers are running. */
import { offset } from '../../../../base/id.ts'
import { type Outcome, reject } from '../../../../protocol/core/api/error-code.ts'
import { type JobReport } from '../../core/api/jobs.ts'
import { type OffsetRange, type Acknowledgement } from '../../core/api/share-groups.ts'
import { keepAlive } from '../../../../runtime/background.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Deadline, remainingMs } from '../../../../client/cluster/deadline.ts'
import {
  type PartitionQuery,
  requestLeaders,
  retryUntilDone,
  type SendToLeader,
} from '../../../../client/cluster/request-leaders.ts'

/** The offsets from `first` to `last` of one partition, which must be below its high watermark. */
interface JobSpan extends PartitionQuery {
  readonly first: number
  readonly last: number
  /** Makes a discard the cancellation of one job instead of a purge. */
  readonly report?: JobReport
}

interface PartitionAcks extends PartitionQuery {
  readonly acks: readonly Acknowledgement[]
}

/** Time for a leader to claim the share state and to save it. */
const attemptMsMax = 9000

/**
 * Takes at most one entry per partition. Returns, for each, the offsets that were already finished. After a retry those
 * include the offsets that an earlier attempt has discarded.
 */
export async function discardJobs(
  cluster: ClusterView,
  groupId: string,
  discards: readonly JobSpan[],
  deadline: Deadline,
): Promise<readonly (readonly OffsetRange[])[]> {
  const entries = discards.map((one) => ({ ...one, acks: [ackOf('discard', one)] }))
  return acknowledge(cluster, groupId, entries, deadline)
}

/**
 * Ends the backoffs of records, or links dead jobs to the successors in their reports. Returns whether all records were
 * unfinished.
 */
export async function retryJobs(
  cluster: ClusterView,
  groupId: string,
  retries: readonly JobSpan[],
  deadline: Deadline,
): Promise<boolean> {
  const entries = [...Map.groupBy(retries, ({ topic }) => topic)].flatMap(([topic, own]) =>
    Array.from(
      Map.groupBy(own, (one) => one.partition),
      ([partition, same]) => ({ topic, partition, acks: same.map((one) => ackOf('retry', one)) }),
    ),
  )
  return (await acknowledge(cluster, groupId, entries, deadline)).flat().length === 0
}

function ackOf(type: Acknowledgement['type'], { first, last, report }: JobSpan): Acknowledgement {
  return { first: offset(first), last: offset(last), type, ...(report && { report }) }
}

async function acknowledge(
  cluster: ClusterView,
  groupId: string,
  entries: readonly PartitionAcks[],
  deadline: Deadline,
): Promise<readonly (readonly OffsetRange[])[]> {
  const send: SendToLeader<PartitionAcks, readonly OffsetRange[]> = async (leader, queries) => {
    const partitions = queries.map(({ topicIdPartition, acks }) => ({
      ...topicIdPartition,
      from: 'earliest' as const,
      acknowledgements: acks,
    }))
    const request = {
      groupId,
      memberId: 'admin',
      waitMsMax: 0,
      bytesMax: 0,
      recordCountMax: 0,
      partitions,
    }
    const timeoutMs = Math.min(attemptMsMax, remainingMs(cluster.ports.clock, deadline))
    const options = { timeoutMs, ...(deadline.signal && { signal: deadline.signal }) }
    const outcome = await cluster.request(leader, 'share-fetch', request, options)
    if (!outcome.ok) return outcome
    const value = partitions.map((one): Outcome<readonly OffsetRange[]> => {
      const response = outcome.value.partitions.find(
        ({ topicId, partition }) => topicId === one.topicId && partition === one.partition,
      )
      const { acknowledgeError: error, lost = [] } = response ?? {}
      return error === undefined ? { ok: true, value: lost } : reject(error.code, error.message)
    })
    return { ok: true, value }
  }
  const topics = new Set(entries.map(({ topic }) => topic))
  for (const topic of topics) cluster.use(topic, 'inspect')
  // A share fetch is a background request, which alone would let the process exit.
  const keepAliveTimer = keepAlive(cluster.ports.clock)
  try {
    await cluster.refreshUntilReached(deadline)
    const results = await retryUntilDone(cluster, entries, deadline, async (pending) =>
      requestLeaders(cluster, pending, { send, onFault: 'BROKER_NOT_AVAILABLE' }),
    )
    return entries.map((entry) => results.get(entry) ?? [])
  } finally {
    keepAliveTimer?.cancel()
    for (const topic of topics) cluster.release(topic, 'inspect')
  }
}
