/**
 * Operator job that moves replicas between the log directories of a broker. It sometimes changes the target of a move
 * in progress.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { type ClusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { type BackgroundJob } from './job-runner.ts'
import { type WorkloadTopic } from './workload.ts'

const timeoutMs = 1000

export class LogMoves implements BackgroundJob {
  readonly #client: PortableClient
  readonly #random: Random
  readonly #shape: ClusterShape
  readonly #topics: readonly WorkloadTopic[]

  constructor(
    client: PortableClient,
    random: Random,
    options: { readonly shape: ClusterShape; readonly topics: readonly WorkloadTopic[] },
  ) {
    this.#client = client
    this.#random = random
    this.#shape = options.shape
    this.#topics = options.topics
  }

  /** Requests one move. The target may be the replica's current directory. */
  async runOnce(): Promise<void> {
    const { nodes, directories } = this.#shape
    const brokers = nodes.filter(({ roles }) => roles.includes('broker'))
    const broker = brokers[this.#random.below(brokers.length)]?.id
    const topic = this.#topics[this.#random.below(this.#topics.length)]
    const path = directories[this.#random.below(directories.length)]
    if (broker === undefined || topic === undefined || path === undefined) return
    const partition = this.#random.below(topic.partitionCount)
    const move = { broker, topic: topic.name, partition, path }
    await this.#client.admin.moveReplica(move, { timeoutMs })
  }
}
