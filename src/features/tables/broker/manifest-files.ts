/** Reads a table's manifests, caches what maintenance needs of them, and writes the manifests of a new snapshot. */
import { freeBuffer } from '../../../base/buffer-refcount.ts'
import { assert } from '../../../base/assert.ts'
import { type Partitioning } from '../core/rows/partitioning.ts'
import { type EncodedFile } from '../core/rows/requests.ts'
import { type TableSchema } from '../core/schema.ts'
import {
  isManifestFull,
  type LiveFile,
  liveFileOf,
  planManifestMerge,
} from '../core/table/maintenance.ts'
import {
  decodeManifestList,
  encodeManifestList,
  liveFileCount,
  type ManifestSummary,
  summarizeManifest,
} from '../core/table/manifest-list.ts'
import {
  type DataFile,
  decodeManifest,
  encodeManifest,
  type ManifestEntry,
  sumFiles,
} from '../core/table/manifest.ts'
import {
  type Snapshot,
  type SnapshotChange,
  type TableMetadata,
} from '../core/table/table-metadata.ts'
import { type Entropy } from '../../../ports/entropy.ts'
import { type StoredTable, type TableStore } from './table-store.ts'

/** With `version`, the file keeps the age of those that it replaces. */
export type AddedFile = DataFile & { readonly version?: number }

export interface FileChange {
  readonly operation: Snapshot['operation']
  readonly schema: TableSchema
  readonly added: readonly AddedFile[]
  readonly removed: readonly LiveFile[]
}

/** The snapshot that is being written. */
interface Draft {
  readonly id: number
  readonly version: number
  readonly location: string
  readonly schema: TableSchema
  readonly manifests: ManifestSummary[]
  /** The entries of each partition spec that are not written yet. */
  readonly open: Map<Partitioning, { readonly entries: ManifestEntry[]; metricCount: number }>
}

/** Every method rejects with `ObjectStoreFault`. */
export class ManifestFiles {
  readonly #store: TableStore
  readonly #entropy: Entropy
  /** The most recently used manifest list. */
  #list: { readonly path: string; readonly manifests: readonly ManifestSummary[] } | undefined
  /** The live files of the current snapshot's manifests. */
  #liveFiles = new Map<string, readonly LiveFile[]>()
  /** Those of the call before, because a rebuild and the table that it replaces are read in turn. */
  #earlierFiles = this.#liveFiles

  constructor(store: TableStore, entropy: Entropy) {
    this.#store = store
    this.#entropy = entropy
  }

  /** The data files of the current snapshot. */
  async liveFiles(metadata: TableMetadata): Promise<readonly LiveFile[]> {
    const current = new Map<string, readonly LiveFile[]>()
    for (const manifest of await this.#manifestsOf(metadata.snapshots.at(-1))) {
      const files = await this.#liveFilesOf(manifest)
      this.#liveFiles.set(manifest.path, files)
      current.set(manifest.path, files)
    }
    this.#earlierFiles = this.#liveFiles
    this.#liveFiles = current
    return [...current.values()].flat()
  }

