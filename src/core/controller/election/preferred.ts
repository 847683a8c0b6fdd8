/** Elects the preferred replica, which is the first in the assignment. */
import { type NodeId } from '../../../base/id.ts'
import { type Ballot } from './ballot.ts'

/** Returns the preferred replica if a preferred election was requested and the replica is in the ISR. */
export function electPreferred(ballot: Ballot): NodeId | undefined {
  const [preferred] = ballot.replicas
  if (!ballot.wantsPreferred || preferred === undefined) return undefined
  return ballot.isr.includes(preferred) ? preferred : undefined
}
