/** Restores the delivery state of share groups from a restore point. */
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import { restoredShares } from '../core/backup/restored-state.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import { type NewTopicIds } from './new-topic-ids.ts'
import { groupsWithMembers } from './planned-topic.ts'
import { type RestorePoint } from './point-reader.ts'
import { type RestoreTarget } from './restore-metadata.ts'
import { present } from '../../../base/assert.ts'

/** Covers the topics in `newIds`. Returns each group that reads one, with the error if the cluster rejected its state. */
export async function restoreShares(
  admin: Admin,
  { cluster, deadline, isDryRun }: RestoreTarget,
  point: RestorePoint,
  newIds: NewTopicIds,
): Promise<ReadonlyMap<string, ItemError | undefined>> {
  const results = new Map<string, ItemError | undefined>()
  const topics = new Map(point.document.topics.map((topic) => [topic.id, topic]))
  const busy = isDryRun && point.shares.length > 0 ? await groupsWithMembers(admin) : undefined
  for (const [groupId, shares] of Map.groupBy(point.shares, ({ group }) => group)) {
    const partitions = restoredShares(shares, topics, newIds)
    if (partitions.length === 0) continue
    if (busy !== undefined) {
      const message = `Group ${groupId} has members: stop them first.`
      results.set(groupId, busy.has(groupId) ? { code: 'NON_EMPTY_GROUP', message } : undefined)
      continue
    }
    const shareGroups = present(cluster.hooks.shareGroups, 'the share groups of the client')
    const outcome = await shareGroups.alterOffsets({ groupId, partitions }, deadline())
    results.set(
      groupId,
      outcome.ok ? outcome.value.partitions.find((one) => one.error)?.error : outcome,
    )
  }
  return results
}
