/**
 * Creates a share group and its delivery states, as a worker that takes no job would. Operators then see the queue, and
 * retention spares its jobs, before the first worker starts.
 */
import { reject } from '../../../../protocol/core/api/error-code.ts'
import { queueDefaults } from '../../../../config/client-defaults.ts'
import { keepAlive } from '../../../../runtime/background.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Deadline, remainingMs } from '../../../../client/cluster/deadline.ts'
import {
  type PartitionQuery,
  requestLeaders,
  retryUntilDone,
  type SendToLeader,
} from '../../../../client/cluster/request-leaders.ts'
import { awaitTopic } from '../../../../client/cluster/topic-lookup.ts'
import { ShareMember } from '../worker/share-member.ts'

/** Time for a leader to claim the share state. */
const attemptMsMax = 9000

export async function createShareGroup(
  cluster: ClusterView,
  { groupId, topics }: { readonly groupId: string; readonly topics: readonly string[] },
  deadline: Deadline,
): Promise<void> {
  const { clock } = cluster.ports
  const member = new ShareMember(cluster, groupId, topics)
  const { lockMs, isolation } = queueDefaults
  const send: SendToLeader<PartitionQuery, true> = async (leader, queries) => {
    const partitions = queries.map(({ topicIdPartition }) => ({
      ...topicIdPartition,
      from: 'earliest' as const,
      acknowledgements: [],
    }))
    const request = {
      groupId,
      memberId: member.memberId,
      worker: { lockMs, isolation },
      waitMsMax: 0,
      bytesMax: 0,
      recordCountMax: 0,
      partitions,
      isLeaving: true,
    } as const
    const timeoutMs = Math.min(attemptMsMax, remainingMs(clock, deadline))
    const outcome = await cluster.request(leader, 'share-fetch', request, {
      timeoutMs,
      ...(deadline.signal && { signal: deadline.signal }),
    })
    if (!outcome.ok) return outcome
    const error = outcome.value.partitions.find((one) => one.error !== undefined)?.error
    return {
      ok: true,
      value: queries.map(() =>
        error ? reject(error.code, error.message) : { ok: true, value: true },
      ),
    }
  }
  for (const topic of topics) cluster.use(topic, 'inspect')
  // A share fetch is a background request, which alone would let the process exit.
  const keepAliveTimer = keepAlive(clock)
  try {
    const queries: PartitionQuery[] = []
    for (const topic of topics)
      for (const { partition } of (await awaitTopic(cluster, topic, deadline)).partitions)
        queries.push({ topic, partition })
    await member.heartbeat(deadline.signal, deadline.atMs)
    try {
      // A leader may still hold the state of a deleted group. The first fetch then only ends that claim.
      for (let round = 0; round < 2; round++)
        await retryUntilDone(cluster, queries, deadline, async (pending) =>
          requestLeaders(cluster, pending, { send, onFault: 'BROKER_NOT_AVAILABLE' }),
        )
    } finally {
      await member.leave()
    }
  } finally {
    keepAliveTimer?.cancel()
    for (const topic of topics) cluster.release(topic, 'inspect')
  }
}
