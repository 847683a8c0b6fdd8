/**
 * Fences brokers, and updates ISRs and leaders after a broker's registration has changed. The functions that replan
 * partitions expect the draft to contain the changed registration already.
 */
import {
  type BrokerRegistration,
  type PartitionRegistration,
  type TopicImage,
} from '../../../metadata/core/image/image.ts'
import { Draft, type ClusterView, type Decision } from '../decision.ts'
import { planChange } from '../replication/plan-change.ts'
import { partitionsWhere } from '../replication/partitions.ts'
import { type BrokerEpoch, type NodeId } from '../../../../base/id.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'

/** Fences a broker and removes it from all leaderships and ISRs (KIP-841). */
export function fence(draft: Draft, broker: BrokerRegistration): void {
  markFenced(draft, broker)
  leaveIsrs(draft, broker)
}

/** Fences a broker. The caller must also call `leaveIsrs`. */
export function markFenced(draft: Draft, broker: BrokerRegistration): void {
  const { id, epoch } = broker
  draft.add([
    {
      type: 'broker-registration-change',
      brokerId: id,
      brokerEpoch: epoch,
      isFenced: true,
      ...(broker.inControlledShutdown && { inControlledShutdown: false }),
    },
  ])
}

/** Replans every partition whose ISR contains the broker. */
export function leaveIsrs(draft: Draft, broker: BrokerRegistration): void {
  replan(draft, ({ isr }) => isr.includes(broker.id))
}

/** Elects leaders for the leaderless partitions that have a replica on this broker. */
export function electForLeaderless(draft: Draft, broker: BrokerRegistration): void {
  replan(draft, ({ leader, replicas }) => leader === undefined && replicas.includes(broker.id))
}

/** Recomputes the ISR and the leader of every matching partition. */
export function replan(
  draft: Draft,
  matches: (partition: PartitionRegistration, topic: TopicImage) => boolean,
): void {
  const view = draft.view()
  const changes = partitionsWhere(view.image, matches).map((target) => planChange(view, target, {}))
  draft.add(changes.filter((change) => change !== undefined))
}

export interface FenceTarget {
  readonly brokerId: NodeId
  readonly brokerEpoch: BrokerEpoch
}

/**
 * Decides to fence brokers whose sessions have expired or whose processes have crashed. Skips a broker that is already
 * fenced or has registered with another epoch. The others leave each ISR in one step, so that all of them join the ELR.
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
