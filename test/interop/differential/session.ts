/**
 * One run of a sequence on one cluster. `send` makes a request that is compared. `call` and the waits make requests that
 * are not: they only bring both clusters to the same settled state, so that no response depends on timing.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { type Random, seededRandom } from '../../../src/base/random.ts'
import { controllerApis } from '../../../scripts/docs/kafka-api-table.ts'
import { makeAwkward, unknownId } from './awkward.ts'
import { Connection } from './connection.ts'
import {
  errorCodesOf,
  type Message,
  numberAt,
  readOnlyApis,
  servedApi,
  valuesAt,
} from './message.ts'
import { Normalizer } from './normalize.ts'

/** A running cluster. Node N listens on `ports[N - 1]`. */
export interface Target {
  readonly ports: readonly number[]
  /** The port of node 1's controller listener, if it has a real one. */
  readonly controllerPort?: number | undefined
  groupCoordinator: number
  transactionCoordinator: number
}

/** A normalized request and its response. */
export interface Exchange {
  /** The index of the action that sent it. */
  readonly action: number
  readonly api: string
  readonly version: number
  /** What is unusual about the request, or `valid`. */
  readonly input: string
  readonly request: Message
  readonly response: Message
}

export interface SendOptions {
  /** Default: `defaultNode`. */
  readonly node?: number
  /** Default: a random served version from `minVersion` to `maxVersion`. */
  readonly version?: number
  readonly minVersion?: number
  readonly maxVersion?: number
  /** Labels a request that is unusual already. It is sent unchanged. */
  readonly input?: string | undefined
  /** Sends the request unchanged. */
  readonly isExact?: boolean
  /** Selects another connection to the node. */
  readonly lane?: string
  /** Default: true. */
  readonly isRetried?: boolean
  /** Default: the port of `node`. */
  readonly port?: number | undefined
}

const awkwardChance = 0.35
/** COORDINATOR_LOAD_IN_PROGRESS, CONCURRENT_TRANSACTIONS and OFFSET_NOT_AVAILABLE, which every client retries. */
const transientCodes = new Set([14, 51, 78])
const attemptCountMax = 30
const waitMsMax = 30_000

let sessionCount = 0

export class Session implements Disposable {
  readonly target: Target
  readonly exchanges: Exchange[] = []
  /** The time from which record timestamps count. */
  readonly baseMs = Date.now() - 3_600_000
  readonly #prefix = `seq${String(++sessionCount).padStart(6, '0')}-`
  readonly #normalizer: Normalizer
  /** Node 1, which leads new topics, until a failover. */
  defaultNode = 1
  /** Whether writes avoid the inputs that only one of the two products is known to accept. */
  readonly hasValidWrites: boolean
  /** The sequence's number within its family. */
  readonly seed: number
  readonly #usesController: boolean
  readonly #connections = new Map<string, Connection>()
  readonly #topicIds = new Map<string, string>()
  #random: Random = seededRandom(0)
  readonly #sent: Omit<Exchange, 'action'>[] = []
  #markerCount = 0

  constructor(
    target: Target,
    { hasValidWrites = false, hasFailovers = false, usesController = false, seed = 0 } = {},
  ) {
    this.#usesController = usesController
    this.seed = seed
    this.#normalizer = new Normalizer(this.#prefix, this.baseMs, hasFailovers)
    this.hasValidWrites = hasValidWrites
    this.target = target
  }

  /** Runs an action with its own random numbers, so that it does the same when other actions are left out. */
  async perform(index: number, seed: string, action: () => Promise<unknown>): Promise<void> {
    this.#random = seededRandom(`${seed}/${index}`)
    try {
      await action()
    } finally {
      for (const sent of this.#sent.splice(0)) {
        const { api, version, request, response } = sent
        const { schema } = servedApi(api)
        this.exchanges.push({
          ...sent,
          action: index,
          request: this.#normalizer.struct(schema.request, version, request, `request.${api}`),
          response:
            'outcome' in response
              ? response
              : this.#normalizer.struct(schema.response, version, response, api),
        })
      }
    }
  }

  /** Returns a name that no concurrent sequence uses. */
  name(suffix: string): string {
    return this.#prefix + suffix
  }

  int(count: number): number {
    return this.#random.below(count)
  }

  chance(probability: number): boolean {
    return this.int(1000) < probability * 1000
  }

  pick<const T>(choices: readonly T[]): T {
    return choices[this.int(choices.length)]
  }

  version(api: string, { minVersion = 0, maxVersion = Infinity }: SendOptions = {}): number {
    return this.pick(servedApi(api).versions.filter((v) => v >= minVersion && v <= maxVersion))
  }

