/** Handles `describe-jobs` on any broker, by forwarding it to the group's share coordinator. */
import { type Outcome, reject } from '../../../core/api/error-code.ts'
import { type DescribeJobsRequest, type DescribeJobsResponse } from '../../../core/api/jobs.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { jobStatusLevel, requireLevel } from '../../../core/metadata/features.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { originIdOf } from './origin-cache.ts'
import { callShareCoordinator, shareStorage } from './share-storage.ts'

export async function describeJobs(
  deps: BrokerDeps,
  request: DescribeJobsRequest,
  context: RequestContext,
): Promise<Outcome<DescribeJobsResponse>> {
  const { groupId, topicId } = request
  const image = deps.metadata.current()
  if (groupId === '') return reject('INVALID_GROUP_ID', 'The state of a job depends on a group ID.')
  const unsupported = requireLevel(image, jobStatusLevel, 'Looking up a job')
  if (unsupported !== undefined) return unsupported
  if (!image.topics.has(topicId))
    return reject('UNKNOWN_TOPIC_ID', `There is no topic with the ID ${topicId}.`)
  const unprepared = await shareStorage(deps).prepare(context)
  if (unprepared !== undefined) return unprepared
  const call = { api: 'read-jobs', request } as const
  const outcome = await callShareCoordinator(deps, groupId, () => call, context.deadlineAtMs)
  if (!outcome.ok) return outcome
  const jobs = outcome.value.jobs.map((job) => ({
    ...job,
    originId: originIdOf(image, { topicId, ...job }) ?? '',
  }))
  return { ok: true, value: { jobs } }
}
