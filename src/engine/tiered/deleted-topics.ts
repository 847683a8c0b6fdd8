/**
 * Removes the objects of deleted topics, `remote.log.keep.after.delete.ms` after the deletion. Such a topic has no leaders any more, so the
 * serving broker with the least id does it; that two do it at once is harmless.
 *
 * Invariant: only topics go that the metadata names as deleted, never those that it does not know. A cluster that was made anew on the same
 * bucket, even with the same id, leaves the backups of the old one alone.
 */
import { Ages } from '../../base/ages.ts'
import { isUuid, topicId as topicIdOf } from '../../base/id.ts'
import { clusterResource, dynamicSetting } from '../../core/config/effective-config.ts'
import { deletedTopicPrefix } from '../../core/config/remote-settings.ts'
import { decodeDeletion, encodeDeletion } from '../../core/tiered/documents.ts'
import { deletedName, manifestName, topicPrefix } from '../../core/tiered/keys.ts'
import { isLowestBroker } from '../../core/tiered/policy.ts'
import { mapBounded } from '../runtime/gate.ts'
import { type TierParts } from './tier-parts.ts'

const removalsTogetherMax = 8

export class DeletedTopics {
  readonly #parts: TierParts
  readonly #forget: (key: string) => Promise<void>
  readonly #ages = new Ages()
  /** By topic id, as the bucket has them. */
  readonly #deletedAtMs = new Map<string, number>()

  /** `forget` asks the controller to take a config of the cluster away. */
  constructor(parts: TierParts, forget: (key: string) => Promise<void>) {
    this.#parts = parts
    this.#forget = forget
  }

  /** Rejects with `ObjectStoreFault`. */
  async turn(): Promise<void> {
    const { viewer, clusterId, time, ports } = this.#parts
    const image = this.#parts.image()
    if (!isLowestBroker(image, viewer.nodeId)) return
    const keepMs = dynamicSetting(image, viewer, 'remote.log.keep.after.delete.ms')
    for (const [key, topic] of Object.entries(image.configs.get(clusterResource) ?? {})) {
      const topicId = key.slice(deletedTopicPrefix.length)
      if (!key.startsWith(deletedTopicPrefix) || !isUuid(topicId)) continue
      // A topic that has turned the store off has such a config, too; its leaders empty it.
      if (image.topics.has(topicIdOf(topicId))) continue
      const prefix = topicPrefix({ clusterId, topicId })
      const atMs = this.#deletedAtMs.get(topicId) ?? (await this.#noted(prefix))
      if (atMs === undefined) continue
      this.#deletedAtMs.set(topicId, atMs)
      if (this.#ages.at(time.now())(topicId, atMs) < keepMs) continue
      await this.#removeAll(prefix)
      ports.telemetry.log('info', 'deleted-topic-removed', { topic, topicId })
      await this.#forget(key)
    }
    this.#ages.sweep()
  }

  /** The time in the topic's note of deletion, which is written if there is none; undefined when another broker was quicker. */
  async #noted(prefix: string): Promise<number | undefined> {
    const { bucket, ports } = this.#parts
    const found = await bucket.get(prefix + deletedName, decodeDeletion)
    if (found !== undefined) return found.value
    const atMs = ports.clock.wallMs()
    const version = await bucket.swap(prefix + deletedName, encodeDeletion(atMs))
    return version === undefined ? undefined : atMs
  }

  /** Manifests go first, so that none names an object that is gone; the note goes last. */
  async #removeAll(prefix: string): Promise<void> {
    const { bucket } = this.#parts
    const folders = (await bucket.list(prefix)).filter((name) => name.endsWith('/'))
    for (const folder of folders) await bucket.remove(prefix + folder + manifestName)
    for (const folder of folders)
      await mapBounded(removalsTogetherMax, await bucket.list(prefix + folder), async (name) =>
        bucket.remove(prefix + folder + name),
      )
    await bucket.remove(prefix + deletedName)
  }
}
