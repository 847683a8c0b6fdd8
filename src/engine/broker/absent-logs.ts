/**
 * Which logs may be in a directory that this process could not open. Nothing takes the place of such a log: an empty
 * one, or what a move has left behind, would count for all records that the replica has acknowledged.
 */
import { type DirectoryId, type NodeId } from '../../base/id.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { partitionKey, type PartitionId } from '../../core/replica/fetch-plan.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { type LogDirectories } from '../storage/log-directories.ts'
import { type BrokerIdentity, isPresentImage } from './broker-identity.ts'

export class AbsentLogs {
  readonly #identity: BrokerIdentity
  readonly #directories: LogDirectories
  readonly #telemetry: Telemetry
  /** Replicas that counted as complete when this process registered, and have no log in an open directory. */
  readonly #missed = new Set<string>()

  constructor(parts: {
    readonly identity: BrokerIdentity
    readonly directories: LogDirectories
    readonly ports: { readonly telemetry: Telemetry }
  }) {
    this.#identity = parts.identity
    this.#directories = parts.directories
    this.#telemetry = parts.ports.telemetry
  }

  /** Whether the replica has to do without a log, by this image. */
  has(image: MetadataImage, id: PartitionId): boolean {
    const directories = this.#directories
    const { nodeId } = this.#identity
    if (directories.unopened.length === 0) return false
    // An image from before the start may name the directory that the log has left since.
    if (!isPresentImage(image, this.#identity)) return true
    if (directories.withId(directoryOf(image, id, nodeId)) === undefined) return true
    if (directories.find(id.topicId, id.partition) !== undefined) return false
    return this.#isMissed(image, id) || this.#isLastResort(image, id)
  }

  /**
   * The old log of a move may have the only records that can still be read, and a new log would drop it. Once the partition
   * has a leader, that one's records count, and it may need this replica to fill its ISR.
   */
  #isLastResort(image: MetadataImage, id: PartitionId): boolean {
    const { leader, lastKnownElr = [] } =
      image.topics.get(id.topicId)?.partitions[id.partition] ?? {}
    if (leader !== undefined || !lastKnownElr.includes(this.#identity.nodeId)) return false
    return this.#directories.all().some((directory) => directory.hasLeft(id))
  }

  /**
   * The process before may have ended between a move and its report to the controller. A registration takes a broker out of
   * every ISR, so a replica that still counts is in the ELR at first.
   */
  #isMissed(image: MetadataImage, id: PartitionId): boolean {
    const { nodeId } = this.#identity
    const key = partitionKey(id)
    const topic = image.topics.get(id.topicId)
    const { isr = [], elr = [] } = topic?.partitions[id.partition] ?? {}
    if (!isr.includes(nodeId) && !elr.includes(nodeId)) this.#missed.delete(key)
    else if (elr.includes(nodeId) && !this.#missed.has(key)) {
      this.#missed.add(key)
      const paths = this.#directories.unopened.map(({ path }) => path).join(', ')
      this.#telemetry.log('error', 'log-not-found', {
        topic: topic?.name,
        partition: id.partition,
        reason: `Its records may be in ${paths}: restart this node when that directory can be opened.`,
      })
    }
    return this.#missed.has(key)
  }
}

/** The directory in which the controller wants a broker's replica. */
export function directoryOf(
  image: MetadataImage,
  id: PartitionId,
  nodeId: NodeId,
): DirectoryId | undefined {
  const registration = image.topics.get(id.topicId)?.partitions[id.partition]
  return registration?.directories[registration.replicas.indexOf(nodeId)]
}
