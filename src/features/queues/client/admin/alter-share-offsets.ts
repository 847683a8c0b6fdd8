/**
 * Sets or deletes the offsets of a share group, on condition that they have not changed since a read just before. An attempt that the
 * network delays therefore cannot undo a later change.
 */
import { offset, partitionIndex } from '../../../../base/id.ts'
import { type Outcome, reject } from '../../../../protocol/core/api/error-code.ts'
import {
  type AlterShareOffsetsRequest,
  type AlterShareOffsetsResponse,
} from '../../core/api/share-groups.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { retryUnknownTopic } from '../../../../client/cluster/topic-lookup.ts'
import { throwItemError } from '../../../../client/cluster/lost-response.ts'
import { SluiceError } from '../../../../client/errors.ts'

const attemptCountMax = 5

export async function alterShareOffsets(
  calls: CoordinatorClient,
  request: AlterShareOffsetsRequest,
  deadline: Deadline,
): Promise<Outcome<AlterShareOffsetsResponse>> {
  const { groupId } = request
  for (let attempt = 0; attempt < attemptCountMax; attempt++) {
    const read = await calls.request(
      'describe-share-offsets',
      { groupId, isTokenOnly: true },
      deadline,
    )
    if (!read.ok) return read
    const { token } = read.value
    const conditional = { ...request, ...(token !== undefined && { token }) }
    const outcome = await calls.request('alter-share-offsets', conditional, deadline)
    if (outcome.ok || outcome.code !== 'STALE_MEMBER_EPOCH') return outcome
  }
  const message = `The offsets of group ${groupId} are still changing: try again shortly.`
  return reject('COORDINATOR_LOAD_IN_PROGRESS', message)
}

/** Cancels the jobs of each partition below its entry in `ends`. Rejects with `NON_EMPTY_GROUP` if the group has workers. */
export async function purgeByReset(
  cluster: ClusterView,
  {
    group,
    topic,
    ends,
  }: { readonly group: string; readonly topic: string; readonly ends: readonly number[] },
  deadline: Deadline,
): Promise<void> {
  const calls = new CoordinatorClient(cluster, { type: 'group', key: group })
  await retryUnknownTopic(cluster.ports.clock, deadline, async () => {
    const topicId = (await existingTopic(cluster, topic, deadline))?.id
    if (topicId === undefined)
      throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${topic}`)
    const partitions = ends.map((end, at) => ({
      topicId,
      partition: partitionIndex(at),
      startOffset: offset(end),
      isPurge: true as const,
    }))
    const outcome = await alterShareOffsets(calls, { groupId: group, partitions }, deadline)
    if (!outcome.ok) throw new SluiceError(outcome.code, outcome.message)
    for (const { error } of outcome.value.partitions) throwItemError(error)
  })
}
