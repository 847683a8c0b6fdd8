/** Job that deletes records from the start of partitions (DeleteRecords): usually a few, and sometimes all. */
import { type Random } from '../../../../src/base/random.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { type BackgroundJob } from './job-runner.ts'
import { type WorkloadDeps } from './workload.ts'

const timeoutMs = 2000
/** Fraction of deletions that delete all records. */
const deleteAllShare = 0.15

export interface DeletionContext {
  readonly deps: WorkloadDeps
  /** Called when a deletion is acknowledged. */
  readonly deleted: (topic: string, partition: number, before: number) => void
}

export class RecordDeletions implements BackgroundJob {
  readonly #client: PortableClient
  readonly #random: Random
  readonly #context: DeletionContext

  constructor(client: PortableClient, random: Random, context: DeletionContext) {
    this.#client = client
    this.#random = random
    this.#context = context
  }

  /** Deletes a prefix of one partition. */
  async runOnce(): Promise<void> {
    const { topics, highWatermarkOf, record } = this.#context.deps
    const topic = topics[this.#random.below(topics.length)]
    if (topic === undefined) return
    const { name } = topic
    const partition = this.#random.below(topic.partitionCount)
    const end = highWatermarkOf(name, partition)
    const share = this.#random.chance(deleteAllShare) ? 1 : this.#random.next() ** 3
    const before = Math.floor(end * share)
    record({ type: 'deletion-due', partition: `${name}-${partition}`, before })
    await this.#client.admin.deleteRecords(name, [{ partition, before }], { timeoutMs })
    this.#context.deleted(name, partition, before)
  }
}