  /** Sends a request that is compared, sometimes with one field changed to an awkward value. */
  async send(api: string, valid: Message, options: SendOptions = {}): Promise<Message> {
    const { version = this.version(api, options), isExact = false } = options
    const request = structuredClone(valid)
    let { input = '' } = options
    const mayChange = !isExact && (!this.hasValidWrites || readOnlyApis.test(api))
    if (input === '' && mayChange && this.chance(awkwardChance)) {
      const context = { version, unknownName: this.name('unknown'), random: this.#random }
      input = makeAwkward(api, request, context)
    }
    const sent = { api, version, input: input === '' ? 'valid' : input, request, response: {} }
    this.#sent.push(sent)
    const isForController = this.#usesController && controllerApis.has(api)
    const port = isForController ? this.target.controllerPort : undefined
    sent.response = await this.call(api, request, { ...options, version, port })
    return sent.response
  }

  /** Sends a request that is not compared, by default in the latest version. */
  async call(api: string, request: Message, options: SendOptions = {}): Promise<Message> {
    const {
      node = this.defaultNode,
      port = this.target.ports[node - 1],
      lane = '',
      isRetried = true,
      version = Math.max(...servedApi(api).versions),
    } = options
    const key = `${port}/${lane}`
    const connection = this.#connections.get(key) ?? new Connection(port)
    this.#connections.set(key, connection)
    for (let attempt = 1; ; attempt++) {
      const response = await connection.exchange(api, version, request)
      const isTransient = errorCodesOf(response).some((code) => transientCodes.has(code))
      if (!isTransient || !isRetried || attempt === attemptCountMax) return response
      await pause(10 * attempt)
    }
  }

  /** Polls until `isDone`, and throws after a deadline. */
  async until(what: string, isDone: () => Promise<boolean>): Promise<void> {
    const limitMs = performance.now() + waitMsMax
    for (let delayMs = 2; !(await isDone()); delayMs = Math.min(200, 2 * delayMs)) {
      if (performance.now() > limitMs) throw new Error(`Timed out waiting for ${what}.`)
      await pause(delayMs)
    }
  }

  /** Waits until every broker has applied the metadata log so far: it changes a quota and waits to read it back. */
  async awaitMetadata(): Promise<void> {
    const entityName = `seq0-marker${this.#prefix}`
    const value = 1e9 + ++this.#markerCount
    const ops = [{ key: 'consumer_byte_rate', value }]
    const entity = [{ entityType: 'client-id', entityName }]
    await this.call('AlterClientQuotas', { entries: [{ entity, ops }] })
    const components = [{ entityType: 'client-id', matchType: 0, match: entityName }]
    for (let node = 1; node <= this.target.ports.length; node++)
      await this.until('the metadata log', async () => {
        const response = await this.call('DescribeClientQuotas', { components }, { node })
        return numberAt(response, 'entries.values.value') === value
      })
  }

  /** Learns the IDs of these topics, and waits until their leaders serve them. Returns their metadata. */
  async awaitTopics(names: readonly string[]): Promise<Message[]> {
    await this.awaitMetadata()
    const request = { topics: names.map((name) => ({ name })), allowAutoTopicCreation: false }
    const topics = valuesAt(await this.call('Metadata', request), 'topics')
    for (const topic of topics.filter(({ errorCode }) => errorCode === 0)) {
      const { name, topicId } = topic as { name: string; topicId: string }
      this.#topicIds.set(name, topicId)
      this.#normalizer.topicNames.set(topicId, name)
      for (const { partitionIndex, leaderId, leaderEpoch } of valuesAt(topic, 'partitions')) {
        const partitions = [{ partitionIndex, currentLeaderEpoch: leaderEpoch, timestamp: -1 }]
        const latest = { replicaId: -1, topics: [{ name, partitions }] }
        await this.until(`the leader of ${name}`, async () => {
          const response = await this.call('ListOffsets', latest, { node: leaderId as number })
          return numberAt(response, 'topics.partitions.errorCode') === 0
        })
      }
    }
    return topics
  }

  /** Creates topics with the same partition count, whose replicas are on the first `replicaCount` nodes. */
  async createTopics(
    names: readonly string[],
    partitionCount: number,
    replicaCount = 1,
  ): Promise<void> {
    const brokerIds = [1, 2, 3].slice(0, replicaCount)
    const assignments = Array.from({ length: partitionCount }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds,
    }))
    const topics = names.map((name) => ({
      name,
      numPartitions: -1,
      replicationFactor: -1,
      assignments,
    }))
    await this.send(
      'CreateTopics',
      { topics, timeoutMs: waitMsMax },
      { isExact: true, maxVersion: 4 },
    )
    await this.awaitTopics(names)
  }

  get topicNames(): string[] {
    return [...this.#topicIds.keys()]
  }

  /** Returns the last known ID of a topic. */
  topicId(name: string): string {
    return this.#topicIds.get(name) ?? unknownId
  }

  /** Returns the fields that identify a topic in any version of any API. */
  topic(name: string): Message {
    return { name, topic: name, topicName: name, topicId: this.topicId(name) }
  }

  /** Routes a request to its coordinator, or now and then to another node. */
  to(coordinator: 'groupCoordinator' | 'transactionCoordinator'): SendOptions {
    const node = this.target[coordinator]
    const nodeCount = this.target.ports.length
    if (nodeCount === 1 || !this.chance(0.04)) return { node }
    return { node: (node % nodeCount) + 1, input: 'wrong-node' }
  }

  async deleteTopics(): Promise<void> {
    const topics = this.topicNames.map((name) => ({ name }))
    if (topics.length > 0) await this.call('DeleteTopics', { topics, timeoutMs: waitMsMax })
  }

  [Symbol.dispose](): void {
    for (const connection of this.#connections.values()) connection.close()
  }
}
