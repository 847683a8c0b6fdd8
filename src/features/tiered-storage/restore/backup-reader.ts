/**
 * Reads a bucket as a backup, without a cluster: its topics, their batches, committed offsets and schemas. It never
 * writes. A failed request is retried a few times before the call rejects with `ObjectStoreFault`. A corrupt object
 * loses only its own contents.
 */
import { isUuid, offset, type Offset } from '../../../base/id.ts'
import { ProducerState } from '../../../log/partitions/core/producers/producer-state.ts'
import {
  decodeDeletion,
  decodeInventory,
  decodeGroupOffsets,
  decodeShareGroups,
  type StoredOffset,
} from '../core/tiered/documents.ts'
import { type BeforeGap, fillGap } from '../core/tiered/fill-gap.ts'
import { type Inventory } from '../core/tiered/inventory.ts'
import {
  deletionMarkerName,
  groupsDirectory,
  inventoryKey,
  manifestName,
  partitionPrefix,
  schemasPrefix,
  shareGroupsPrefix,
  type TopicLocation,
  topicPrefix,
  writerEpoch,
} from '../core/tiered/keys.ts'
import {
  endOf,
  type Manifest,
  objectIndexAt,
  type StoredObject,
  type TopicSpec,
} from '../core/tiered/manifest.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { sliceRun, maxOffset, indexOfBatch, minOffset } from '../../../log/storage/log/run.ts'
import { type Bucket } from '../broker/tiered/bucket.ts'
import { type StoredManifest, StoredPartition } from '../broker/tiered/stored-partition.ts'
import { type StoredSeries } from '../broker/tiered/stored-series.ts'
import { decodeRegistrySnapshot, type RegistrySnapshot } from '../../schemas/core/index.ts'

/** The backup of one topic. */
export interface TopicBackup extends TopicLocation {
  readonly spec: TopicSpec
  /** Keyed by partition. A partition whose leader never reached the store has no manifest. */
  readonly manifests: ReadonlyMap<number, Manifest>
  /** Absent unless the topic was deleted in its cluster. */
  readonly deletedAtMs?: number
  /** Set if the deletion marker is corrupt, in which case `deletedAtMs` is an estimate. */
  readonly deletionProblem?: string
  /** The partitions whose manifest is corrupt, or missing although their objects exist. */
  readonly damaged: readonly BackupLoss[]
  /** Present if the backup comes from a restore point instead of tiered storage. */
  readonly point?: {
    readonly id: string
    readonly series: StoredSeries
    readonly groupOffsets: readonly StoredOffset[]
    readonly topicDefaults: Inventory['topicDefaults']
  }
}

/** Data that is corrupt or missing in a backup. */
export interface BackupLoss {
  /** Absent if the loss concerns the committed offsets of some groups. */
  readonly partition?: number
  /** Absent if all records of the partition are lost. */
  readonly offsets?: { readonly from: Offset; readonly to: Offset }
  readonly reason: string
}

/** A run of complete batches. If `loss` is set, they are only placeholders for lost offsets. */
export interface BackupRun {
  readonly bytes: Uint8Array
  readonly loss?: BackupLoss
}

/** A block of an object, or the reason why the offsets up to `next` cannot be read. */
type BlockResult =
  | ({ readonly type: 'sound'; readonly bytes: Uint8Array; readonly next: Offset } & Omit<
      BeforeGap,
      'open'
    >)
  | { readonly type: 'lost'; readonly next: Offset; readonly reason: string }

export interface BackupListing {
  /** Sorted by name, then by cluster and ID. */
  readonly topics: readonly TopicBackup[]
  readonly unreadable: readonly UnreadableTopic[]
}

/** A topic that has no readable manifest. */
export interface UnreadableTopic extends TopicLocation {
  /** Taken from the inventory. Absent if the inventory does not list the topic. */
  readonly name?: string
  readonly reason: string
}

const concurrencyMax = 8

export class BackupReader {
  readonly #bucket: Bucket
  readonly #inventories = new Map<string, Promise<Inventory | undefined>>()

  constructor(bucket: Bucket) {
    this.#bucket = bucket
  }

