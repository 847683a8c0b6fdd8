/** Says which controller is meant when the voters of the quorum change. */
import { directoryId as directoryIdOf, isUuid } from '../../base/id.ts'
import { type AddVoterRequest } from '../../core/api/quorum.ts'
import { type VoterOptions } from './admin-shapes.ts'
import { SluiceError } from './errors.ts'
import { checkedNodeId } from './reassignment-admin.ts'

/** The request of a node id and options that come from outside. Throws `INVALID_ARGUMENT`. */
export function voterRequest(id: number, { directoryId }: VoterOptions): AddVoterRequest {
  if (directoryId === undefined) return { nodeId: checkedNodeId(id) }
  if (isUuid(directoryId))
    return { nodeId: checkedNodeId(id), directoryId: directoryIdOf(directoryId) }
  throw new SluiceError('INVALID_ARGUMENT', `not a directory ID: ${directoryId}`)
}
