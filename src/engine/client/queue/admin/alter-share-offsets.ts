/**
 * Sets or deletes the offsets of a share group, on condition that they have not changed since a read just before. An attempt that the
 * network delays therefore cannot undo a later change.
 */
import { type Outcome, reject } from '../../../../core/api/error-code.ts'
import {
  type AlterShareOffsetsRequest,
  type AlterShareOffsetsResponse,
} from '../../../../core/api/share-groups.ts'
import { type CoordinatorClient } from '../../cluster/coordinator-client.ts'
import { type Deadline } from '../../cluster/deadline.ts'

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
    const { token } = read.value // absent from an older broker
    const conditional = { ...request, ...(token !== undefined && { token }) }
    const outcome = await calls.request('alter-share-offsets', conditional, deadline)
    if (outcome.ok || outcome.code !== 'STALE_MEMBER_EPOCH') return outcome
  }
  const message = `The offsets of group ${groupId} are still changing: try again shortly.`
  return reject('COORDINATOR_LOAD_IN_PROGRESS', message)
}
