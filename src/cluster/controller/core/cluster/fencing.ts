/**
 * Fences brokers, and updates ISRs and leaders after a broker's registration has changed. The functions that replan
 * partitions expect the draft to contain the changed registration already.
 */
import {
  type BrokerRegistration,
  type PartitionRegistration,
  type TopicImage,
} from '../../../metadata/core/image/image.ts'
import { type Draft } from '../decision.ts'
import { planChange } from '../replication/plan-change.ts'
import { partitionsWhere } from '../replication/partitions.ts'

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
