/** Looks up the state and inter-broker endpoints of brokers in the latest metadata image. */
import { type DirectoryId, type NodeId } from '../../base/id.ts'
import { findListener } from '../../base/listener-name.ts'
import { severityOf } from '../../protocol/core/api/demotion.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type BrokerInfo } from '../partitions/core/isr-change.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'

interface Peer extends BrokerInfo {
  readonly endpoint: Endpoint | undefined
}

export class Peers {
  readonly #metadata: Pick<MetadataPublisher, 'current'>
  readonly #listener: string
  readonly #localId: NodeId
  /** Both sides of every follower fetch need a registration, so each is looked up once until they change. */
  readonly #known = new Map<NodeId, Peer>()
  #brokers: MetadataImage['brokers'] | undefined
  #intactDirectoryIds: readonly DirectoryId[] = []

  constructor(options: {
    readonly metadata: Pick<MetadataPublisher, 'current'>
    /** The name of the inter-broker listener. */
    readonly listener: string
    readonly localId: NodeId
  }) {
    this.#metadata = options.metadata
    this.#listener = options.listener
    this.#localId = options.localId
  }

  /** The state that determines a broker's ISR eligibility. Also works for this broker. */
  info(id: NodeId): Peer | undefined {
    const { brokers } = this.#metadata.current()
    if (brokers !== this.#brokers) this.#known.clear()
    this.#brokers = brokers
    return this.#known.get(id) ?? this.#lookUp(id)
  }

  /** Takes the list of the controller's latest response to a health report. */
  setIntactDirectories(ids: readonly DirectoryId[]): void {
    if (ids.length > 0 || this.#intactDirectoryIds.length > 0) this.#known.clear()
    this.#intactDirectoryIds = ids
  }

  endpoint(id: NodeId): Endpoint | undefined {
    return this.info(id)?.endpoint
  }

  #lookUp(id: NodeId): Peer | undefined {
    const broker = this.#brokers?.get(id)
    if (broker === undefined) return undefined
    const { epoch, isFenced, inControlledShutdown, directoryIds, endpoints } = broker
    const endpoint = findListener(endpoints, this.#listener)
    const peer = {
      epoch,
      isActive: !isFenced && !inControlledShutdown,
      severity: severityOf(broker.demotion?.cause),
      directoryIds,
      intactDirectoryIds: this.#intactDirectoryIds.filter((each) => directoryIds.includes(each)),
      endpoint,
    }
    this.#known.set(id, peer)
    return peer
  }

  /** The IDs of all other brokers. */
  ids(): readonly NodeId[] {
    return [...this.#metadata.current().brokers.keys()].filter((id) => id !== this.#localId)
  }
}
