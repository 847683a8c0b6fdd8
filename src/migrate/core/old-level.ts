/**
 * Decides what a node does in a cluster whose `metadata.version` is below the lowest that this build supports. The quorum
 * leader raises the level, unless a node that cannot read the new records is running. Every node fetches the metadata
 * log, and states its highest level in each fetch, so the leader learns that from the quorum alone.
 */
import { type NodeId } from '../../base/id.ts'
import { type DescribeQuorumResponse, type QuorumReplica } from '../../protocol/core/api/quorum.ts'
import { metadataVersionFeature, metadataVersionMin } from '../../cluster/metadata/core/features.ts'
import { hostIdOf } from '../../cluster/metadata/core/hosts.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type MetadataRecord } from '../../cluster/metadata/core/records/record.ts'

/** The oldest release that supports `metadataVersionMin`. */
const oldestRollingRelease = '0.5.0'

/** A running node finds a new leader well within this time. One that has not fetched by then counts as stopped. */
export const silenceMsMax = 10_000

/** A leader of this release raises the level or stops soon after `silenceMsMax`. One that does neither is older. */
export const leaderWaitMsMax = 2 * silenceMsMax

export type LevelStep =
  | { readonly type: 'raise'; readonly record: MetadataRecord }
  | { readonly type: 'wait'; readonly nodeIds: readonly NodeId[] }
  | { readonly type: 'stop'; readonly message: string }

export interface LeaderView {
  readonly nodeId: NodeId
  readonly image: MetadataImage
  readonly level: number
  readonly replicas: Pick<DescribeQuorumResponse, 'voters' | 'observers'>
  /** How long this node has led the quorum. */
  readonly waitedMs: number
}

/** Returns the image's level if it is too low for this build. A cluster that is not bootstrapped yet has no level. */
export function oldLevelOf(image: MetadataImage): number | undefined {
  const level = image.features.get(metadataVersionFeature)
  return level !== undefined && level < metadataVersionMin ? level : undefined
}

export function decideAsLeader({
  nodeId,
  image,
  level,
  replicas,
  waitedMs,
}: LeaderView): LevelStep {
  // The leader lists every voter, but an observer only once it has fetched.
  const running = [...replicas.voters.filter(hasFetched), ...replicas.observers].filter(
    (replica) => replica.nodeId !== nodeId,
  )
  const older = running.filter(
    ({ metadataVersionMax = 0 }) => metadataVersionMax < metadataVersionMin,
  )
  if (older.length > 0)
    return { type: 'stop', message: explainOlderNodes(level, sortedIdsOf(older)) }
  // A host's additional brokers start after its first one is ready, and end with it.
  const hosts = [...image.brokers.values()].map((broker) => ({ nodeId: hostIdOf(broker) }))
  const accountedFor = new Set([nodeId, ...sortedIdsOf(running)])
  const silent = sortedIdsOf([...replicas.voters, ...hosts]).filter((id) => !accountedFor.has(id))
  if (silent.length > 0 && waitedMs < silenceMsMax) return { type: 'wait', nodeIds: silent }
  return {
    type: 'raise',
    record: { type: 'feature-level', name: metadataVersionFeature, level: metadataVersionMin },
  }
}

/** `waitedMs` is how long `leaderId` has led the quorum without raising the level. */
export function decideAsFollower(level: number, leaderId: NodeId, waitedMs: number): LevelStep {
  return waitedMs < leaderWaitMsMax
    ? { type: 'wait', nodeIds: [leaderId] }
    : { type: 'stop', message: explainOlderNodes(level, [leaderId]) }
}

/** Names the older nodes, and both ways to upgrade. */
export function explainOlderNodes(level: number, nodeIds: readonly NodeId[]): string {
  const subject =
    nodeIds.length === 1 ? `Node ${nodeIds[0]} runs` : `Nodes ${nodeIds.join(', ')} run`
  return [
    `${subject} an older release. The cluster is at ${metadataVersionFeature} ${level}, and this release needs ${metadataVersionMin}.`,
    'Stop all nodes, and then start them with this release.',
    `To upgrade without downtime instead, run ${oldestRollingRelease} on every node first, and then: sluice features upgrade`,
  ].join(' ')
}

/** Explains why a node is not ready while the level is too low. */
export function explainOldLevel(image: MetadataImage): string | undefined {
  const level = oldLevelOf(image)
  if (level === undefined) return undefined
  return `The cluster is at ${metadataVersionFeature} ${level}. The quorum leader raises it to ${metadataVersionMin} once no older release is running.`
}

/** The first releases state no level, so only the offset shows that they have fetched from this leader. */
function hasFetched({ metadataVersionMax, logEndOffset }: QuorumReplica): boolean {
  return metadataVersionMax !== undefined || logEndOffset > 0
}

function sortedIdsOf(nodes: readonly { readonly nodeId: NodeId }[]): readonly NodeId[] {
  return [...new Set(nodes.map(({ nodeId }) => nodeId))].sort((left, right) => left - right)
}
