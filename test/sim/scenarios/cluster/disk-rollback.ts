/**
 * The fault of a node whose directories return to an earlier state, as after a restore from a volume snapshot. The
 * records, the metadata or both are copied while the node runs (hot) or after a controlled shutdown (cold). Some of the
 * other nodes stop together with the restored one, and all of them start again in any order.
 */
import { type Random } from '../../../../src/base/random.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { DirectoryCopy } from '../disk/directory-copy.ts'
import { type ClusterNode, type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type ClusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'

/** What was rolled back on a node. */
export interface Rollback {
  readonly node: ClusterNode
  readonly hasRecords: boolean
  readonly hasMetadata: boolean
}

interface RollbackOptions {
  readonly cluster: SimCluster
  readonly shape: ClusterShape
  readonly node: ClusterNode
  readonly random: Random
  /** Tells the checkers. */
  readonly onRollback: (rollback: Rollback) => void
}

const shutdownMsMax = 6000
const downMsMax = 3000

/** Resolves when all nodes that it stopped have been started again. */
export async function rollBackDisk(options: RollbackOptions): Promise<void> {
  const { cluster, shape, node, random } = options
  const voters = shape.nodes.filter(({ roles }) => roles.includes('controller'))
  // The log of a sole voter is the only replica of the metadata.
  const hasMetadata = (voters.length > 1 || voters[0] !== node.planned) && random.chance(0.67)
  const hasRecords = !hasMetadata || random.chance(0.5)
  const directories = [
    ...(hasRecords ? shape.directories : []),
    ...(hasMetadata ? ['/metadata'] : []),
  ]
  const isCold = random.chance(0.4)
  const note = `${isCold ? 'cold' : 'hot'} copy of ${directories.join(' ')}`

  await sleep(cluster.clock, random.below(shape.faultsMs / 3))
  if (isCold) await shutDown(cluster, node)
  const copy = new DirectoryCopy(node.machine.disk, directories)
  cluster.telemetry.note(node.host, `fault: ${note} is taken`)
  if (isCold) cluster.start(node)
  await sleep(cluster.clock, shape.faultsMs / 4 + random.below(shape.faultsMs / 3))

  const others = cluster.nodes.filter((other) => other !== node && random.chance(0.7))
  const isControlled = random.chance(0.3)
  for (const one of [...others, node]) {
    if (isControlled) await shutDown(cluster, one)
    else if (random.chance(0.5)) await sleep(cluster.clock, random.below(1000))
    cluster.stop(one, 'kill')
  }
  copy.restore()
  cluster.telemetry.note(node.host, `fault: ${note} is restored`)
  options.onRollback({ node, hasRecords, hasMetadata })
  const starts = [node, ...others].map(async (one) => {
    await sleep(cluster.clock, random.below(downMsMax))
    cluster.start(one)
  })
  await Promise.all(starts)
}

/** Another fault may kill the node meanwhile, and its shutdown then never completes. */
async function shutDown(cluster: SimCluster, node: ClusterNode): Promise<void> {
  node.shouldRun = false
  await Promise.race([
    Promise.allSettled([node.node?.shutdown()]),
    sleep(cluster.clock, shutdownMsMax),
  ])
  cluster.stop(node, 'kill')
}