  /** Lists all topics of all clusters. A corrupt topic does not hide the others. */
  async list(): Promise<BackupListing> {
    const locations: TopicLocation[] = []
    for (const clusterId of await this.#idsBelow(''))
      for (const topicId of await this.#idsBelow(`${clusterId}/`))
        locations.push({ clusterId, topicId })
    const unreadable: UnreadableTopic[] = []
    const found = await mapBounded(concurrencyMax, locations, async (location) =>
      this.#topic(location).catch(async (cause: unknown) => {
        if (!(cause instanceof ObjectStoreFault)) throw cause
        const known = (await this.inventory(location.clusterId))?.topics.find(
          ({ id }) => id === location.topicId,
        )
        unreadable.push({ ...location, ...(known && { name: known.name }), reason: cause.message })
      }),
    )
    const topics = found.flatMap((topic) => topic ?? [])
    const byName = ({ spec: one }: TopicBackup, { spec: other }: TopicBackup): number =>
      Number(one.name > other.name) - Number(one.name < other.name)
    return { topics: topics.toSorted(byName), unreadable }
  }

  /**
   * Returns the topic as it was before leaders with missing records truncated its manifests. If a partition has several
   * preserved manifests, the longest is used.
   */
  async withPreservedManifests(backup: TopicBackup): Promise<TopicBackup> {
    const manifests = new Map(backup.manifests)
    for (const [partition, { setAside }] of backup.manifests) {
      const stored = this.#partition(backup, partition)
      const found = await mapBounded(1, setAside, async ({ name }) =>
        this.#bucket.retried(async () => stored.load(name)),
      )
      const copies = found.flatMap((one) => one?.manifest ?? [])
      const [longest] = copies.toSorted((one, other) => endOf(other) - endOf(one))
      if (longest !== undefined) manifests.set(partition, longest)
    }
    return { ...backup, manifests }
  }

