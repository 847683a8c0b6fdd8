/**
 * Inspects the nodes of a test cluster for the wait methods of `TestCluster`. A condition describes what is still
 * missing, which becomes the message of the timeout error.
 */
import { nodeId } from '../base/id.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
} from '../cluster/metadata/core/image/image.ts'
import { type ClusterNode } from './sim/sim-cluster.ts'

/**
 * Describes a broker in `nodes` that is not ready yet, or returns undefined if all are. A broker is ready once every
 * running, unpaused node sees it as unfenced.
 */
export function unreadyNode(
  all: readonly ClusterNode[],
  nodes: readonly ClusterNode[],
): string | undefined {
  const images = all
    .filter(({ shouldRun, machine }) => shouldRun && machine.process()?.isPaused !== true)
    .map(imageOf)
  for (const { node, planned } of nodes) {
    if (!planned.roles.includes('broker')) continue // a ready broker implies a working quorum
    const id = nodeId(planned.id)
    const isKnown = images.every((image) => image?.brokers.get(id)?.isFenced === false)
    if (node?.status().broker?.state === 'running' && isKnown) continue
    return `broker ${planned.id} is not ready: a majority of brokers 1 to 3 must be running and able to reach each other`
  }
  return undefined
}

/**
 * Describes a partition of the topic with fewer than `replicaCount` in-sync replicas, or returns undefined if there is
 * none.
 */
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

/** The ID of the running broker that leads a partition, or a message that says why there is none. */
export function leaderOf(
  all: readonly ClusterNode[],
  topic: string,
  partition: number,
): number | string {
  const partitions = partitionsOf(all, topic)
  if (partitions === undefined) return noTopic(topic)
  const found = partitions[partition]
  if (found === undefined) return `${topic} has no partition ${partition}`
  const isRunning = all.some(({ shouldRun, planned }) => shouldRun && planned.id === found.leader)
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
  return node?.internals().metadata.current()
}
