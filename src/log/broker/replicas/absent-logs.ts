/**
 * Tracks the replicas whose log may be in a directory that failed to open. Such a log must not be replaced: an empty
 * log, or the stale source of a log directory move, would be trusted to hold all records that the replica has
 * acknowledged.
 */
import { type DirectoryId, type NodeId, partitionKey } from '../../../base/id.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { type PartitionId } from '../../partitions/core/fetch-session.ts'
import { type Telemetry } from '../../../ports/telemetry.ts'
import { type LogDirectories } from '../../storage/log-directories.ts'
import { type BrokerIdentity, isUpToDateImage } from '../broker-identity.ts'

export class AbsentLogs {
  readonly #identity: BrokerIdentity
  readonly #directories: LogDirectories
  readonly #telemetry: Telemetry
  /** Replicas that were considered complete when this process registered, but have no log in any open directory. */
  readonly #missing = new Set<string>()

  constructor(parts: {
    readonly identity: BrokerIdentity
    readonly directories: LogDirectories
    readonly ports: { readonly telemetry: Telemetry }
  }) {
    this.#identity = parts.identity
    this.#directories = parts.directories
    this.#telemetry = parts.ports.telemetry
  }

  /** Whether the replica must stay offline, given this image. */
  has(image: MetadataImage, id: PartitionId): boolean {
    const directories = this.#directories
    const { nodeId } = this.#identity
    if (directories.unopened.length === 0) return false
    // An image from before startup may name a directory that the log has since left.
    if (!isUpToDateImage(image, this.#identity)) return true
    if (directories.withId(directoryOf(image, id, nodeId)) === undefined) return true
    if (directories.find(id.topicId, id.partition) !== undefined) return false
    return this.#isMissing(image, id) || this.#isLastResort(image, id)
  }

  /**
   * The source log of a move may hold the only readable records, and creating a new log would delete it. Once the
   * partition has a leader, that leader's log is authoritative, and it may need this replica to reach its minimum ISR.
   */
  #isLastResort(image: MetadataImage, id: PartitionId): boolean {
    const { leader, lastKnownElr = [] } =
      image.topics.get(id.topicId)?.partitions[id.partition] ?? {}
    if (leader !== undefined || !lastKnownElr.includes(this.#identity.nodeId)) return false
    return this.#directories.all().some((directory) => directory.hasUnservedSource(id))
  }

  /**
   * The previous process may have stopped after a move but before reporting it to the controller. Registration removes
   * a broker from every ISR, so a replica that is still considered complete first appears in the ELR.
   */
  #isMissing(image: MetadataImage, id: PartitionId): boolean {
    const { nodeId } = this.#identity
    const key = partitionKey(id)
    const topic = image.topics.get(id.topicId)
    const { isr = [], elr = [] } = topic?.partitions[id.partition] ?? {}
    if (!isr.includes(nodeId) && !elr.includes(nodeId)) this.#missing.delete(key)
    else if (elr.includes(nodeId) && !this.#missing.has(key)) {
      this.#missing.add(key)
      const paths = this.#directories.unopened.map(({ path }) => path).join(', ')
      this.#telemetry.log('error', 'log-not-found', {
        topic: topic?.name,
        partition: id.partition,
        reason: `Its records may be in ${paths}: restart this node when that directory can be opened.`,
      })
    }
    return this.#missing.has(key)
  }
}

/** The directory to which the metadata assigns a broker's replica. */
export function directoryOf(
  image: MetadataImage,
  id: PartitionId,
  nodeId: NodeId,
): DirectoryId | undefined {
  const registration = image.topics.get(id.topicId)?.partitions[id.partition]
  return registration?.directories[registration.replicas.indexOf(nodeId)]
}
