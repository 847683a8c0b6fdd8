/** Decides to fence brokers whose sessions have expired or whose processes have crashed. */
import { type BrokerEpoch, type NodeId } from '../../../../base/id.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { leaveIsrs, markFenced } from './fencing.ts'

export interface FenceTarget {
  readonly brokerId: NodeId
  readonly brokerEpoch: BrokerEpoch
}

/**
 * Skips a broker that is already fenced or has registered with another epoch. The others leave each ISR in one step, so
 * that all of them join the ELR.
 */
export function decideFence(
  view: ClusterView,
  targets: readonly FenceTarget[],
): Decision<{ readonly fenced: readonly FenceTarget[] }> {
  const brokers = targets.flatMap(({ brokerId, brokerEpoch }) => {
    const broker = view.image.brokers.get(brokerId)
    return broker?.epoch === brokerEpoch && !broker.isFenced ? [broker] : []
  })
  const draft = new Draft(view)
  for (const broker of brokers) markFenced(draft, broker)
  for (const broker of brokers) leaveIsrs(draft, broker)
  return decided(draft.records(), {
    fenced: brokers.map(({ id, epoch }) => ({ brokerId: id, brokerEpoch: epoch })),
  })
}
