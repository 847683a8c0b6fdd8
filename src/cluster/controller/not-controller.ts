/** Builds the NOT_CONTROLLER error of a node that is not the active controller. */
import { type NodeId } from '../../base/id.ts'
import { reject, type Rejection } from '../../protocol/core/api/error-code.ts'

/** The message names the active controller, if it is known. */
export function notController(log: {
  readonly leadership: () => { readonly leaderId?: NodeId }
}): Rejection {
  const { leaderId } = log.leadership()
  return reject(
    'NOT_CONTROLLER',
    leaderId === undefined
      ? 'This node is not the active controller, and none is known yet: try again shortly.'
      : `This node is not the active controller: send the request to node ${leaderId}.`,
  )
}
