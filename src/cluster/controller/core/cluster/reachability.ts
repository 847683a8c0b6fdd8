/**
 * Decides from the heartbeats whether a broker's peers can reach it. Its own heartbeats do not show that: after its
 * address has changed, it can connect to them while their DNS caches still have the former address.
 */
import { type NodeId } from '../../../../base/id.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { isActive } from '../replication/eligibility.ts'
import { type SoftState } from '../soft-state.ts'

export type ReachabilityReports = Pick<SoftState, 'appliedOffsetOf' | 'unreachedOf'>

/** Returns the active brokers that have not reached a broker's current registration. Brokers that are demoted or do not check are left out. */
export function peersNotReaching(
  image: MetadataImage,
  id: NodeId,
  reports: ReachabilityReports,
): readonly NodeId[] {
  const broker = image.brokers.get(id)
  if (broker === undefined || reports.unreachedOf?.(id) === undefined) return []
  const isPending = (peer: NodeId): boolean => {
    const appliedOffset = reports.appliedOffsetOf(peer)
    if (appliedOffset === undefined) return true // This controller has had no heartbeat from it yet.
    const unreached = reports.unreachedOf?.(peer)
    // A report from before the registration is about the previous one.
    return unreached !== undefined && (appliedOffset <= broker.epoch || unreached.includes(id))
  }
  return [...image.brokers.values()]
    .filter(
      (peer) =>
        peer.id !== id && isActive(peer) && peer.demotion === undefined && isPending(peer.id),
    )
    .map((peer) => peer.id)
}
