/** Handles `describe-jobs` on any broker, by forwarding it to the group's share coordinator. */
import { type Outcome, reject } from '../../../core/api/error-code.ts'
import {
  type DescribeJobsRequest,
  type DescribeJobsResponse,
  emptyBitsBytesMax,
} from '../../../core/api/jobs.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { jobStatusLevel, requireLevel } from '../../../core/metadata/features.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { originIdOf } from './origin-cache.ts'
import { callShareCoordinator } from './share-storage.ts'
import { JobReader } from '../../../core/coordinator/share/job-reader.ts'
import { ShareStateMachine } from '../../../core/coordinator/share/share-state-machine.ts'
import { isCoordinatorAbsent } from '../handlers/find-coordinator.ts'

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
  const bounds = request.listing?.partitions ?? []
  if (bounds.reduce((sum, one) => sum + (one.emptyBits?.length ?? 0), 0) > emptyBitsBytesMax)
    return reject(
      'INVALID_REQUEST',
      `The empty_bits of a listing may have ${emptyBitsBytesMax} bytes in total.`,
    )
  const outcome = await readJobs(deps, request, context)
  if (!outcome.ok) return outcome
  const jobs = outcome.value.jobs.map((job) => ({
    ...job,
    originId: originIdOf(image, { topicId, ...job }) ?? '',
  }))
  return { ok: true, value: { ...outcome.value, jobs } }
}

/** A cluster that has had no share group has no state, and a read must not create the topic for it. */
async function readJobs(
  deps: BrokerDeps,
  request: DescribeJobsRequest,
  context: RequestContext,
): Promise<Outcome<DescribeJobsResponse>> {
  if (await isCoordinatorAbsent(deps, 'share group', context)) {
    const reader = new JobReader(
      new ShareStateMachine(),
      request.groupId,
      deps.ports.clock.wallMs(),
    )
    return { ok: true, value: reader.respond(request) }
  }
  const call = { api: 'read-jobs', request } as const
  return callShareCoordinator(deps, request.groupId, () => call, context.deadlineAtMs)
}
