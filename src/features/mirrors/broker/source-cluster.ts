/**
 * A Kafka client for the source cluster. It fetches the source's metadata and keeps one connection to each broker that
 * it uses.
 */
import { type SourceAccess } from '../../../protocol/core/api/mirror-state.ts'
import { type Address, addressText, parseAddresses } from '../../../client/core/address.ts'
import { type SourceEnds } from '../core/status.ts'
import { noTopicId } from '../../../protocol/kafka/core/apis/plan.ts'
import { errorName } from '../../../protocol/kafka/core/client-codec.ts'
import { metadataApi } from '../../../protocol/kafka/core/schemas/cluster.ts'
import { listOffsetsApi } from '../../../protocol/kafka/core/schemas/log.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { orFault, SourceLink, type SourcePorts } from './source-link.ts'

export interface SourcePartition {
  readonly topic: string
  /** Topics have no ID before Kafka 2.8. */
  readonly topicId: string | undefined
  readonly partition: number
  /** -1 if there is no leader. */
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly replicaCount: number
}

interface SourceTopic {
  readonly id: string | undefined
  /** The name of the Kafka error if the topic could not be described. */
  readonly error: string | undefined
  /** Partition i is `partitions[i]`. */
  readonly partitions: readonly SourcePartition[]
}

/** The source's brokers and topics, from one broker's Metadata response. */
export interface SourceMetadata {
  readonly clusterId: string
  readonly brokers: ReadonlyMap<number, Address>
  readonly topics: ReadonlyMap<string, SourceTopic>
  /** The connection to that broker, for requests that any broker can serve. */
  readonly link: SourceLink
}

/** The special ListOffsets timestamps for the two ends of a log. */
const timestamps = { earliest: -2, latest: -1 }

export class SourceCluster {
  readonly #ports: SourcePorts
  readonly #access: SourceAccess
  readonly #sourceId: string | undefined
  readonly #links = new Map<string, SourceLink>()
  /** The addresses to request metadata from, in order of preference. */
  #addresses: readonly Address[] = []
  #isClosed = false

  /**
   * With `sourceId`, any other cluster is rejected. During a cutover, the source's host name may be repointed to this
   * cluster.
   */
  constructor(ports: SourcePorts, access: SourceAccess, sourceId?: string) {
    this.#ports = ports
    this.#access = access
    this.#sourceId = sourceId
  }

