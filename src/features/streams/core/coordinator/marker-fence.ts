/** Keeps a Streams process that predates watermarks out of a group whose repartition topics hold progress markers. */
import { joiningEpoch } from '../../../../protocol/core/api/consumer-groups.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { mayPrecedeMarkers } from '../topology/time/input-report.ts'
import { memberTimeOf } from '../topology/time/member-time.ts'
import { type GroupsView } from '../../../../log/coordinators/core/group/view.ts'

export function rejectMemberWithoutMarkers(
  { groups }: GroupsView,
  request: { readonly groupId: string; readonly memberId: string; readonly memberEpoch: number },
): Rejection | undefined {
  const { groupId, memberId, memberEpoch } = request
  if (memberEpoch !== joiningEpoch || memberTimeOf(memberId) !== undefined) return undefined
  const group = groups.group(groupId)
  const ids = group === undefined || group.type === 'classic' ? [] : [...group.members.keys()]
  // The members write markers before their first commit.
  const isWriting = ids.length > 0 && ids.every((id) => memberTimeOf(id) === 'markers')
  if (
    !isWriting &&
    ![...groups.offsets(groupId)].some(({ metadata }) => mayPrecedeMarkers(metadata))
  )
    return undefined
  const message = `Application ${groupId} uses watermarks, whose markers this version would read as records. Upgrade this instance. To downgrade, first run the newer version with time: 'stream-time' until its lag is 0.`
  return reject('INVALID_REQUEST', message)
}
