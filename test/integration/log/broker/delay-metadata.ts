/** Makes a broker apply metadata late. */
import { type ClusterFixture } from '../../client/cluster-fixture.ts'

/** Each sync of the broker's metadata log takes `lagMs` longer. Its partitions are not affected. */
export function delayMetadata(
  { cluster }: Pick<ClusterFixture, 'cluster'>,
  id: number,
  lagMs: number,
): void {
  for (const { machine } of cluster.nodes.slice(id - 1, id))
    machine.disk.extraLatencyMs = (operation, path) =>
      operation === 'sync' && !path.startsWith('/data') ? lagMs : 0
}
