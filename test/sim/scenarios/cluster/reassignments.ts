/**
 * Operator job that reassigns partitions, retargets reassignments in progress and sometimes cancels them. It may pick
 * any partition, including those of internal topics. It removes the throttles at the end, after which no broker may
 * keep the log of a partition that it no longer hosts.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type MetadataImage } from '../../../../src/cluster/metadata/core/image/image.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { partitionsOf } from './final-state.ts'
import { type SeedObserver, type BackgroundJob } from './job-runner.ts'

const timeoutMs = 1000
/** The chance of a cancellation, if a reassignment is in progress. */
const cancelShare = 0.3
/** With two replicas, one disk can fail without data loss. */
const replicaCountMin = 2
const replicaCountMax = 4

export class Reassignments implements BackgroundJob {
  readonly #client: PortableClient
  readonly #random: Random
  readonly #observer: SeedObserver

  constructor(client: PortableClient, random: Random, observer: SeedObserver) {
    this.#client = client
    this.#random = random
    this.#observer = observer
  }

  /** Reassigns one partition, or cancels its reassignment. */
  async runOnce(): Promise<void> {
    const { reassignments } = this.#client.admin
    const image = this.#observer.image()
    const partitions = partitionsOf(image)
    const moving = partitions.filter(({ registration }) => registration.addingReplicas.length > 0)
    const isCancel = this.#random.chance(cancelShare) && moving.length > 0
    const candidates = isCancel ? moving : partitions
    const chosen = candidates[this.#random.below(Math.max(1, candidates.length))]
    if (image === undefined || chosen === undefined) return
    const { topic, partition } = chosen
    if (isCancel) {
      const [moved] = await reassignments.cancel([{ topic, partition }], { timeoutMs })
      if (moved?.error === undefined) this.#observer.count('reassignments cancelled')
      return
    }
    const brokers = [...image.brokers.keys()]
      .map((id) => ({ id, key: this.#random.next() }))
      .toSorted((left, right) => left.key - right.key)
    const count = replicaCountMin + this.#random.below(replicaCountMax - replicaCountMin + 1)
    const replicas = brokers.slice(0, count).map(({ id }) => id)
    await reassignments.start([{ topic, partition, replicas }], { timeoutMs })
  }

  /**
   * Removes the throttles, retrying until it succeeds. At a few kilobytes per second, the reassignments could miss the
   * deadline by which all replicas must be in sync after the faults.
   */
  async close(): Promise<void> {
    const unthrottled = {
      'leader.replication.throttled.rate': '-1',
      'follower.replication.throttled.rate': '-1',
    }
    for (;;)
      try {
        await this.#client.admin.alterConfig({ type: 'cluster', name: '' }, unthrottled, {
          timeoutMs,
        })
        return
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
      }
  }
}

/** Describes a log that remains on a broker that is no longer a replica. Returns undefined if there is none. */
export async function findOrphanedLog(
  cluster: SimCluster,
  image: MetadataImage | undefined,
): Promise<string | undefined> {
  for (const node of cluster.nodes) {
    const broker = cluster.partsOf(node)?.broker()
    const context = { principal: '', listener: '', clientId: '', peer: '', deadlineAtMs: Infinity }
    const response = await broker?.handle('describe-log-dirs', {}, context)
    if (response?.ok !== true) continue
    for (const { topic, partition } of response.value.directories.flatMap(({ logs }) => logs)) {
      const id = image?.topicIds.get(topic)
      const registration =
        id === undefined ? undefined : image?.topics.get(id)?.partitions[partition]
      if (registration?.replicas.some((replica) => replica === node.planned.id) === false)
        return `${node.host} still has the log of ${topic}-${partition}, which was reassigned away`
    }
  }
  return undefined
}
