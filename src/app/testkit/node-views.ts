/**
 * Looks at the nodes of a test cluster from outside, and says what is still missing for the state that a test
 * waits for.
 */
import { nodeId } from '../../base/id.ts'
import { type MetadataImage, type PartitionRegistration } from '../../core/metadata/image/image.ts'
import { type ClusterNode } from '../../sim/sim-cluster.ts'

/**
 * Why one of `nodes` does not serve yet, as far as any running node knows that is not paused; undefined when
 * all serve.
 */
export function unreadyNode(
  all: readonly ClusterNode[],
  nodes: readonly ClusterNode[],
): string | undefined {
  const images = all
    .filter(({ isWanted, machine }) => isWanted && machine.process()?.isPaused !== true)
    .map(imageOf)
  for (const { node, planned } of nodes) {
    if (!planned.roles.includes('broker')) continue // the brokers serve only with their controllers
    const id = nodeId(planned.id)
    const isKnown = images.every((image) => image?.brokers.get(id)?.isFenced === false)
    if (node?.status().broker?.state === 'running' && isKnown) continue
    return `broker ${planned.id} is not ready: a majority of brokers 1 to 3 must be running and able to reach each other`
  }
  return undefined
}

/** Names a partition of a topic that has fewer replicas in sync than it should; undefined when none has. */
export function missingReplicas(
  all: readonly ClusterNode[],
  topic: string,
  replicaCount: number,
): string | undefined {
  const partitions = partitionsOf(all, topic)
  if (partitions === undefined) return noTopic(topic)
  for (const [index, { replicas, isr }] of partitions.entries()) {
    if (isr.length >= replicaCount) continue
    const missing = replicas.filter((replica) => !isr.includes(replica))
    const why = missing.length === 0 ? 'it has no other replicas' : `missing: ${missing.join(', ')}`
    return `${topic}-${index} has ${isr.length} of ${replicaCount} replicas in sync (${why})`
  }
  return undefined
}

/** The id of the running broker that leads a partition, or why there is none. */
export function leaderOf(
  all: readonly ClusterNode[],
  topic: string,
  partition: number,
): number | string {
  const partitions = partitionsOf(all, topic)
  if (partitions === undefined) return noTopic(topic)
  const found = partitions[partition]
  if (found === undefined) return `${topic} has no partition ${partition}`
  const isRunning = all.some(({ isWanted, planned }) => isWanted && planned.id === found.leader)
  if (found.leader !== undefined && isRunning) return found.leader
  return `no running broker leads ${topic}-${partition}`
}

function partitionsOf(
  all: readonly ClusterNode[],
  topic: string,
): readonly PartitionRegistration[] | undefined {
  const images = all.flatMap((node) => imageOf(node) ?? [])
  const [newest] = images.toSorted((one, other) => other.offset - one.offset)
  const id = newest?.topicIds.get(topic)
  return id === undefined ? undefined : newest?.topics.get(id)?.partitions
}

function noTopic(topic: string): string {
  return `there is no topic ${topic}: create it with client.admin.createTopic`
}

function imageOf({ node }: ClusterNode): MetadataImage | undefined {
  return node?.parts().metadata.current()
}
