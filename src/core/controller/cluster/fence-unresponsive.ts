/** Decides to fence a broker whose session has expired or whose process has crashed. */
import { type BrokerEpoch, type NodeId } from '../../../base/id.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { decided } from '../../state-machine/state-machine.ts'
import { fence } from './fencing.ts'

/** Produces no records if the broker is already fenced or has registered with another epoch. */
export function decideFence(
  view: ClusterView,
  target: { readonly brokerId: NodeId; readonly brokerEpoch: BrokerEpoch },
): Decision<{ readonly isFenced: boolean }> {
  const broker = view.image.brokers.get(target.brokerId)
  if (broker === undefined || broker.epoch !== target.brokerEpoch || broker.isFenced) {
    return decided([], { isFenced: false })
  }
  const draft = new Draft(view)
  fence(draft, broker)
  return decided(draft.records(), { isFenced: true })
}
