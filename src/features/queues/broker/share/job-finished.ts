/** Checks whether a schedule's previous job, or the job that has a unique ID, is finished in a share group. */
import { present } from '../../../../base/assert.ts'
import { reject, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type JobLocation } from '../../core/schedule/repeating.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { callShareCoordinator } from './share-storage.ts'
import { type StoredJobState, successorsMax } from '../../core/api/jobs.ts'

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
  return { ok: true, value: !isUnfinished(state) }
}

/** The jobs must have one topic and group. A dead job that was retried continues in its successor. */
export async function areJobsUnfinished(
  deps: BrokerDeps,
  jobs: readonly JobLocation[],
  deadlineAtMs: number,
): Promise<Outcome<readonly boolean[]>> {
  const results = jobs.map(() => true)
  if (!deps.metadata.current().topicIds.has(shareStateTopic)) return { ok: true, value: results }
  const { group: groupId, topicId } = present(jobs[0], 'a job to look up')
  const pending = jobs.map(({ partition, offset }, index) => ({
    at: { partition, offset },
    index,
    stepCount: 0,
  }))
  while (pending.length > 0) {
    const request = { groupId, topicId, jobs: pending.map(({ at }) => at) }
    const read = await callShareCoordinator(
      deps,
      groupId,
      () => ({ api: 'read-jobs', request }) as const,
      deadlineAtMs,
    )
    if (!read.ok) return read
    for (const { state, successor } of read.value.jobs) {
      const { index, stepCount } = present(pending.shift(), 'a requested job')
      results[index] = isUnfinished(state)
      if (successor !== undefined && stepCount < successorsMax)
        pending.push({ at: successor, index, stepCount: stepCount + 1 })
    }
  }
  return { ok: true, value: results }
}

function isUnfinished(state: StoredJobState): boolean {
  return state === 'waiting' || state === 'running' || state === 'retrying'
}
