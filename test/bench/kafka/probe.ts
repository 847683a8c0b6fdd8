/**
 * A Kafka protocol client for clusters with very many partitions and groups. It sends the same requests to Kafka and to
 * Sluice. Each method retries whatever failed or got no response, and resolves when everything has succeeded.
 */
import { setTimeout as pause } from 'node:timers/promises'
import {
  Connection,
  createTopicsV7,
  describeQuorumV2,
  findCoordinatorV6,
  metadataV12,
  offsetCommitV9,
  offsetFetchV9,
  produceV11,
  ResponseError,
} from '@platformatic/kafka'
import { mapBounded } from '../../../src/engine/runtime/gate.ts'
import { topicSettings } from './topics.ts'

/** Every topic has 100 partitions with three replicas each. */
export const topicPartitionCount = 100
/** Each request covers 10 topics, or 1,000 partitions. */
const topicsAtOnce = 10
const groupsAtOnce = 500
/** The connections per broker for offset commits. Kafka processes one request per connection at a time. */
const committingCount = 25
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
  readonly #lines = new Map<string, Promise<Connection>>()

  constructor(bootstrap: string) {
    this.#bootstrap = bootstrap.split(',')
  }

  async createTopics(names: readonly string[]): Promise<void> {
    const settings = Object.entries(topicSettings({ flush: 'interval', replicas: 3 }))
    const shape = {
      numPartitions: topicPartitionCount,
      replicationFactor: 3,
      assignments: [],
      configs: settings.map(([name, text]) => ({ name, value: text })),
    }
    for (const some of chunks(names, topicsAtOnce))
      await untilNoneLeft(some, async (left) => {
        const topics = left.map((name) => ({ name, ...shape }))
        const response = await this.#requestAny(async (line) =>
          createTopicsV7.api.async(line, topics, timeoutMs, false),
        )
        const made = response?.topics.filter(({ errorCode }) =>
          [0, topicExists].includes(errorCode),
        )
        return left.filter((name) => made?.some((topic) => topic.name === name) !== true)
      })
  }

  /** Writes one record to each partition with `acks=all`. */
  async writeTo(names: readonly string[]): Promise<void> {
    for (const some of chunks(names, topicsAtOnce)) {
      const records = some.flatMap((topic) =>
        Array.from({ length: topicPartitionCount }, (_, partition) => ({
          topic,
          partition,
          value,
        })),
      )
      await untilNoneLeft(records, async (left) => {
        const { brokers = [], topics = [] } = (await this.#metadata(some)) ?? {}
        const leaders = new Map<string, string | undefined>()
        for (const { name, partitions } of topics)
          for (const { partitionIndex, leaderId } of partitions) {
            const leader = brokers.find(({ nodeId }) => nodeId === leaderId)
            leaders.set(`${name ?? ''} ${partitionIndex}`, leader && addressOf(leader))
          }
        const keyOf = (record: (typeof left)[number]): string =>
          `${record.topic} ${record.partition}`
        const written = new Set<string>()
        await this.#requestEach(
          left,
          (record) => leaders.get(keyOf(record)),
          async (address, own) => {
            const response = await this.#request(address, async (line) =>
              produceV11.api.async(line, -1, timeoutMs, [...own]),
            )
            const responses = typeof response === 'object' ? response.responses : []
            for (const { name, partitionResponses } of responses)
              for (const { index, errorCode } of partitionResponses)
                if (errorCode === 0) written.add(`${name} ${index}`)
          },
        )
        return left.filter((record) => !written.has(keyOf(record)))
      })
    }
  }

  /** Waits until every partition has three in-sync replicas. */
  async untilInSync(names: readonly string[]): Promise<void> {
    for (const some of chunks(names, topicsAtOnce))
      await untilNoneLeft(some, async (left) => {
        const { topics = [] } = (await this.#metadata(left)) ?? {}
        const whole = topics.filter(
          ({ errorCode, partitions }) =>
            errorCode === 0 && partitions.every(({ isrNodes }) => isrNodes.length === 3),
        )
        return left.filter((name) => !whole.some((topic) => topic.name === name))
      })
  }

  /** Commits the offsets of each group in a separate request. */
  async commit(groups: readonly ProbedGroup[]): Promise<void> {
    const partitions = committedIndexes.map((partitionIndex) => ({
      partitionIndex,
      committedOffset: 1n,
      committedLeaderEpoch: -1,
    }))
    await this.#atCoordinators(groups, async (address, own) => {
      const done = await mapBounded(groupsAtOnce, own, async ({ groupId, topic }, index) => {
        const response = await this.#request(
          `${address}:${index % committingCount}`,
          async (line) =>
            offsetCommitV9.api.async(line, groupId, -1, '', null, [{ name: topic, partitions }]),
        )
        const isDone = response?.topics[0]?.partitions.every(({ errorCode }) => errorCode === 0)
        return isDone === true ? [groupId] : []
      })
      return done.flat()
    })
  }

  /** Fetches the committed offsets of each group. Throws if any were lost. */
  async readOffsets(groups: readonly ProbedGroup[]): Promise<void> {
    await this.#atCoordinators(groups, async (address, own) => {
      const requested = own.map(({ groupId, topic: name }) => ({
        groupId,
        memberEpoch: -1,
        topics: [{ name, partitionIndexes: committedIndexes }],
      }))
      const response = await this.#request(address, async (line) =>
        offsetFetchV9.api.async(line, requested, false),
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

  /** Returns the node ID of the metadata quorum's leader. */
  async controllerId(): Promise<number> {
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    let leaderId = -1
    await untilNoneLeft(['the controller'], async (left) => {
      const response = await this.#requestAny(async (line) =>
        describeQuorumV2.api.async(line, topics),
      )
      const quorum = response?.topics[0]?.partitions[0]
      if (quorum?.errorCode === 0) ({ leaderId } = quorum)
      return leaderId < 0 ? left : []
    })
    return leaderId
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(Array.from(this.#lines.values(), async (line) => (await line).close()))
  }

  /** Calls the callback for each coordinator, and retries the groups whose IDs it does not return. */
  async #atCoordinators(
    groups: readonly ProbedGroup[],
    send: (address: string, own: readonly ProbedGroup[]) => Promise<readonly string[]>,
  ): Promise<void> {
    for (const some of chunks(groups, groupsAtOnce))
      await untilNoneLeft(some, async (left) => {
        const ids = left.map(({ groupId }) => groupId)
        const found = await this.#requestAny(async (line) =>
          findCoordinatorV6.api.async(line, 0, ids),
        )
        const known = found?.coordinators.filter(({ errorCode }) => errorCode === 0)
        const addresses = new Map(known?.map((each) => [each.key, addressOf(each)]))
        const done = new Set<string>()
        await this.#requestEach(
          left,
          ({ groupId }) => addresses.get(groupId),
          async (address, own) => {
            for (const groupId of await send(address, own)) done.add(groupId)
          },
        )
        return left.filter(({ groupId }) => !done.has(groupId))
      })
  }

  /** Calls the callback concurrently for each broker, with that broker's items. Skips items without a broker. */
  async #requestEach<T>(
    items: readonly T[],
    brokerOf: (item: T) => string | undefined,
    send: (address: string, own: readonly T[]) => Promise<void>,
  ): Promise<void> {
    const addresses = [...new Set(items.flatMap((item) => brokerOf(item) ?? []))]
    const ownOf = (address: string): readonly T[] =>
      items.filter((item) => brokerOf(item) === address)
    await Promise.all(addresses.map(async (address) => send(address, ownOf(address))))
  }

  async #metadata(names: readonly string[]): Promise<metadataV12.MetadataResponse | undefined> {
    return this.#requestAny(async (line) => metadataV12.api.async(line, [...names], false))
  }

  async #requestAny<T>(send: (line: Connection) => Promise<T>): Promise<T | undefined> {
    for (const address of this.#bootstrap) {
      const response = await this.#request(address, send)
      if (response !== undefined) return response
    }
    return undefined
  }

  /** Returns the response even if it contains errors, or undefined if the broker does not respond. */
  async #request<T>(
    address: string,
    send: (line: Connection) => Promise<T>,
  ): Promise<T | undefined> {
    const opening = this.#lines.get(address) ?? connect(address)
    this.#lines.set(address, opening)
    try {
      return await send(await opening)
    } catch (cause) {
      if (cause instanceof ResponseError) return cause['response'] as T // decoder: parsed by the library
      if (this.#lines.get(address) === opening) this.#lines.delete(address)
      await opening.then(async (line) => line.close()).catch(() => undefined)
      return undefined
    }
  }
}

async function connect(address: string): Promise<Connection> {
  const [host = '', port] = address.split(':')
  const line = new Connection('bench')
  line.on('error', () => undefined) // Pending requests fail and are retried.
  await line.connect(host, Number(port))
  return line
}

function addressOf({ host, port }: { readonly host: string; readonly port: number }): string {
  return `${host}:${port}`
}

/** Calls `attempt` repeatedly with the items that its previous call returned, until it returns none. */
async function untilNoneLeft<T>(
  items: readonly T[],
  attempt: (left: readonly T[]) => Promise<readonly T[]>,
): Promise<void> {
  const limitAtMs = performance.now() + limitMs
  for (let left = await attempt(items); left.length > 0; left = await attempt(left)) {
    if (performance.now() > limitAtMs)
      throw new Error(`timed out retrying ${JSON.stringify(left[0])}`)
    await pause(retryMs)
  }
}

function chunks<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  const count = Math.ceil(items.length / size)
  return Array.from({ length: count }, (_, at) => items.slice(at * size, (at + 1) * size))
}
