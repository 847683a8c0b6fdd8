/** Looks up the state and inter-broker endpoints of brokers in the latest metadata image. */
import { type NodeId } from '../../base/id.ts'
import { findListener } from '../../base/listener-name.ts'
import { type Endpoint } from '../../core/api/endpoint.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { type BrokerInfo } from '../../core/replica/isr-change.ts'
import { type MetadataPublisher } from '../quorum/metadata-publisher.ts'

export class Peers {
  readonly #metadata: Pick<MetadataPublisher, 'current'>
  readonly #listener: string
  readonly #localId: NodeId
  /** Every follower fetch needs an endpoint, so each is looked up once for these registrations. */
  readonly #endpoints = new Map<NodeId, Endpoint>()
  #brokers: MetadataImage['brokers'] | undefined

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
  info(id: NodeId): BrokerInfo | undefined {
    const broker = this.#metadata.current().brokers.get(id)
    if (broker === undefined) return undefined
    const { epoch, isFenced, inControlledShutdown, directoryIds } = broker
    return { epoch, isActive: !isFenced && !inControlledShutdown, directoryIds }
  }

  endpoint(id: NodeId): Endpoint | undefined {
    const { brokers } = this.#metadata.current()
    if (brokers !== this.#brokers) this.#endpoints.clear()
    this.#brokers = brokers
    const known = this.#endpoints.get(id)
    if (known !== undefined) return known
    const endpoint = findListener(brokers.get(id)?.endpoints ?? [], this.#listener)
    if (endpoint !== undefined) this.#endpoints.set(id, endpoint)
    return endpoint
  }

  /** The IDs of all other brokers. */
  ids(): readonly NodeId[] {
    return [...this.#metadata.current().brokers.keys()].filter((id) => id !== this.#localId)
  }
}
