/**
 * A Kafka protocol client for clusters with very many partitions and groups. It sends the same requests to Kafka and to
 * Sluice. Each method retries whatever failed or got no response, and resolves when everything has succeeded.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { Connection, ResponseError } from '@platformatic/kafka'
import {
  createTopicsV7,
  describeQuorumV2,
  findCoordinatorV6,
  metadataV12,
  offsetCommitV9,
  offsetFetchV9,
  produceV11,
} from '@platformatic/kafka/apis'
import { mapBounded } from '../../../src/runtime/semaphore.ts'
import { topicSettings } from './topics.ts'

/** Every topic has 100 partitions with three replicas each. */
export const topicPartitionCount = 100
/** Each request covers 10 topics, or 1,000 partitions. */
const topicsAtOnce = 10
const groupsAtOnce = 500
/** The connections per broker for offset commits. Kafka processes one request per connection at a time. */
const commitConnectionCount = 25
const retryMs = 100
const limitMs = 600_000
const timeoutMs = 20_000
const topicExists = 36
const value = Buffer.alloc(100, 65)

/** A group that commits offset 1 in the first ten partitions of a topic. */
export interface ProbedGroup {
  readonly groupId: string
  readonly topic: string
}

const committedIndexes = Array.from({ length: 10 }, (_, index) => index)

export class Probe {
  readonly #bootstrap: readonly string[]
  /** Keyed by `host:port`. Additional connections to the same broker have a numeric suffix. */
  readonly #connections = new Map<string, Promise<Connection>>()

  constructor(bootstrap: string) {
    this.#bootstrap = bootstrap.split(',')
  }

