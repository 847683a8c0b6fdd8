/** Elects a leader from the ISR, whose members have all committed records. */
import { type NodeId } from '../../../../base/id.ts'
import { healthiest } from '../replication/eligibility.ts'
import { type ElectionContext } from './election-context.ts'

/** Keeps the current leader if it is in the ISR. Otherwise picks the first of the healthiest members. */
export function electClean(election: ElectionContext): NodeId | undefined {
  const { leader, isr, replicas } = election
  if (leader !== undefined && isr.includes(leader)) return leader
  const inSync = replicas.filter((replica) => isr.includes(replica))
  return healthiest(inSync, election.severityOf)
}
