/**
 * Handles `describe-jobs` on any broker, by forwarding it to the group's share coordinator and, for a listing, to the
 * partition leaders. Schedules use it to find out whether a job has finished.
 */
import { type Outcome, reject } from '../../../../protocol/core/api/error-code.ts'
import {
  type DescribeJobsRequest,
  type DescribeJobsResponse,
  listedByLeaders,
  type StoredJobState,
} from '../../core/api/jobs.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { viewsInFlows } from '../flow/suspended-jobs.ts'
import { type FlowJobState } from '../../core/api/flows.ts'
import { verifyCounts, verifyList } from './counts/verify-jobs.ts'
import { originIdOf } from './origin-cache.ts'
import { shareCoordinatorTopic, callShareCoordinator } from './share-storage.ts'
import { JobReader } from '../../core/coordinator/job-reader.ts'
import { ShareStateMachine } from '../../core/coordinator/share-state-machine.ts'
import { isCoordinatorAbsent } from '../../../../log/broker/handlers/find-coordinator.ts'
import { present } from '../../../../base/assert.ts'
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type JobLocation } from '../../core/schedule/repeating/repeating.ts'

export async function describeJobs(
  deps: BrokerDeps,
  request: DescribeJobsRequest,
  context: RequestContext,
): Promise<Outcome<DescribeJobsResponse>> {
  const { groupId, topicId } = request
  const image = deps.metadata.current()
  if (groupId === '') return reject('INVALID_GROUP_ID', 'The state of a job depends on a group ID.')
  if (!image.topics.has(topicId))
    return reject('UNKNOWN_TOPIC_ID', `There is no topic with the ID ${topicId}.`)
  const outcome = await readVerified(deps, request, context)
  if (!outcome.ok) return outcome
  const jobs = outcome.value.jobs.map((job) => ({
    ...job,
    originId: originIdOf(image, { topicId, ...job }) ?? '',
  }))
  return { ok: true, value: { ...outcome.value, jobs } }
}

async function readVerified(
  deps: BrokerDeps,
  request: DescribeJobsRequest,
  context: RequestContext,
): Promise<Outcome<DescribeJobsResponse>> {
  if (request.listing?.exactStates === undefined) return readJobs(deps, request, context)
  const { topicId } = request
  const image = deps.metadata.current()
  const { exactStates, ...plain } = request.listing
  const { wantsCounts = false, state, countMax, partitions = [] } = plain
  const unverified = { ...request, listing: plain }
  if (!(wantsCounts || (countMax > 0 && listedByLeaders.includes(state))))
    return readJobs(deps, unverified, context)
  const missing = partitions.find(
    ({ partition }) => image.topics.get(topicId)?.partitions[partition] === undefined,
  )
  if (missing !== undefined)
    return reject(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `The topic with the ID ${topicId} has no partition ${missing.partition}.`,
    )
  const listing = { ...plain, exactStates: wantsCounts ? [...new Set(exactStates)] : [state] }
  const outcome = await readJobs(deps, { ...request, listing }, context)
  // An older share coordinator ignores `exactStates`.
  if (!outcome.ok || outcome.value.inferred === undefined) return outcome
  const { inferred, counts, jobs, ...rest } = outcome.value
  const call = { topicId, listing, inferred: inferred.entries, deadlineAtMs: context.deadlineAtMs }
  const verified = await (counts ? verifyCounts(deps, call, counts) : verifyList(deps, call, jobs))
  const hasFailed = !wantsCounts && (verified.exactStates ?? verified.isPending) === undefined
  return hasFailed
    ? readJobs(deps, unverified, context)
    : { ok: true, value: { ...rest, ...verified } }
}

/** A cluster that has had no share group has no state, and a read must not create the topic for it. */
async function readJobs(
  deps: BrokerDeps,
  request: DescribeJobsRequest,
  context: RequestContext,
): Promise<Outcome<DescribeJobsResponse>> {
  if (await isCoordinatorAbsent(deps, shareCoordinatorTopic, context)) {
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

/** For a broker's own lookups. It fails while the cluster has had no share group. */
export async function readStoredJobs(
  deps: BrokerDeps,
  request: DescribeJobsRequest,
  deadlineAtMs: number,
): Promise<Outcome<DescribeJobsResponse>> {
  if (!deps.metadata.current().topicIds.has(shareStateTopic))
    return reject('COORDINATOR_NOT_AVAILABLE', `${shareStateTopic} does not exist yet.`)
  const call = { api: 'read-jobs', request } as const
  return callShareCoordinator(deps, request.groupId, () => call, deadlineAtMs)
}

/**
 * Checks whether a schedule's previous job is finished in a share group. A group that
 * has never read the partition is an error, because its name may be mistyped.
 */
export async function isJobFinished(
  deps: BrokerDeps,
  job: JobLocation,
  deadlineAtMs: number,
): Promise<Outcome<boolean>> {
  const { group, topicId, partition, offset } = job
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
  if (state !== 'unknown') return { ok: true, value: !isUnfinished(state) }
  const inFlow = await viewsInFlows(deps, [job], deadlineAtMs)
  return inFlow.ok ? { ok: true, value: !isUnfinished(inFlow.value[0]?.state) } : inFlow
}

export function isUnfinished(state: StoredJobState | FlowJobState | undefined): boolean {
  if (state === 'waiting-children' || state === 'scheduled' || state === 'queued') return true
  return state === 'waiting' || state === 'running' || state === 'retrying'
}
