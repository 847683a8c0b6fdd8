/** Checks whether a schedule's previous job is finished in a share group. */
import { present } from '../../../base/assert.ts'
import { reject, type Outcome } from '../../../core/api/error-code.ts'
import { shareStateTopic } from '../../../core/api/internal-topics.ts'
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
  const request = { groupId: group, topicId, jobs: [{ partition, offset }] }
  const read = await callShareCoordinator(
    deps,
    group,
    () => ({ api: 'read-jobs', request }) as const,
    deadlineAtMs,
  )
  if (!read.ok) return read
  const { state, isUnread } = present(read.value.jobs[0], 'the state of a job')
  if (isUnread === true) return noGroup
  return { ok: true, value: state !== 'waiting' && state !== 'running' && state !== 'retrying' }
}
