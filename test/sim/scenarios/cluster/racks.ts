/**
 * Puts the brokers and consumers of half the seeds into racks, so that consumers fetch from followers (KIP-392). The
 * checkers need no changes: a consumer must see the same history whichever replica serves it.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type FetchResponse } from '../../../../src/protocol/core/api/fetch.ts'
import { rackAwareSelector } from '../../../../src/config/settings/replication-settings.ts'
import { type MetadataImage } from '../../../../src/cluster/metadata/core/image/image.ts'
import { type ServedRequest } from '../../../../src/testkit/sim/network/sim-connection.ts'
import { hostOf } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type ClusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'

/** Adds racks to the shapes that `shapeOf` draws. With two racks, a rack can have several replicas. */
export function withRacks<S extends ClusterShape>(
  shapeOf: (random: Random) => S,
): (random: Random) => S {
  return (random) => {
    const shape = shapeOf(random)
    const racks = random.fork('racks')
    if (!racks.chance(0.5)) return shape
    const rackCount = 2 + racks.below(2)
    return {
      ...shape,
      nodes: shape.nodes.map((node) => ({ ...node, rack: `rack-${node.id % rackCount}` })),
      settings: { ...shape.settings, 'replica.selector.class': rackAwareSelector },
      clientRack: `rack-${racks.below(rackCount)}`,
    }
  }
}

/** Whether a consumer received records from a broker that is not their leader in `image`. */
export function isFollowerResponse(
  { api, host, outcome }: ServedRequest,
  image: MetadataImage | undefined,
): boolean {
  if (api !== 'fetch' || !outcome.ok) return false
  return (outcome.value as FetchResponse).partitions.some(({ topicId, partition, records }) => {
    const leader = image?.topics.get(topicId)?.partitions.at(partition)?.leader
    return records.length > 0 && leader !== undefined && hostOf(leader) !== host
  })
}
