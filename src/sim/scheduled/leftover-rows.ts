/**
 * Inspects the on-disk indexes of `__scheduled` for leftover rows. Clients cannot detect a wrong index on a follower
 * unless that follower happens to become leader.
 */
import { scheduledTopic } from '../../core/api/internal-topics.ts'
import { keyTypes } from '../../core/schedule/records.ts'
import { indexDirectoryName } from '../../engine/schedule/schedule-replica.ts'
import { type SimCluster } from '../sim-cluster.ts'

const waitingKinds = ['entry', 'held', 'lane', 'deduplication', 'schedule', 'sender'] as const

/** Describes an index that still has rows for pending records. Returns undefined if there is none. */
export function findLeftoverRows(cluster: SimCluster): string | undefined {
  for (const node of cluster.nodes)
    for (const { topicName, partition, log } of cluster.partsOf(node)?.hosted() ?? []) {
      if (topicName !== scheduledTopic) continue
      const path = `${log.directory().path}/${indexDirectoryName}/${partition}`
      const found = node.machine.disk.find(path)
      const rows = found?.type === 'database' ? found.database.rows : []
      const kind = waitingKinds.find((each) =>
        rows.some(({ entry }) => entry.key[0] === keyTypes[each]),
      )
      if (kind !== undefined) return `${path} on ${node.host} still has a row of kind ${kind}`
    }
  return undefined
}
