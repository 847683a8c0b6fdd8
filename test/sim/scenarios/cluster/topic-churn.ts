/**
 * Operator job that creates, writes to, expands and deletes topics, and recreates them under the same names. Their
 * records are not part of the history. The churn must not harm other topics or prevent the cluster from converging.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { type BackgroundJob } from './job-runner.ts'

export const churnTopicPrefix = 'churn-'
const nameCount = 3
const partitionCountMax = 4
const sendCountMax = 5
const timeoutMs = 2000

export class TopicChurn implements BackgroundJob {
  readonly #client: Pick<PortableClient, 'admin'>
  readonly #producer: Producer
  readonly #random: Random
  readonly #replicationFactor: number

  constructor(
    client: Pick<PortableClient, 'admin' | 'producer'>,
    random: Random,
    replicationFactor: number,
  ) {
    this.#client = client
    this.#random = random
    this.#replicationFactor = replicationFactor
    this.#producer = client.producer({ deliveryTimeoutMs: timeoutMs, requestTimeoutMs: timeoutMs })
  }

  /** Performs one random operation on one topic. */
  async runOnce(): Promise<void> {
    const { admin } = this.#client
    const topic = `${churnTopicPrefix}${this.#random.below(nameCount)}`
    const partitions = 1 + this.#random.below(partitionCountMax)
    const replicationFactor = this.#replicationFactor
    switch (this.#random.below(4)) {
      case 0:
        await admin.createTopic(topic, { partitions, replicationFactor })
        return
      case 1:
        await admin.deleteTopic(topic, { timeoutMs })
        return
      case 2:
        await admin.createPartitions(topic, partitions, { timeoutMs })
        return
      default:
        for (let count = this.#random.below(sendCountMax); count >= 0; count--)
          await this.#producer.send(topic, { value: Uint8Array.of(count) })
    }
  }

  async close(): Promise<void> {
    await this.#producer.close({ timeoutMs })
  }
}
