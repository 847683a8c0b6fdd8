/** Elects a leader from the ISR, whose members have all committed records. */
import { type NodeId } from '../../../base/id.ts'
import { type ElectionContext } from './election-context.ts'

/** Keeps the current leader if it is in the ISR. Otherwise picks the first replica that is, and a demoted one last. */
export function electClean(election: ElectionContext): NodeId | undefined {
  const { leader, isr, replicas } = election
  if (leader !== undefined && isr.includes(leader)) return leader
  const inSync = replicas.filter((replica) => isr.includes(replica))
  return inSync.find((replica) => !election.isDemoted(replica)) ?? inSync[0]
}
