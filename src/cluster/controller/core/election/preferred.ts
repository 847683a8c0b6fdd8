/** Elects the preferred replica, which is the first in the assignment. */
import { type NodeId } from '../../../../base/id.ts'
import { type ElectionContext } from './election-context.ts'

/** Returns the preferred replica if a preferred election was requested and the replica is in the ISR. */
export function electPreferred(election: ElectionContext): NodeId | undefined {
  const [preferred] = election.replicas
  if (!election.wantsPreferred || preferred === undefined) return undefined
  return election.isr.includes(preferred) ? preferred : undefined
}