  async createTopics(names: readonly string[]): Promise<void> {
    const settings = Object.entries(topicSettings({ flush: 'interval', replicas: 3 }))
    const spec = {
      numPartitions: topicPartitionCount,
      replicationFactor: 3,
      assignments: [],
      configs: settings.map(([name, text]) => ({ name, value: text })),
    }
    for (const chunk of chunks(names, topicsAtOnce))
      await retryUntilDone(chunk, async (remaining) => {
        const topics = remaining.map((name) => ({ name, ...spec }))
        const response = await this.#requestAny(async (connection) =>
          createTopicsV7.api.async(connection, topics, timeoutMs, false),
        )
        const created = response?.topics.filter(({ errorCode }) =>
          [0, topicExists].includes(errorCode),
        )
        return remaining.filter((name) => created?.some((topic) => topic.name === name) !== true)
      })
  }

  /** Writes one record to each partition with `acks=all`. */
  async writeTo(names: readonly string[]): Promise<void> {
    for (const chunk of chunks(names, topicsAtOnce)) {
      const records = chunk.flatMap((topic) =>
        Array.from({ length: topicPartitionCount }, (_, partition) => ({
          topic,
          partition,
          value,
        })),
      )
      await retryUntilDone(records, async (remaining) => {
        const { brokers = [], topics = [] } = (await this.#metadata(chunk)) ?? {}
        const leaders = new Map<string, string | undefined>()
        for (const { name, partitions } of topics)
          for (const { partitionIndex, leaderId } of partitions) {
            const leader = brokers.find(({ nodeId }) => nodeId === leaderId)
            leaders.set(`${name ?? ''} ${partitionIndex}`, leader && addressOf(leader))
          }
        const keyOf = (record: (typeof remaining)[number]): string =>
          `${record.topic} ${record.partition}`
        const written = new Set<string>()
        await this.#requestEach(
          remaining,
          (record) => leaders.get(keyOf(record)),
          async (address, brokerItems) => {
            const response = await this.#request(address, async (connection) =>
              produceV11.api.async(connection, -1, timeoutMs, [...brokerItems]),
            )
            const responses = typeof response === 'object' ? response.responses : []
            for (const { name, partitionResponses } of responses)
              for (const { index, errorCode } of partitionResponses)
                if (errorCode === 0) written.add(`${name} ${index}`)
          },
        )
        return remaining.filter((record) => !written.has(keyOf(record)))
      })
    }
  }

  /** Waits until every partition has three in-sync replicas. */
  async untilInSync(names: readonly string[]): Promise<void> {
    for (const chunk of chunks(names, topicsAtOnce))
      await retryUntilDone(chunk, async (remaining) => {
        const { topics = [] } = (await this.#metadata(remaining)) ?? {}
        const inSync = topics.filter(
          ({ errorCode, partitions }) =>
            errorCode === 0 && partitions.every(({ isrNodes }) => isrNodes.length === 3),
        )
        return remaining.filter((name) => !inSync.some((topic) => topic.name === name))
      })
  }

  /** Commits the offsets of each group in a separate request. */
  async commit(groups: readonly ProbedGroup[]): Promise<void> {
    const partitions = committedIndexes.map((partitionIndex) => ({
      partitionIndex,
      committedOffset: 1n,
      committedLeaderEpoch: -1,
    }))
    await this.#atCoordinators(groups, async (address, brokerItems) => {
      const done = await mapBounded(
        groupsAtOnce,
        brokerItems,
        async ({ groupId, topic }, index) => {
          const response = await this.#request(
            `${address}:${index % commitConnectionCount}`,
            async (connection) =>
              offsetCommitV9.api.async(connection, groupId, -1, '', null, [
                { name: topic, partitions },
              ]),
          )
          const isDone = response?.topics[0]?.partitions.every(({ errorCode }) => errorCode === 0)
          return isDone === true ? [groupId] : []
        },
      )
      return done.flat()
    })
  }

  /** Fetches the committed offsets of each group. Throws if any were lost. */
  async readOffsets(groups: readonly ProbedGroup[]): Promise<void> {
    await this.#atCoordinators(groups, async (address, brokerItems) => {
      const requested = brokerItems.map(({ groupId, topic: name }) => ({
        groupId,
        memberEpoch: -1,
        topics: [{ name, partitionIndexes: committedIndexes }],
      }))
      const response = await this.#request(address, async (connection) =>
        offsetFetchV9.api.async(connection, requested, false),
      )
      return (response?.groups ?? []).flatMap(({ groupId, errorCode, topics }) => {
        const partitions = topics.flatMap((topic) => topic.partitions)
        if (errorCode !== 0 || partitions.some((each) => each.errorCode !== 0)) return []
        const found = partitions.filter(({ committedOffset }) => committedOffset === 1n)
        if (found.length < committedIndexes.length) throw new Error(`${groupId} lost offsets`)
        return groupId
      })
    })
  }

  /** Returns the node ID and the epoch of the metadata quorum's leader. */
  async controller(): Promise<{ readonly leaderId: number; readonly leaderEpoch: number }> {
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    let leader = { leaderId: -1, leaderEpoch: -1 }
    await retryUntilDone(['the controller'], async (remaining) => {
      const response = await this.#requestAny(async (connection) =>
        describeQuorumV2.api.async(connection, topics),
      )
      const quorum = response?.topics[0]?.partitions[0]
      if (quorum?.errorCode === 0) leader = quorum
      return leader.leaderId < 0 ? remaining : []
    })
    return leader
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(
      Array.from(this.#connections.values(), async (connection) => (await connection).close()),
    )
  }

  /** Calls the callback for each coordinator, and retries the groups whose IDs it does not return. */
  async #atCoordinators(
    groups: readonly ProbedGroup[],
    send: (address: string, brokerItems: readonly ProbedGroup[]) => Promise<readonly string[]>,
  ): Promise<void> {
    for (const chunk of chunks(groups, groupsAtOnce))
      await retryUntilDone(chunk, async (remaining) => {
        const ids = remaining.map(({ groupId }) => groupId)
        const found = await this.#requestAny(async (connection) =>
          findCoordinatorV6.api.async(connection, 0, ids),
        )
        const known = found?.coordinators.filter(({ errorCode }) => errorCode === 0)
        const addresses = new Map(known?.map((each) => [each.key, addressOf(each)]))
        const done = new Set<string>()
        await this.#requestEach(
          remaining,
          ({ groupId }) => addresses.get(groupId),
          async (address, brokerItems) => {
            for (const groupId of await send(address, brokerItems)) done.add(groupId)
          },
        )
        return remaining.filter(({ groupId }) => !done.has(groupId))
      })
  }

  /** Calls the callback concurrently for each broker, with that broker's items. Skips items without a broker. */
  async #requestEach<T>(
    items: readonly T[],
    brokerOf: (item: T) => string | undefined,
    send: (address: string, brokerItems: readonly T[]) => Promise<void>,
  ): Promise<void> {
    const addresses = [...new Set(items.flatMap((item) => brokerOf(item) ?? []))]
    const ownOf = (address: string): readonly T[] =>
      items.filter((item) => brokerOf(item) === address)
    await Promise.all(addresses.map(async (address) => send(address, ownOf(address))))
  }

  async #metadata(names: readonly string[]): Promise<metadataV12.MetadataResponse | undefined> {
    return this.#requestAny(async (connection) =>
      metadataV12.api.async(connection, [...names], false),
    )
  }

  async #requestAny<T>(send: (connection: Connection) => Promise<T>): Promise<T | undefined> {
    for (const address of this.#bootstrap) {
      const response = await this.#request(address, send)
      if (response !== undefined) return response
    }
    return undefined
  }

  /** Returns the response even if it contains errors, or undefined if the broker does not respond. */
  async #request<T>(
    address: string,
    send: (connection: Connection) => Promise<T>,
  ): Promise<T | undefined> {
    const opening = this.#connections.get(address) ?? connect(address)
    this.#connections.set(address, opening)
    try {
      return await send(await opening)
    } catch (cause) {
      if (cause instanceof ResponseError) return cause['response'] as T // decoder: parsed by the library
      if (this.#connections.get(address) === opening) this.#connections.delete(address)
      await opening.then(async (connection) => connection.close()).catch(() => undefined)
      return undefined
    }
  }
}

async function connect(address: string): Promise<Connection> {
  const [host = '', port] = address.split(':')
  const connection = new Connection('bench')
  connection.on('error', () => undefined) // Pending requests fail and are retried.
  await connection.connect(host, Number(port))
  return connection
}

function addressOf({ host, port }: { readonly host: string; readonly port: number }): string {
  return `${host}:${port}`
}

/** Calls `attempt` repeatedly with the items that its previous call returned, until it returns none. */
async function retryUntilDone<T>(
  items: readonly T[],
  attempt: (remaining: readonly T[]) => Promise<readonly T[]>,
): Promise<void> {
  const limitAtMs = performance.now() + limitMs
  for (
    let remaining = await attempt(items);
    remaining.length > 0;
    remaining = await attempt(remaining)
  ) {
    if (performance.now() > limitAtMs)
      throw new Error(`timed out retrying ${JSON.stringify(remaining[0])}`)
    await pause(retryMs)
  }
}

function chunks<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  const count = Math.ceil(items.length / size)
  return Array.from({ length: count }, (_, at) => items.slice(at * size, (at + 1) * size))
}
