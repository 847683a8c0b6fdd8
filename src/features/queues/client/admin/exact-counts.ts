/** Requests exact counts of jobs. The partition leaders read for a limited time, and a repeated request continues. */
import { isAuthorizationError } from '../../../../client/cluster/permissions.ts'
import { offset, partitionIndex } from '../../../../base/id.ts'
import {
  type DescribeJobsRequest,
  type DescribeJobsResponse,
  lagCountRequest,
} from '../../core/api/jobs.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Deadline, remainingMs } from '../../../../client/cluster/deadline.ts'
import { existingTopic, requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'

export const pendingPauseMs = 50
const lagStates = ['waiting', 'running', 'retrying'] as const

/** Repeats a request for at most half of the remaining time, and returns the last response. */
export async function requestUntilExact(
  cluster: ClusterView,
  newRequest: () => DescribeJobsRequest | Promise<DescribeJobsRequest>,
  deadline: Deadline,
): Promise<DescribeJobsResponse> {
  const { clock } = cluster.ports
  const untilMs = clock.nowMs() + remainingMs(clock, deadline) / 2
  for (;;) {
    const response = await requestAnyBroker(cluster, 'describe-jobs', await newRequest(), {
      deadline,
    })
    if (response.isPending !== true || clock.nowMs() + pendingPauseMs >= untilMs) return response
    await sleep(clock, pendingPauseMs, deadline.signal)
  }
}

/** Counts the offsets of a group's lag that hold no job, between `starts` and `ends` of each partition. */
export async function countEmptyLag(
  cluster: ClusterView,
  {
    topic,
    groupId,
    starts,
    ends,
  }: Readonly<Record<'topic' | 'groupId', string> & Record<'starts' | 'ends', readonly number[]>>,
  deadline: Deadline,
): Promise<{ readonly emptyCount: number; readonly isExact: boolean }> {
  const bounds = ends.map((end, at) => ({
    partition: partitionIndex(at),
    startOffset: offset(starts[at] ?? 0),
    endOffset: offset(end),
  }))
  try {
    const topicId = (await existingTopic(cluster, topic, deadline))?.id
    const response =
      topicId === undefined
        ? undefined
        : await requestUntilExact(
            cluster,
            () =>
              lagCountRequest({ groupId, topicId }, { partitions: bounds, exactStates: lagStates }),
            deadline,
          )
    return {
      emptyCount: response?.emptyCount ?? 0,
      isExact: response?.exactStates?.length === lagStates.length,
    }
  } catch (cause) {
    if (isAuthorizationError(cause)) return { emptyCount: 0, isExact: false }
    throw cause
  }
}