  /** Yields runs of complete batches of one partition, from the batch that contains `from` to the end. */
  async *batches(backup: TopicBackup, partition: number, from: Offset): AsyncGenerator<BackupRun> {
    const manifest = backup.manifests.get(partition)
    if (manifest === undefined) return
    const stored = this.#partition(backup, partition)
    // Start one object early, to learn which transactions are open at `from` and how they end.
    const first = Math.max(0, objectIndexAt(manifest, from) - 1)
    const objects = manifest.objects.slice(first)
    const producers = await this.#producersAfter(stored, manifest.objects[first - 1])
    let known: Omit<BeforeGap, 'open'> = { aborted: [], timestampMs: -1 }
    let at = objects[0]?.base ?? from
    for await (const result of this.#readBlocks(stored, objects)) {
      const { next } = result
      const open = result.type === 'lost' ? producers.transactions.open() : []
      const aborted = [...known.aborted, ...(await this.#abortsOf(stored, manifest, open))]
      const before = { ...known, open, aborted }
      const bytes = result.type === 'lost' ? fillGap({ from: at, to: next }, before) : result.bytes
      if (result.type === 'sound') known = result
      producers.replayBatches(bytes, 0)
      // Both calls make the producer state drop completed transactions.
      producers.transactions.lastStableOffset(next)
      producers.transactions.startMoved(next)
      const sliced = sliceRun(bytes, from, { upTo: next, bytesMax: Infinity, atLeastOne: true })
      const offsets = { from: maxOffset(at, from), to: next }
      const lost = result.type === 'lost' && {
        loss: { partition, offsets, reason: result.reason },
      }
      if (sliced !== undefined) yield { bytes: sliced.slice, ...lost }
      at = next
    }
  }

  async groupOffsets(backup: TopicBackup): Promise<{
    readonly groupOffsets: readonly StoredOffset[]
    readonly damaged: readonly BackupLoss[]
  }> {
    if (backup.point !== undefined) return { groupOffsets: backup.point.groupOffsets, damaged: [] }
    const prefix = topicPrefix(backup) + groupsDirectory
    const names = await this.#bucket.retried(async () => this.#bucket.list(prefix))
    // A directory that was browsed or copied may also contain unrelated files.
    const files = names.filter((name) => /^\d+\.json$/.test(name))
    const found = await mapBounded(concurrencyMax, files, async (name) =>
      this.#orCorruption(async () => this.#bucket.get(prefix + name, decodeGroupOffsets)),
    )
    return {
      groupOffsets: found.flatMap((one) => (typeof one === 'string' ? [] : (one?.value ?? []))),
      damaged: found.flatMap((one) => (typeof one === 'string' ? [{ reason: one }] : [])),
    }
  }

  /** Whether a transaction is open at the end of a partition's backup. */
  async endsInTransaction(backup: TopicBackup, partition: number): Promise<boolean> {
    const last = backup.manifests.get(partition)?.objects.at(-1)
    const producers = await this.#producersAfter(this.#partition(backup, partition), last)
    return producers.transactions.open().length > 0
  }

  /**
   * Returns undefined if an older release wrote the backup or the inventory is unreadable. Records can be restored
   * without it.
   */
  async inventory(clusterId: string): Promise<Inventory | undefined> {
    return this.checkedInventory(clusterId).catch((cause: unknown) => {
      if (cause instanceof ObjectStoreFault) return undefined
      throw cause
    })
  }

  /** Like `inventory`, but rejects if the inventory is unreadable. */
  async checkedInventory(clusterId: string): Promise<Inventory | undefined> {
    const reading =
      this.#inventories.get(clusterId) ??
      this.#bucket.retried(
        async () => (await this.#bucket.get(inventoryKey(clusterId), decodeInventory))?.value,
      )
    this.#inventories.set(clusterId, reading)
    return reading
  }

  /** Returns the configuration that a topic without overrides had in the source cluster, if it is known. */
  async topicDefaults({ point, clusterId }: TopicBackup): Promise<Inventory['topicDefaults']> {
    return (point ?? (await this.inventory(clusterId)))?.topicDefaults ?? {}
  }

  async shareGroups(clusterId: string): Promise<readonly string[]> {
    const prefix = shareGroupsPrefix(clusterId)
    const names = await this.#bucket.retried(async () => this.#bucket.list(prefix))
    const files = names.filter((name) => /^\d+\.json$/.test(name))
    const found = await mapBounded(concurrencyMax, files, async (name) =>
      this.#bucket.retried(async () => this.#bucket.get(prefix + name, decodeShareGroups)),
    )
    return [...new Set(found.flatMap((one) => one?.value ?? []))].toSorted()
  }

  /**
   * Returns the topic IDs that `_schemas` has had in a cluster. There is only one unless the topic or the cluster was
   * recreated.
   */
  async registryIds(clusterId: string): Promise<readonly string[]> {
    const names = await this.#bucket.retried(async () =>
      this.#bucket.list(schemasPrefix(clusterId)),
    )
    return names.map((name) => name.replace(/\.jsonl$/, '')).filter(isUuid)
  }

  async registry({ clusterId, topicId }: TopicLocation): Promise<RegistrySnapshot> {
    const key = `${schemasPrefix(clusterId)}${topicId}.jsonl`
    return this.#bucket.retried(async () => this.#bucket.read(key, decodeRegistrySnapshot))
  }

  async *#readBlocks(
    stored: StoredPartition,
    objects: readonly StoredObject[],
  ): AsyncGenerator<BlockResult> {
    for (const object of objects) {
      const index = await this.#orCorruption(async () => stored.index(object))
      if (typeof index === 'string') {
        yield { type: 'lost', next: object.next, reason: index }
        continue
      }
      for (const block of index.blocks.filter(({ base }) => base < object.next)) {
        const bytes = await this.#orCorruption(async () => stored.block(object, block))
        const next = minOffset(block.next, object.next)
        if (typeof bytes === 'string') {
          yield { type: 'lost', next, reason: bytes }
          continue
        }
        const referenced = bytes.subarray(0, indexOfBatch(bytes, next))
        yield {
          type: 'sound',
          next,
          bytes: referenced,
          aborted: index.aborted,
          timestampMs: block.maxTimestampMs,
        }
      }
    }
  }

