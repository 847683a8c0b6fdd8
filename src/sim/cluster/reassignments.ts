/**
 * Plays an operator who moves partitions to other brokers, changes his mind on the way, and sometimes cancels. Every
 * partition may be hit, those of coordinators too. In the end he lifts the throttles, and no broker may keep a log that
 * it has no replica of.
 */
import { type Random } from '../../base/random.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { type ClusterClient } from '../../engine/client/client.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { type SimCluster } from '../sim-cluster.ts'
import { partitionsOf } from './final-state.ts'
import { type Onlooker, type SideJob } from './side-work.ts'

const timeoutMs = 1000
const cancelShare = 0.15
/** With two, one disk may fail and lose nothing. */
const replicaCountMin = 2
const replicaCountMax = 4

export class Reassignments implements SideJob {
  readonly #client: ClusterClient
  readonly #random: Random
  readonly #onlooker: Onlooker

  constructor(client: ClusterClient, random: Random, onlooker: Onlooker) {
    this.#client = client
    this.#random = random
    this.#onlooker = onlooker
  }

  /** Moves one partition, or cancels its move. */
  async act(): Promise<void> {
    const { reassignments } = this.#client.admin
    const image = this.#onlooker.image()
    const places = partitionsOf(image)
    const place = places[this.#random.below(Math.max(1, places.length))]
    if (image === undefined || place === undefined) return
    const { topic, partition } = place
    if (this.#random.chance(cancelShare)) {
      const [moved] = await reassignments.cancel([{ topic, partition }], { timeoutMs })
      if (moved?.error === undefined) this.#onlooker.count('moves cancelled')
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
   * Lifts the throttles, and tries until that succeeds. At a few kilobytes a second the copies of one seed may take longer
   * than everything has to be in sync after the faults.
   */
  async close(): Promise<void> {
    const lifted = {
      'leader.replication.throttled.rate': '-1',
      'follower.replication.throttled.rate': '-1',
    }
    for (;;)
      try {
        await this.#client.admin.alterConfig({ type: 'cluster', name: '' }, lifted, { timeoutMs })
        return
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
      }
  }
}

/** Names a log whose replica is on other brokers; undefined when there is none. */
export async function leftLog(
  cluster: SimCluster,
  image: MetadataImage | undefined,
): Promise<string | undefined> {
  for (const node of cluster.nodes) {
    const broker = cluster.partsOf(node)?.broker()
    const context = { principal: '', listener: '', clientId: '', peer: '', deadlineAtMs: Infinity }
    const answer = await broker?.handle('describe-log-dirs', {}, context)
    if (answer?.ok !== true) continue
    for (const { topic, partition } of answer.value.directories.flatMap(({ logs }) => logs)) {
      const id = image?.topicIds.get(topic)
      const registration =
        id === undefined ? undefined : image?.topics.get(id)?.partitions[partition]
      if (registration?.replicas.some((replica) => replica === node.planned.id) === false)
        return `${node.host} still has the log of ${topic}-${partition}, which left it`
    }
  }
  return undefined
}
