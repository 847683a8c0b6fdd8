/**
 * Uploads the positions that groups have in topics that use the object store, for `sluice backup restore`. They lie with their topic, since
 * coordinators forget them when it is deleted. Each coordinator writes one object for each topic and each of its partitions.
 */
import { equalBytes } from '../../base/bytes.ts'
import { type PartitionIndex, type TopicId } from '../../base/id.ts'
import { encodePositions, type StoredPosition } from '../../core/tiered/documents.ts'
import { groupsFolder, topicPrefix } from '../../core/tiered/keys.ts'
import { asksForStore } from '../../core/tiered/policy.ts'
import { type TierParts } from './tier-parts.ts'

/** By partition of `__consumer_offsets`, for those that this broker coordinates and that have answered. */
export type PositionsBySeat = ReadonlyMap<
  PartitionIndex,
  readonly (StoredPosition & { readonly topicId: TopicId })[]
>

/** Unchanged positions are written again after so many turns, in case the late write of a deposed coordinator came after them. */
const refreshTurnCount = 12

export class GroupBackup {
  readonly #parts: TierParts
  readonly #positions: () => Promise<PositionsBySeat>
  /** The bytes that were written last, by partition of `__consumer_offsets` and topic. */
  readonly #written = new Map<PartitionIndex, Map<TopicId, Uint8Array>>()
  #turnCount = 0

  constructor(parts: TierParts, positions: () => Promise<PositionsBySeat>) {
    this.#parts = parts
    this.#positions = positions
  }

  /** Rejects with `ObjectStoreFault`. */
  async turn(): Promise<void> {
    const { bucket, clusterId } = this.#parts
    const bySeat = await this.#positions()
    const isRefreshed = ++this.#turnCount % refreshTurnCount === 0
    for (const seat of this.#written.keys()) if (!bySeat.has(seat)) this.#written.delete(seat)
    for (const [seat, positions] of bySeat) {
      const written = this.#written.get(seat) ?? new Map<TopicId, Uint8Array>()
      this.#written.set(seat, written)
      // A topic whose groups were all deleted gets an empty list.
      const byTopic = new Map([...written.keys()].map((id) => [id, [] as StoredPosition[]]))
      for (const { topicId, ...position } of positions) {
        if (!byTopic.has(topicId)) byTopic.set(topicId, [])
        byTopic.get(topicId)?.push(position)
      }
      for (const [topicId, ofTopic] of byTopic) {
        if (!this.#isBackedUp(topicId)) {
          written.delete(topicId)
          continue
        }
        const bytes = encodePositions(ofTopic)
        if (!isRefreshed && equalBytes(bytes, written.get(topicId) ?? new Uint8Array())) continue
        const key = `${topicPrefix({ clusterId, topicId })}${groupsFolder}${seat}.json`
        await bucket.put(key, [bytes])
        written.set(topicId, bytes)
      }
    }
  }

  /** Asked after the positions were: those that a deletion of the topic took are not written as gone. */
  #isBackedUp(topicId: TopicId): boolean {
    const image = this.#parts.image()
    const name = image.topics.get(topicId)?.name
    return name !== undefined && asksForStore(image, name)
  }
}
