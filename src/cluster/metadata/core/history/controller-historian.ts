/**
 * Builds the controller history for `sluice why`: which node led the metadata quorum, and what happened to the previous
 * leader.
 */
import { type NodeId } from '../../../../base/id.ts'
import { type PastEvent } from '../../../../protocol/core/api/explain.ts'
import { isRecoveryEpoch } from '../../../raft/core/recovery.ts'
import { type Historian, type LogEntry, BrokerCauses } from './historian.ts'

/** If the previous controller's process is gone, the new controller fences its broker within this time. */
const fencingWindowMs = 15_000

export class ControllerHistorian implements Historian {
  readonly #stopping = new Set<NodeId>()
  #leaderId: NodeId | undefined
  #lost: { readonly id: NodeId; readonly atMs: number } | undefined

  read({ atMs, epoch, leaderId, records }: LogEntry): readonly PastEvent[] {
    const causes = new BrokerCauses(this.#stopping)
    const events: PastEvent[] = []
    for (const record of records) {
      const text = causes.observe(record)
      const isOfLost = 'brokerId' in record && record.brokerId === this.#lost?.id
      if (!isOfLost || text === undefined || atMs - (this.#lost?.atMs ?? 0) > fencingWindowMs)
        continue
      events.push({ atMs, what: `broker ${record.brokerId}, the previous controller, ${text}` })
      this.#lost = undefined
    }
    if (leaderId === undefined) return events
    const before = this.#leaderId
    this.#leaderId = leaderId
    if (before !== undefined && before !== leaderId) this.#lost = { id: before, atMs }
    const what = `node ${leaderId} is the active controller, in epoch ${epoch}`
    const why = isRecoveryEpoch(epoch)
      ? recoveryReason
      : electionReason(before, leaderId, this.#stopping)
    events.push({ atMs, what, why })
    return events
  }
}

const recoveryReason =
  'most voters were lost, and the quorum was recovered from this node alone: later metadata changes are gone'

function electionReason(
  before: NodeId | undefined,
  leaderId: NodeId,
  stopping: ReadonlySet<NodeId>,
): string {
  if (before === undefined) return 'the quorum elected its first leader'
  if (before === leaderId) return 'it was re-elected after losing contact with a majority of voters'
  if (stopping.has(before)) return `node ${before} is shutting down`
  return `a majority of voters lost contact with node ${before}, or it resigned`
}
