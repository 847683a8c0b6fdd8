/** Looks into the indexes of `__scheduled` on the disks. A follower's wrong index shows to clients only if it leads in time. */
import { scheduledTopic } from '../../core/api/internal-topics.ts'
import { keyTypes } from '../../core/schedule/records.ts'
import { indexFolder } from '../../engine/schedule/schedule-replica.ts'
import { type SimCluster } from '../sim-cluster.ts'

const waitingKinds = ['entry', 'held', 'lane'] as const

/** Names an index that has rows of waiting records; undefined when none has. */
export function leftInIndexes(cluster: SimCluster): string | undefined {
  for (const node of cluster.nodes)
    for (const { topicName, partition, log } of cluster.partsOf(node)?.hosted() ?? []) {
      if (topicName !== scheduledTopic) continue
      const path = `${log.home().path}/${indexFolder}/${partition}`
      const found = node.machine.disk.find(path)
      const rows = found?.type === 'database' ? found.database.rows : []
      const kind = waitingKinds.find((each) =>
        rows.some(({ entry }) => entry.key[0] === keyTypes[each]),
      )
      if (kind !== undefined) return `${path} of ${node.host} still has a row of the kind ${kind}`
    }
  return undefined
}
