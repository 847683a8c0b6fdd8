/** Renews the locks of a worker whose event loop is blocked. It runs in the lock keeper's thread, on a separate client. */
import { offset } from '../../../../base/id.ts'
import { type LockHolder } from '../../ports.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'

const timeoutMs = 2000
/** A renewal affects only what the member holds, so the thread need not know which records those are. */
const renewAll = { type: 'renew', first: offset(0), last: offset(2 ** 52) } as const

/** Makes one attempt with each leader. Rejects if the leaders cannot be found. */
export async function renewLocks(
  cluster: ClusterView,
  { member, topics: names }: LockHolder,
): Promise<void> {
  const deadline = { atMs: cluster.ports.clock.nowMs() + timeoutMs }
  const lookup = { topics: names, createsNothing: true } as const
  const { topics } = await requestAnyBroker(cluster, 'metadata', lookup, { deadline })
  const all = topics.flatMap(({ id: topicId, partitions }) =>
    topicId === undefined ? [] : partitions.map((one) => ({ ...one, topicId })),
  )
  const renewals = Array.from(
    Map.groupBy(all, (one) => one.leader),
    async ([leader, led]) => {
      if (leader === undefined) return
      const partitions = led.map(({ topicId, partition }) => ({
        topicId,
        partition,
        acknowledgements: [renewAll],
        needsState: true as const,
      }))
      const request = { ...member, partitions, waitMsMax: 0, bytesMax: 0, recordCountMax: 0 }
      await cluster.request(leader, 'share-fetch', request, { timeoutMs })
    },
  )
  if ((await Promise.allSettled(renewals)).some(({ status }) => status === 'rejected'))
    cluster.refreshSoon()
}