  /**
   * Returns the aborted ranges of the objects in which these transactions begin. Later objects may omit them, because a
   * replica that started at the local start offset knows nothing about earlier records.
   */
  async #abortsOf(
    stored: StoredPartition,
    manifest: Manifest,
    open: BeforeGap['open'],
  ): Promise<BeforeGap['aborted']> {
    const objects = open.flatMap(
      ({ first }) => manifest.objects[objectIndexAt(manifest, first)] ?? [],
    )
    const indexes = await mapBounded(concurrencyMax, [...new Set(objects)], async (object) =>
      this.#orCorruption(async () => stored.index(object)),
    )
    return indexes.flatMap((index) => (typeof index === 'string' ? [] : index.aborted))
  }

  async #producersAfter(
    stored: StoredPartition,
    object: StoredObject | undefined,
  ): Promise<ProducerState> {
    const found = object && (await this.#orCorruption(async () => stored.producers(object, 0)))
    return found instanceof ProducerState ? found : new ProducerState(offset(0), true)
  }

  /**
   * Returns undefined if the topic has no remote data or its data is being deleted. Rejects if all its manifests are
   * corrupt or missing.
   */
  async #topic(location: TopicLocation): Promise<TopicBackup | undefined> {
    const prefix = topicPrefix(location)
    const names = await this.#bucket.retried(async () => this.#bucket.list(prefix))
    const partitions = names
      .filter((name) => /^\d{1,9}\/$/.test(name))
      .map((name) => parseInt(name))
    const damaged: BackupLoss[] = []
    let missingCount = 0
    const loaded = await mapBounded(concurrencyMax, partitions, async (partition) => {
      const stored = this.#partition(location, partition)
      const found = await this.#orCorruption(async () => this.#manifestOf(stored))
      if (found === undefined) return []
      if (typeof found === 'string') damaged.push({ partition, reason: found })
      else if ('manifest' in found) return [[partition, found.manifest] as const]
      else {
        missingCount += 1
        damaged.push({ partition, reason: found.missingReason })
      }
      return []
    })
    const manifests = new Map(loaded.flat())
    // When a cluster purges a deleted topic, it deletes the manifests first.
    if (
      manifests.size === 0 &&
      missingCount === damaged.length &&
      names.includes(deletionMarkerName)
    )
      return undefined
    if (manifests.size === 0 && damaged[0] !== undefined)
      throw new ObjectStoreFault(damaged[0].reason, 'damaged')
    const all = [...manifests.values()].map(({ topic }) => topic)
    const [spec] = all.toSorted((one, other) => other.asOf - one.asOf)
    if (spec?.configs['remote.storage.enable'] !== 'true') return undefined
    const deletion = names.includes(deletionMarkerName)
      ? await this.#orCorruption(async () =>
          this.#bucket.get(prefix + deletionMarkerName, decodeDeletion),
        )
      : undefined
    // A corrupt deletion marker still proves that the topic was deleted, at some time after its last upload.
    const copiedAtMs = [...manifests.values()].reduce((ms, one) => Math.max(ms, one.copiedAtMs), 0)
    const deletedAtMs = typeof deletion === 'string' ? copiedAtMs : deletion?.value
    return {
      ...location,
      spec,
      manifests,
      damaged,
      ...(deletedAtMs !== undefined && { deletedAtMs }),
      ...(typeof deletion === 'string' && { deletionProblem: deletion }),
    }
  }

  /** A leader writes its manifest before any object, so objects without a manifest mean that the store lost it. */
  async #manifestOf(
    stored: StoredPartition,
  ): Promise<StoredManifest | { readonly missingReason: string } | undefined> {
    const found = await stored.load()
    if (found !== undefined) return found
    const names = await this.#bucket.list(stored.prefix)
    if (names.every((name) => writerEpoch(name) === undefined)) return undefined
    const missingReason = `${this.#bucket.url} has objects in ${stored.prefix}, and no ${manifestName}`
    // The first leader may have written both since the first read.
    return (await stored.load()) ?? { missingReason }
  }

  async #idsBelow(prefix: string): Promise<readonly string[]> {
    const names = await this.#bucket.retried(async () => this.#bucket.list(prefix))
    return names.map((name) => name.slice(0, -1)).filter(isUuid)
  }

  #partition(of: TopicLocation & Pick<TopicBackup, 'point'>, partition: number): StoredPartition {
    return (
      of.point?.series.partition({ topicId: of.topicId, partition }) ??
      new StoredPartition(this.#bucket, partitionPrefix(of, partition))
    )
  }

  /** Returns the result of `work`, or an error message that names the corrupt object if it hits one. */
  async #orCorruption<T extends object | undefined>(work: () => Promise<T>): Promise<T | string> {
    try {
      return await this.#bucket.retried(work)
    } catch (cause) {
      if (cause instanceof ObjectStoreFault && cause.code === 'damaged') return cause.message
      throw cause
    }
  }
}
