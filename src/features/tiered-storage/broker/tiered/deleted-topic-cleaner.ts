/**
 * Deletes the objects of a deleted topic, `remote.log.keep.after.delete.ms` after the deletion. Such a topic has no
 * leaders, so the serving broker with the lowest ID does this. It is harmless if two brokers do it at once.
 *
 * Invariant: only topics that the metadata marks as deleted are purged, never unknown ones. So a cluster recreated on
 * the same bucket, even with the same ID, leaves the old cluster's backups intact.
 */
import { Ages } from '../../../../base/ages.ts'
import { isUuid, topicId as topicIdOf } from '../../../../base/id.ts'
import { clusterResource, dynamicSetting } from '../../../../config/effective-config.ts'
import { deletedTopicPrefix } from '../../core/settings/remote-settings.ts'
import { decodeDeletion, encodeDeletion } from '../../core/tiered/documents.ts'
import { deletionMarkerName, manifestName, topicPrefix } from '../../core/tiered/keys.ts'
import { isLowestBroker } from '../../core/tiered/policy.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { type TierDeps } from './tier-deps.ts'

const deleteConcurrencyMax = 8

export class DeletedTopicCleaner {
  readonly #deps: TierDeps
  readonly #removeConfig: (key: string) => Promise<void>
  readonly #ages = new Ages()
  /** The times in the bucket's deletion markers, by topic ID. */
  readonly #deletedAtMs = new Map<string, number>()

  /** `removeConfig` requests that the controller remove a cluster config. */
  constructor(deps: TierDeps, removeConfig: (key: string) => Promise<void>) {
    this.#deps = deps
    this.#removeConfig = removeConfig
  }

  /** Rejects with `ObjectStoreFault`. */
  async runOnce(): Promise<void> {
    const { nodeConfig, clusterId, time, ports } = this.#deps
    const image = this.#deps.image()
    const configs = image.configs.get(clusterResource) ?? {}
    for (const topicId of this.#deletedAtMs.keys())
      if (configs[deletedTopicPrefix + topicId] === undefined) this.#deletedAtMs.delete(topicId)
    if (!isLowestBroker(image, nodeConfig.nodeId)) return
    const keepMs = (): number =>
      dynamicSetting(this.#deps.image(), nodeConfig, 'remote.log.keep.after.delete.ms')
    for (const [key, topic] of Object.entries(configs)) {
      const topicId = key.slice(deletedTopicPrefix.length)
      if (!key.startsWith(deletedTopicPrefix) || !isUuid(topicId)) continue
      // A topic that disabled tiered storage also has such a config, but its leaders delete its objects.
      if (image.topics.has(topicIdOf(topicId))) continue
      const prefix = topicPrefix({ clusterId, topicId })
      const atMs = this.#deletedAtMs.get(topicId) ?? (await this.#ensureDeletionMarker(prefix))
      if (atMs === undefined) continue
      this.#deletedAtMs.set(topicId, atMs)
      const ageMs = this.#ages.at(time.now())(topicId, atMs)
      if (ageMs < keepMs()) continue
      if (!(await this.#deps.confirmConfigs()) || ageMs < keepMs()) return
      // An unmounted store has nothing to remove, and the objects would stay once it returns.
      const storedAtMs = await this.#ensureDeletionMarker(prefix)
      this.#deletedAtMs.set(topicId, storedAtMs ?? atMs)
      if (storedAtMs !== atMs) continue
      await this.#removeAll(prefix)
      ports.telemetry.log('info', 'deleted-topic-removed', { topic, topicId })
      await this.#removeConfig(key)
    }
    this.#ages.sweep()
  }

  /**
   * Returns the time in the topic's deletion marker, and writes the marker if there is none. Returns undefined if
   * another broker wrote it first.
   */
  async #ensureDeletionMarker(prefix: string): Promise<number | undefined> {
    const { bucket, ports } = this.#deps
    const found = await bucket.get(prefix + deletionMarkerName, decodeDeletion)
    if (found !== undefined) return found.value
    const atMs = ports.clock.wallMs()
    const version = await bucket.swap(prefix + deletionMarkerName, encodeDeletion(atMs))
    return version === undefined ? undefined : atMs
  }

  /** Manifests are deleted first, so that none references a missing object. The deletion marker is deleted last. */
  async #removeAll(prefix: string): Promise<void> {
    const { bucket } = this.#deps
    const directories = (await bucket.list(prefix)).filter((name) => name.endsWith('/'))
    for (const directory of directories) await bucket.remove(prefix + directory + manifestName)
    for (const directory of directories)
      await mapBounded(deleteConcurrencyMax, await bucket.list(prefix + directory), async (name) =>
        bucket.remove(prefix + directory + name),
      )
    await bucket.remove(prefix + deletionMarkerName)
  }
}
