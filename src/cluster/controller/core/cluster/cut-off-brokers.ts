/**
 * Decides when the active controller gives way to a voter that reaches more brokers. A broker that is cut off only from
 * this node looks dead here, and fencing two replicas of a partition stops its writes although they could commit together.
 */
import { type NodeId } from '../../../../base/id.ts'
import { type LeaderSeeker, type VoterReport } from '../../../../protocol/core/api/quorum.ts'
import { type BrokerRegistration, type MetadataImage } from '../../../metadata/core/image/image.ts'
import { replicaSetsOf } from '../replication/partitions.ts'

interface Contact {
  /** The time since a node's last quorum fetch, at most since this term began. */
  readonly lastFetchMs: (id: NodeId) => number
  /** Whether a broker's heartbeats are overdue. */
  readonly isSilent: (broker: BrokerRegistration) => boolean
}

/** A node that has found the leader fetches within this time. */
const silenceMsMin = 1000
/** The clocks of a report are only approximate, and a node that died just after an election must not count. */
const marginMs = 500

/**
 * Returns the voter that hears from most of the cut-off brokers, if two of them share a partition. A single one is fenced
 * instead, because its partitions then continue at once. Under another controller, they would wait for it to leave the ISR.
 */
export function planSuccessor(
  image: MetadataImage,
  reports: readonly VoterReport[],
  { lastFetchMs, isSilent }: Contact,
): { readonly successorId: NodeId; readonly brokerIds: readonly NodeId[] } | undefined {
  const isCutOff = ({ nodeId, ageMs }: LeaderSeeker): boolean => {
    const broker = image.brokers.get(nodeId)
    if (broker === undefined || !(broker.isFenced || isSilent(broker))) return false
    return lastFetchMs(nodeId) >= Math.max(silenceMsMin, ageMs + marginMs)
  }
  const heard = reports
    .map(({ voterId, seekers }) => ({
      voterId,
      ids: seekers.filter(isCutOff).map(({ nodeId }) => nodeId),
    }))
    .sort((left, right) => right.ids.length - left.ids.length)
  const brokerIds = [...new Set(heard.flatMap(({ ids }) => ids))]
  const sharesPartition = (id: NodeId): boolean =>
    replicaSetsOf(image, id).some((replicas) =>
      replicas.some((other) => other !== id && brokerIds.includes(other)),
    )
  const [best] = heard
  return best !== undefined && brokerIds.length > 1 && brokerIds.some(sharesPartition)
    ? { successorId: best.voterId, brokerIds }
    : undefined
}
