/** Connects a node's `ClusterClock` to its settings and to the cluster's membership. */
import { type NodeId, nodeId } from '../base/id.ts'
import { type Settings } from '../config/settings.ts'
import { type Ports } from '../ports/ports.ts'
import { ClusterClock } from '../cluster/clock/cluster-clock.ts'
import { type MetadataPublisher } from '../cluster/raft/metadata-publisher.ts'
import { type Quorum } from '../cluster/raft/raft-driver.ts'

/** `caughtUpQuorum` returns undefined until the node's metadata is current, because an old image lacks members. */
export function nodeClock(
  node: { readonly ports: Ports; readonly settings: Settings; readonly nodeId: NodeId },
  images: MetadataPublisher,
  caughtUpQuorum: () => Quorum | undefined,
): ClusterClock {
  const configured = node.settings['broker.host.id']
  const machine = configured === -1 ? node.nodeId : nodeId(configured)
  const isOnlyHost = (): boolean => {
    for (const broker of images.current().brokers.values())
      if ((broker.machine ?? broker.id) !== machine) return false
    const quorum = caughtUpQuorum()
    const voters = quorum?.votersAt(quorum.endOffset()).voters
    return voters?.every((voter) => voter.nodeId === machine) === true
  }
  const { clock, telemetry } = node.ports
  return new ClusterClock({ clock, telemetry, machine, isOnlyHost })
}