  /**
   * Requests metadata for the named topics, or for all, from one broker after another until one responds. Rejects with
   * `TransportFault`.
   */
  async fetchMetadata(names?: readonly string[]): Promise<SourceMetadata> {
    const given = parseAddresses(this.#access.from)
    if (!given.ok) throw new TransportFault('unresolved', given.message)
    const faults: TransportFault[] = []
    for (const address of distinct([...this.#addresses, ...given.addresses])) {
      const metadata = await orFault(this.#metadataFrom(this.link(address), names))
      if (metadata instanceof TransportFault) faults.push(metadata)
      else {
        const brokers = [...metadata.brokers.values()]
        const isAdvertised = (one: Address): boolean =>
          brokers.map(addressText).includes(addressText(one))
        this.#addresses = distinct([address, ...this.#addresses.filter(isAdvertised), ...brokers])
        return metadata
      }
    }
    const messages = [...new Set(faults.map(({ message }) => message))].slice(0, 3)
    throw new TransportFault(faults[0]?.code ?? 'refused', messages.join('; '))
  }

  /**
   * Makes the next metadata request go to another broker. The last one may be partitioned from its cluster and have
   * stale metadata.
   */
  rotateBroker(): void {
    this.#addresses = [...this.#addresses.slice(1), ...this.#addresses.slice(0, 1)]
  }

  link(address: Address): SourceLink {
    const key = addressText(address)
    const link = this.#links.getOrInsertComputed(
      key,
      () => new SourceLink(this.#ports, this.#access, address),
    )
    if (this.#isClosed) link.close()
    return link
  }

  /**
   * Lists the end or start offsets of the matching topics. An offset is absent if its leader does not respond within
   * `idleTimeoutMs`.
   */
  async listOffsets(
    metadata: SourceMetadata,
    matches: (name: string) => boolean,
    idleTimeoutMs: number,
    which: keyof typeof timestamps = 'latest',
  ): Promise<ReadonlyMap<string, SourceEnds>> {
    const topics = [...metadata.topics].filter(([name]) => matches(name))
    const all = topics.flatMap(([, { partitions }]) => partitions)
    const responses = await Promise.all(
      [...metadata.brokers].map(async ([id, address]) => {
        const led = all.filter(({ leaderId }) => leaderId === id)
        if (led.length === 0) return []
        const listed = await orFault(
          listLeaderOffsets(this.link(address), led, which, idleTimeoutMs),
        )
        return listed instanceof TransportFault ? [] : [...listed]
      }),
    )
    const found = new Map(responses.flat())
    const endOf = (source: SourcePartition): SourceEnds['partitions'][number] => {
      const { errorCode, offset = -1 } = found.get(partitionName(source)) ?? {}
      const { leaderEpoch } = source
      return errorCode === 0 && offset >= 0 ? { leaderEpoch, endOffset: offset } : { leaderEpoch }
    }
    return new Map(
      topics.map(([name, { id, partitions }]) => [name, { id, partitions: partitions.map(endOf) }]),
    )
  }

  close(): void {
    this.#isClosed = true
    for (const link of this.#links.values()) link.close()
  }

  async #metadataFrom(
    link: SourceLink,
    names: readonly string[] | undefined,
  ): Promise<SourceMetadata> {
    const request = {
      topics: names?.map((name) => ({ name, topicId: noTopicId })) ?? null,
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: false,
    }
    await link.open()
    const response = await orFault(link.request(metadataApi, request, { min: 7, max: 12 }))
    if (response instanceof TransportFault) {
      const mayNeedAuthentication =
        response.code === 'disconnected' && this.#access.login === undefined
      const hint = mayNeedAuthentication
        ? ': if it requires authentication, set security.protocol'
        : ''
      throw new TransportFault(response.code, `${response.message}${hint}`)
    }
    const clusterId = response.clusterId ?? ''
    if (clusterId !== (this.#sourceId ?? clusterId)) {
      const what = `belongs to cluster ${clusterId}, not to the source cluster ${this.#sourceId ?? ''}`
      throw new TransportFault('rejected', `${addressText(link.address)} ${what}`)
    }
    const topics = response.topics.map(({ name, topicId, errorCode, partitions }) => {
      const [topic, id] = [name ?? '', topicId === noTopicId ? undefined : topicId]
      const sources = partitions
        .toSorted((one, other) => one.partitionIndex - other.partitionIndex)
        .filter(({ partitionIndex }, index) => partitionIndex === index)
        .map(({ partitionIndex: partition, leaderId, leaderEpoch, replicaNodes }) => {
          const replicaCount = replicaNodes.length
          return { topic, topicId: id, partition, leaderId, leaderEpoch, replicaCount }
        })
      const error = errorCode === 0 ? undefined : errorName(errorCode)
      return [topic, { id, error, partitions: sources }] as const
    })
    const brokers = response.brokers
      .filter(({ port }) => port > 0 && port <= 65_535)
      .map(({ nodeId, host, port }) => [nodeId, { host, port }] as const)
    return { clusterId, link, brokers: new Map(brokers), topics: new Map(topics) }
  }
}

/** Formats a topic-partition, for example `orders-3`. */
export function partitionName(source: {
  readonly topic: string
  readonly partition: number
}): string {
  return `${source.topic}-${source.partition}`
}

/** Groups items by topic, as Kafka's requests require. */
export function byTopic<T extends { readonly topic: string }>(
  items: readonly T[],
): readonly (readonly [string, readonly T[]])[] {
  const topics = new Map<string, T[]>()
  for (const item of items) {
    topics.getOrInsert(item.topic, []).push(item)
  }
  return [...topics]
}

/**
 * Requests the start offsets or high watermarks of a leader's partitions, keyed by `partitionName`. Rejects with
 * `TransportFault`.
 */
export async function listLeaderOffsets(
  link: SourceLink,
  sources: readonly SourcePartition[],
  which: keyof typeof timestamps,
  idleTimeoutMs?: number,
): Promise<ReadonlyMap<string, { readonly errorCode: number; readonly offset: number }>> {
  const topics = byTopic(sources).map(([name, partitions]) => ({
    name,
    partitions: partitions.map(({ partition, leaderEpoch }) => ({
      partitionIndex: partition,
      currentLeaderEpoch: leaderEpoch,
      timestamp: timestamps[which],
    })),
  }))
  const request = { replicaId: -1, isolationLevel: 0, topics, timeoutMs: 0 }
  const options = { min: 4, max: 7, ...(idleTimeoutMs !== undefined && { idleTimeoutMs }) }
  const response = await link.request(listOffsetsApi, request, options)
  return new Map(
    response.topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(
        (one) => [partitionName({ topic, partition: one.partitionIndex }), one] as const,
      ),
    ),
  )
}

function distinct(addresses: readonly Address[]): readonly Address[] {
  return [...new Map(addresses.map((one) => [addressText(one), one])).values()]
}
