/** Plans one seed of the `recovery` scenario: the cluster, its topics, and which disks are lost. */
import { type Random } from '../../../../src/base/random.ts'
import { type NodesShape, type PlannedNode } from '../../../../src/testkit/sim/cluster-shape.ts'

export const metadataPath = '/metadata'

export interface PlannedTopic {
  readonly name: string
  readonly replicationFactor: number
  /** `unclean.leader.election.enable` is turned on before the disks are lost. */
  readonly allowsUnclean: boolean
}

export interface DiskLossShape extends NodesShape {
  readonly topics: readonly PlannedTopic[]
  /** The lost directories of each node, by node ID. At least one controller keeps its metadata directory. */
  readonly lostPaths: ReadonlyMap<number, readonly string[]>
}

export function diskLossShape(random: Random): DiskLossShape {
  const nodes = planNodes(random)
  const directories = random.chance(0.4) ? ['/data', '/more'] : ['/data']
  const controllers = nodes.filter(({ roles }) => roles.includes('controller'))
  const survivor = controllers[random.below(controllers.length)]
  const lossChance = random.chance(0.7) ? 0.8 : 0.4
  const pathsOf = (node: PlannedNode): readonly string[] => {
    const data = node.roles.includes('broker') ? directories : []
    if (node === survivor) return data.filter(() => random.chance(0.15))
    if (!random.chance(node.roles.includes('controller') ? lossChance : 0.5)) return []
    const all = [metadataPath, ...data]
    return random.chance(0.75) ? all : all.filter(() => random.chance(0.5))
  }
  return {
    nodes,
    directories,
    settings: { 'broker.session.timeout.ms': '2000', 'offsets.topic.num.partitions': '2' },
    delays: { usualMs: 0.3, slowChance: 0.01, slowMsMax: 20 },
    topics: [
      { name: 'three', replicationFactor: 3, allowsUnclean: false },
      { name: 'two', replicationFactor: 2, allowsUnclean: false },
      { name: 'one', replicationFactor: 1, allowsUnclean: false },
      { name: 'available', replicationFactor: 3, allowsUnclean: true },
    ],
    lostPaths: new Map(nodes.map((node) => [node.id, pathsOf(node)])),
  }
}

function planNodes(random: Random): readonly PlannedNode[] {
  const kind = random.below(5)
  if (kind < 3)
    return Array.from({ length: kind < 2 ? 3 : 5 }, (_, index) => ({
      id: index + 1,
      roles: ['broker', 'controller'],
    }))
  return Array.from({ length: 3 + kind }, (_, index) => ({
    id: index + 1,
    roles: [index < kind ? 'broker' : 'controller'],
  }))
}
