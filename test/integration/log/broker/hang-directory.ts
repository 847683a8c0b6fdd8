/** Makes one directory of a simulated node hang. */
import { type ClusterNode, type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'

/** Every operation below `path` that starts within `ms`, also a read, returns only at the end of that time. */
export function hangDirectory(
  { clock }: SimCluster,
  { machine }: ClusterNode,
  path: string,
  ms: number,
): void {
  const endAtMs = clock.nowMs() + ms
  machine.disk.extraLatencyMs = (_, file) =>
    file.startsWith(path) ? Math.max(0, endAtMs - clock.nowMs()) : 0
}
