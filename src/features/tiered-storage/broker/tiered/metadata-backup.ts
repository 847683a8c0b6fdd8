/**
 * Uploads what `sluice backup restore` needs besides the records of tiered topics: the cluster's inventory, committed
 * offsets and the schema registry.
 */
import { equalBytes } from '../../../../base/bytes.ts'
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import {
  encodeInventory,
  encodeShareGroups,
  encodeGroupOffsets,
  type StoredOffset,
} from '../../core/tiered/documents.ts'
import { inventoryOf } from '../../core/tiered/inventory.ts'
import {
  inventoryKey,
  shareGroupsPrefix,
  groupsDirectory,
  topicPrefix,
  schemasPrefix,
} from '../../core/tiered/keys.ts'
import { isLowestBroker, isRemoteStorageEnabled } from '../../core/tiered/policy.ts'
import { isStoreRequired } from '../../core/settings/store-marks.ts'
import { type TierDeps } from './tier-deps.ts'
import { type PartitionIndex, type TopicId } from '../../../../base/id.ts'
import {
  encodeRegistrySnapshot,
  type LeaderSnapshot,
  storedLeaderEpoch,
} from '../../../schemas/core/index.ts'

/**
 * Lists the share groups that this broker coordinates. Resolves to undefined while a coordinator shard is unavailable.
 */
export type ShareGroupIds = () => Promise<readonly string[] | undefined>

/**
 * Unchanged documents are rewritten after this time, in case the store has lost them, or a late write from
 * another broker or process replaced them.
 */
const refreshMs = 3_600_000

interface WrittenDocument {
  /** What the document was last built from: a metadata image, or the revision of the share groups. */
  readonly source: MetadataImage | string
  readonly bytes: Uint8Array
  readonly atMs: number
}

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

/**
 * Resolves to undefined if this broker does not lead the registry, the registry never had a schema, or its revision is
 * still `known`.
 */
export type ChangedSchemas = (known: string | undefined) => Promise<LeaderSnapshot | undefined>

/**
 * Uploads the cluster's inventory (`features/tiered-storage/core/tiered/inventory.ts`) and the names of its share
 * groups, once any topic uses tiered storage. The serving broker with the lowest ID writes the inventory, and each
 * broker writes the share groups that it coordinates. The former also deletes the documents of brokers that have been
 * unregistered.
 */
export class InventoryBackup {
  readonly #deps: TierDeps
  readonly #shareGroups: ShareGroupIds
  readonly #readRevisions: GroupRevisions
  readonly #written = new Map<string, WrittenDocument>()
  /** The registered brokers at the last search for the documents of other brokers. */
  #sweptBrokers = ''

  constructor(deps: TierDeps, shareGroups: ShareGroupIds, revisions: GroupRevisions) {
    this.#deps = deps
    this.#shareGroups = shareGroups
    this.#readRevisions = revisions
  }

  /** Rejects with `ObjectStoreFault`. */
  async runOnce(): Promise<void> {
    const { nodeConfig, clusterId } = this.#deps
    const image = this.#deps.image()
    if (!isStoreRequired(image)) return
    const inventory = inventoryKey(clusterId)
    if (!isLowestBroker(image, nodeConfig.nodeId)) this.#written.delete(inventory)
    else if (this.#fresh(inventory)?.source !== image)
      await this.#write(inventory, image, encodeInventory(inventoryOf(image, nodeConfig)))
    if (!image.topicIds.has(shareStateTopic)) return
    await this.#writeShareGroups()
    if (isLowestBroker(image, nodeConfig.nodeId)) await this.#removeUnregistered()
  }

  async #writeShareGroups(): Promise<void> {
    const { nodeConfig, clusterId } = this.#deps
    const key = `${shareGroupsPrefix(clusterId)}${nodeConfig.nodeId}.json`
    const revision = JSON.stringify([...(await this.#readRevisions('share'))])
    if (this.#fresh(key)?.source === revision) return
    const groups = await this.#shareGroups()
    if (groups !== undefined) await this.#write(key, revision, encodeShareGroups(groups.toSorted()))
  }

  /** Such a document would stay indefinitely, and a restore would report its groups after they were deleted. */
  async #removeUnregistered(): Promise<void> {
    const { bucket, clusterId, image } = this.#deps
    const registered = (): readonly string[] =>
      [...image().brokers.keys()].map((id) => `${id}.json`)
    const brokers = registered().join()
    if (brokers === this.#sweptBrokers) return
    const prefix = shareGroupsPrefix(clusterId)
    for (const name of await bucket.list(prefix))
      if (/^\d+\.json$/.test(name) && !registered().includes(name))
        await bucket.remove(prefix + name)
    this.#sweptBrokers = brokers
  }

  /** Returns the document last written, unless it is due for a refresh. */
  #fresh(key: string): WrittenDocument | undefined {
    const last = this.#written.get(key)
    const isFresh = last !== undefined && this.#deps.ports.clock.nowMs() - last.atMs < refreshMs
    return isFresh ? last : undefined
  }

  async #write(key: string, source: WrittenDocument['source'], bytes: Uint8Array): Promise<void> {
    const { bucket, ports } = this.#deps
    const last = this.#fresh(key)
    if (last !== undefined && equalBytes(bytes, last.bytes)) {
      this.#written.set(key, { ...last, source })
      return
    }
    const atMs = ports.clock.nowMs()
    this.#written.delete(key)
    await bucket.put(key, [bytes])
    this.#written.set(key, { source, bytes, atMs })
  }
}

/**
 * Uploads the committed offsets of groups on tiered topics, for `sluice backup restore`. They are stored with their
 * topic, because coordinators drop them when the topic is deleted. A coordinator writes one object per topic and
 * `__consumer_offsets` partition.
 */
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

/**
 * Uploads the schema registry for `sluice backup restore`. Records are unreadable without their schemas, and `_schemas`
 * is compacted, so it is not tiered. Its leader writes a single document whenever the registry has changed.
 *
 * Invariant: the write is conditional, and a leader never overwrites the intact document of a later leader.
 */
export class SchemaBackup {
  readonly #deps: TierDeps
  readonly #changed: ChangedSchemas
  /** The latest revision that needs no upload. */
  #revision: string | undefined
  #refreshAtMs = 0

  constructor(deps: TierDeps, changed: ChangedSchemas) {
    this.#deps = deps
    this.#changed = changed
  }

  /** Rejects with `ObjectStoreFault`. */
  async runOnce(): Promise<void> {
    const { bucket, clusterId, ensureChecked, ports } = this.#deps
    const nowMs = ports.clock.nowMs()
    if (nowMs >= this.#refreshAtMs)
      [this.#revision, this.#refreshAtMs] = [undefined, nowMs + refreshMs]
    const snapshot = await this.#changed(this.#revision)
    if (snapshot === undefined) return
    await ensureChecked()
    const key = `${schemasPrefix(clusterId)}${snapshot.topicId}.jsonl`
    const found = await bucket.get(key, storedLeaderEpoch)
    const isDeposed = found !== undefined && found.value > snapshot.leaderEpoch
    if (
      isDeposed ||
      (await bucket.swap(key, encodeRegistrySnapshot(snapshot), found?.version)) !== undefined
    )
      this.#revision = snapshot.revision
  }
}