  /** The paths that the metadata or one of its snapshots references. */
  async referenced({ path, metadata }: StoredTable): Promise<ReadonlySet<string>> {
    const paths = new Set([path, ...metadata.history.map((earlier) => earlier.path)])
    const snapshots = [...metadata.snapshots, ...(metadata.rebuild?.snapshots ?? [])]
    for (const snapshot of snapshots) {
      paths.add(snapshot.manifestList)
      for (const manifest of await this.#manifestsOf(snapshot)) {
        if (paths.has(manifest.path)) continue
        paths.add(manifest.path)
        for (const file of await this.#liveFilesOf(manifest)) paths.add(file.path)
      }
    }
    return paths
  }

  /** Uploads a data file for the commit that follows `metadata`. */
  async writeData(
    metadata: TableMetadata,
    partitioning: Partitioning,
    file: EncodedFile,
    appendedAtMs: number | undefined,
  ): Promise<DataFile> {
    const { bytes, rowCount, partitionValue, columns } = file
    const path = await this.#store.write('data', metadata.version + 1, bytes, appendedAtMs)
    const sizeBytes = bytes.length
    // Also a small one: a commit can have thousands, and they have reached the old generation by now.
    freeBuffer(bytes.buffer, 0)
    return { path, partitioning, partitionValue, rowCount, sizeBytes, columns }
  }

  /** Uploads the manifests of a snapshot for the commit that follows `metadata`. */
  async writeSnapshot(metadata: TableMetadata, change: FileChange): Promise<SnapshotChange> {
    const { operation, schema, added, removed } = change
    const [id, version] = [1 + Math.floor(this.#entropy.random() * 2 ** 52), metadata.version + 1]
    const draft: Draft = {
      id,
      version,
      location: metadata.location,
      schema,
      manifests: [],
      open: new Map(),
    }
    const before = (await this.#manifestsOf(metadata.snapshots.at(-1))).filter(
      (one) => liveFileCount(one) > 0,
    )
    const merged = new Set(planManifestMerge(before))
    const removesRows = operation === 'overwrite' || operation === 'delete'
    const toRemove = new Set(removed.map(({ path }) => path))
    for (const manifest of before) {
      const isAffected =
        toRemove.size > 0 &&
        (await this.#liveFilesOf(manifest)).some(({ path }) => toRemove.has(path))
      // Earlier releases kept the bounds of deleted files, which can be values of the rows that are removed.
      const hasOldBounds = removesRows && manifest.fileCounts.deleted > 0
      if (isAffected || hasOldBounds || merged.has(manifest))
        await this.#rewrite(draft, manifest, toRemove)
      else draft.manifests.push(manifest)
    }
    assert(toRemove.size === 0, 'a snapshot removes a file that the table does not have')
    for (const file of added)
      await this.#add(draft, {
        status: 'added',
        snapshotId: id,
        version: file.version ?? version,
        file,
      })
    for (const partitioning of [...draft.open.keys()]) await this.#close(draft, partitioning)
    const path = await this.#store.write(
      'manifest-list',
      version,
      encodeManifestList(draft, draft.manifests),
    )
    this.#list = { path, manifests: draft.manifests }
    return { id, operation, manifestList: path, added: sumFiles(added), removed: sumFiles(removed) }
  }

  async #rewrite(draft: Draft, manifest: ManifestSummary, toRemove: Set<string>): Promise<void> {
    for (const entry of await this.#liveEntriesOf(manifest))
      await this.#add(
        draft,
        toRemove.delete(entry.file.path)
          ? {
              ...entry,
              status: 'deleted',
              snapshotId: draft.id,
              file: { ...entry.file, columns: [] },
            }
          : { ...entry, status: 'existing' },
      )
  }

  async #add(draft: Draft, entry: ManifestEntry): Promise<void> {
    const { partitioning, columns } = entry.file
    const open = draft.open.getOrInsertComputed(partitioning, () => ({
      entries: [],
      metricCount: 0,
    }))
    open.entries.push(entry)
    open.metricCount += columns.length
    if (isManifestFull(open.entries.length, open.metricCount))
      await this.#close(draft, partitioning)
  }

  async #close(draft: Draft, partitioning: Partitioning): Promise<void> {
    const { id: snapshotId, version, location, schema } = draft
    const entries = draft.open.get(partitioning)?.entries ?? []
    draft.open.delete(partitioning)
    const bytes = encodeManifest({ location, schema, partitioning }, entries)
    const path = await this.#store.write('manifest', version, bytes)
    const manifest = { path, sizeBytes: bytes.length, partitioning, snapshotId, version }
    draft.manifests.push(summarizeManifest(manifest, entries))
  }

  async #manifestsOf(snapshot: Snapshot | undefined): Promise<readonly ManifestSummary[]> {
    if (snapshot === undefined) return []
    const path = snapshot.manifestList
    if (this.#list?.path !== path)
      this.#list = { path, manifests: await this.#store.read(path, decodeManifestList) }
    return this.#list.manifests
  }

  async #liveFilesOf(manifest: ManifestSummary): Promise<readonly LiveFile[]> {
    return (
      this.#liveFiles.get(manifest.path) ??
      this.#earlierFiles.get(manifest.path) ??
      (await this.#liveEntriesOf(manifest)).map(liveFileOf)
    )
  }

  async #liveEntriesOf({ path, partitioning }: ManifestSummary): Promise<readonly ManifestEntry[]> {
    const entries = await this.#store.read(path, (bytes) => decodeManifest(bytes, partitioning))
    return entries.filter(({ status }) => status !== 'deleted')
  }
}
