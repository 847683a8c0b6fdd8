/**
 * Uploads the committed offsets of groups on tiered topics, for `sluice backup restore`. They are stored with their
 * topic, because coordinators drop them when the topic is deleted. A coordinator writes one object per topic and
 * `__consumer_offsets` partition.
 */
import { equalBytes } from '../../../../base/bytes.ts'
import { type PartitionIndex, type TopicId } from '../../../../base/id.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { encodeGroupOffsets, type StoredOffset } from '../../core/tiered/documents.ts'
import { groupsDirectory, topicPrefix } from '../../core/tiered/keys.ts'
import { isRemoteStorageEnabled } from '../../core/tiered/policy.ts'
import { type TierDeps } from './tier-deps.ts'

/** Keyed by `__consumer_offsets` partition. Includes the partitions that this broker coordinates and that responded. */
export type OffsetsByShard = ReadonlyMap<
  PartitionIndex,
  readonly (StoredOffset & { readonly topicId: TopicId })[]
>

/**
 * Returns a revision for each `__consumer_offsets` partition that this broker coordinates and that responded. Must be
 * called before the state is read, so that a change in between is seen by the next run.
 */
export type GroupRevisions = (
  state: 'offsets' | 'share',
) => Promise<ReadonlyMap<PartitionIndex, string>>

/** Unchanged offsets are rewritten after this many runs, in case a deposed coordinator's late write replaced them. */
const refreshRunCount = 12

export class GroupBackup {
  readonly #deps: TierDeps
  readonly #readOffsets: () => Promise<OffsetsByShard>
  /** The bytes last written, by `__consumer_offsets` partition and topic. */
  readonly #written = new Map<PartitionIndex, Map<TopicId, Uint8Array>>()
  readonly #readRevisions: GroupRevisions
  /** The inputs of the last run, if it was complete. The image determines which topics are backed up. */
  #uploaded: { readonly image: MetadataImage; readonly revision: string } | undefined
  #runCount = 0

  constructor(deps: TierDeps, positions: () => Promise<OffsetsByShard>, revisions: GroupRevisions) {
    this.#readRevisions = revisions
    this.#deps = deps
    this.#readOffsets = positions
  }

  /** Rejects with `ObjectStoreFault`. */
  async runOnce(): Promise<void> {
    const image = this.#deps.image()
    const revisions = await this.#readRevisions('offsets')
    const revision = JSON.stringify([...revisions])
    const isRefreshed = ++this.#runCount % refreshRunCount === 0
    if (!isRefreshed && this.#uploaded?.image === image && this.#uploaded.revision === revision)
      return
    this.#uploaded = undefined
    const byShard = await this.#readOffsets()
    await this.#upload(byShard, isRefreshed)
    const isComplete = revisions.keys().every((shard) => byShard.has(shard))
    if (isComplete) this.#uploaded = { image, revision }
  }

  async #upload(byShard: OffsetsByShard, isRefreshed: boolean): Promise<void> {
    const { bucket, clusterId } = this.#deps
    for (const shard of this.#written.keys()) if (!byShard.has(shard)) this.#written.delete(shard)
    for (const [shard, positions] of byShard) {
      const written = this.#written.getOrInsertComputed(shard, () => new Map())
      // A topic whose groups were all deleted gets an empty list.
      const byTopic = new Map([...written.keys()].map((id) => [id, [] as StoredOffset[]]))
      for (const { topicId, ...position } of positions) {
        byTopic.getOrInsert(topicId, [])
        byTopic.get(topicId)?.push(position)
      }
      for (const [topicId, topicOffsets] of byTopic) {
        if (!this.#isBackedUp(topicId)) {
          written.delete(topicId)
          continue
        }
        const bytes = encodeGroupOffsets(topicOffsets)
        if (!isRefreshed && equalBytes(bytes, written.get(topicId) ?? new Uint8Array())) continue
        const key = `${topicPrefix({ clusterId, topicId })}${groupsDirectory}${shard}.json`
        await bucket.put(key, [bytes])
        written.set(topicId, bytes)
      }
    }
  }

  /**
   * Checked after the offsets were read, so that offsets dropped by a topic deletion are not erased from the backup.
   */
  #isBackedUp(topicId: TopicId): boolean {
    const image = this.#deps.image()
    const name = image.topics.get(topicId)?.name
    return name !== undefined && isRemoteStorageEnabled(image, name)
  }
}
