/** Finds the scheduled records that a share group will receive. They are in no partition yet, so its lag omits them. */
import { type Admin } from '../../engine/client/admin/admin.ts'
import { type GroupDetail } from '../../engine/client/admin/group-admin.ts'
import { SluiceError } from '../../engine/client/errors.ts'

/** A group's description must not wait long for a partition of `__scheduled` that has no leader. */
const timeoutMs = 3000

/** Scheduled record counts by topic, including jobs in a long backoff. Undefined if they cannot be counted. */
export async function scheduledBacklog(
  admin: Admin,
  { type, partitions }: GroupDetail,
): Promise<readonly { readonly topic: string; readonly count: number }[] | undefined> {
  if (type !== 'share') return []
  const topics = new Set(partitions.map(({ topic }) => topic))
  try {
    return (await admin.scheduled.counts({ timeoutMs }))
      .filter(({ topic, waitingCount }) => waitingCount > 0 && topics.has(topic))
      .map(({ topic, waitingCount }) => ({ topic, count: waitingCount }))
  } catch (cause) {
    if (cause instanceof SluiceError) return undefined
    throw cause
  }
}
