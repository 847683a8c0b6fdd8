/** The brokers of the newest image, as this broker sees them. */
import { type NodeId } from '../../base/id.ts'
import { findListener } from '../../base/listener-name.ts'
import { type Endpoint } from '../../core/api/endpoint.ts'
import { type BrokerFacts } from '../../core/replica/isr-change.ts'
import { type MetadataPublisher } from '../quorum/metadata-publisher.ts'

export class Peers {
  readonly #metadata: Pick<MetadataPublisher, 'current'>
  readonly #listener: string
  readonly #localId: NodeId

  constructor(options: {
    readonly metadata: Pick<MetadataPublisher, 'current'>
    /** Name of the listener by which brokers reach each other. */
    readonly listener: string
    readonly localId: NodeId
  }) {
    this.#metadata = options.metadata
    this.#listener = options.listener
    this.#localId = options.localId
  }

  /** The facts on which a broker's place in an ISR depends. This broker has them too. */
  facts(id: NodeId): BrokerFacts | undefined {
    const broker = this.#metadata.current().brokers.get(id)
    if (broker === undefined) return undefined
    const { epoch, isFenced, inControlledShutdown, directoryIds } = broker
    return { epoch, isActive: !isFenced && !inControlledShutdown, directoryIds }
  }

  /** The broker's address for other brokers. */
  endpoint(id: NodeId): Endpoint | undefined {
    const endpoints = this.#metadata.current().brokers.get(id)?.endpoints
    return endpoints && findListener(endpoints, this.#listener)
  }

  /** Ids of all brokers but this one. */
  ids(): readonly NodeId[] {
    return [...this.#metadata.current().brokers.keys()].filter((id) => id !== this.#localId)
  }
}
