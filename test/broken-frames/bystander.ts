/**
 * A well-behaved client that runs while other connections send malformed frames. It repeatedly produces a record and
 * fetches it back over one connection, which must stay open.
 */
import { utf8 } from '../../src/base/bytes.ts'
import { epoch, offset } from '../../src/base/id.ts'
import { encodeBatch } from '../../src/protocol/core/record/batch-writer.ts'
import { createTopicsApi } from '../../src/protocol/kafka/core/schemas/topics.ts'
import { fetchApi, produceApi } from '../../src/protocol/kafka/core/schemas/log.ts'
import { TestKafkaClient } from '../unit/protocol/kafka/test-kafka-client.ts'

/** No malformed frame refers to this topic. */
const name = 'kept'
export { name as bystanderTopic }
const noId = 'A'.repeat(22)
const waitMsMax = 60_000

export class Bystander implements AsyncDisposable {
  readonly #peer: TestKafkaClient
  #count = 0

  private constructor(peer: TestKafkaClient) {
    this.#peer = peer
  }

  /** The number of records that were produced and fetched back. */
  get count(): number {
    return this.#count
  }

  static async open(port: number): Promise<Bystander> {
    const bystander = new Bystander(await TestKafkaClient.connect(port))
    await bystander.createTopics([name])
    return bystander
  }

  /** Creates the topics that do not exist yet. */
  async createTopics(names: readonly string[]): Promise<void> {
    const topics = names.map((topic) => ({
      name: topic,
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }))
    this.#peer.send(createTopicsApi, 5, 1, { topics, timeoutMs: waitMsMax, validateOnly: false })
    await this.#awaitResponse(this.#peer.read(createTopicsApi, 5))
  }

  /** Produces a record and fetches it back. Throws if a response is wrong or missing. */
  async writeAndRead(): Promise<void> {
    const value = `kept ${this.#count}`
    const records = encodeBatch({
      records: [{ value: utf8(value), timestampMs: Date.now() }],
      baseOffset: offset(0),
      leaderEpoch: epoch(0),
    })
    const topicData = [{ name, topicId: noId, partitionData: [{ index: 0, records }] }]
    this.#peer.send(produceApi, 9, 2, { acks: -1, timeoutMs: waitMsMax, topicData })
    const produced = await this.#awaitResponse(this.#peer.read(produceApi, 9))
    const [written] = produced.responses[0]?.partitionResponses ?? []
    if (written?.errorCode !== 0 || written.baseOffset !== this.#count)
      throw new Error(`unexpected produce response for ${value}: ${JSON.stringify(written)}`)
    const partitions = [{ partition: 0, fetchOffset: this.#count, partitionMaxBytes: 1000 }]
    const topics = [{ topic: name, topicId: noId, partitions }]
    this.#peer.send(fetchApi, 11, 3, {
      maxWaitMs: waitMsMax,
      minBytes: 1,
      topics,
      forgottenTopicsData: [],
    })
    const fetched = await this.#awaitResponse(this.#peer.read(fetchApi, 11))
    const bytes = fetched.responses[0]?.partitions[0]?.records
    if (!Buffer.from(bytes ?? []).includes(value)) throw new Error(`${value} was not read back`)
    this.#count += 1
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#peer[Symbol.asyncDispose]()
  }

  async #awaitResponse<T>(response: Promise<T>): Promise<T> {
    const { socket } = this.#peer
    let fail: (why: string) => void = () => undefined
    const failed = new Promise<never>((_, reject) => {
      fail = (why) => {
        reject(new Error(`the bystander's connection ${why}`))
      }
    })
    const closed = (): void => {
      fail('was closed')
    }
    socket.once('close', closed)
    const timer = setTimeout(fail, waitMsMax, `got no response for ${waitMsMax} ms`)
    try {
      return await Promise.race([response, failed])
    } finally {
      clearTimeout(timer)
      socket.off('close', closed)
    }
  }
}
