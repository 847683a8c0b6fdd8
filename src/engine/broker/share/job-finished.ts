/** Tells a schedule whether its previous job is finished in a share group. */
import { reject, type Outcome } from '../../../core/api/error-code.ts'
import { shareStateTopic } from '../../../core/api/internal-topics.ts'
import { decodeShare } from '../../../core/replica/share/saved-share.ts'
import { type JobLocation } from '../../../core/schedule/repeating.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { callShareCoordinator } from './share-storage.ts'

/** A group that has never read the partition is an error, because its name may be mistyped. */
export async function isJobFinished(
  deps: BrokerDeps,
  { group, topicId, partition, offset }: JobLocation,
  deadlineAtMs: number,
): Promise<Outcome<boolean>> {
  const message = `no share group ${group} reads the topic: start a worker, or correct the name of the group`
  const noGroup = reject('GROUP_ID_NOT_FOUND', message)
  if (!deps.metadata.current().topicIds.has(shareStateTopic)) return noGroup
  const call = { api: 'reset-share-state', request: { groupId: group, partitions: [] } } as const
  const read = await callShareCoordinator(deps, group, () => call, deadlineAtMs)
  if (!read.ok) return read
  const saved = read.value.partitions.find(
    (each) => each.topicId === topicId && each.partition === partition,
  )
  if (saved === undefined) return noGroup
  const { endOffset, open } = decodeShare(saved.state)
  const isOpen = open.some(({ first, last }) => first <= offset && offset <= last)
  return { ok: true, value: offset < endOffset && !isOpen }
}
