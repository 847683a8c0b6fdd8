/**
 * Reads and writes one partition's data in a bucket: its manifest and pages, and the indexes and blocks of its objects.
 * It caches only pages, which are immutable. Brokers and backups both use it, and every method rejects with
 * `ObjectStoreFault`.
 */
import { type Offset } from '../../../../base/id.ts'
import { decodeProducers } from '../../../../log/partitions/core/producers/producer-snapshot.ts'
import { type ProducerState } from '../../../../log/partitions/core/producers/producer-state.ts'
import {
  decodeManifest,
  decodePage,
  encodeManifest,
  encodePage,
  withPages,
} from '../../core/tiered/documents.ts'
import { manifestName } from '../../core/tiered/keys.ts'
import { type Manifest, type StoredObject, unpaged } from '../../core/tiered/manifest.ts'
import {
  type Block,
  checkedBlock,
  decodeIndex,
  type ObjectIndex,
} from '../../core/tiered/object-index.ts'
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { type Bucket } from './bucket.ts'

/** A manifest with its version in the bucket. */
export interface StoredManifest {
  readonly manifest: Manifest
  readonly version: string
}

/**
 * When a manifest lists twice this many objects inline, the older half moves to a page. So a write is at most 40 kB,
 * plus 80 bytes per page.
 */
const pageObjectCount = 128
const pageConcurrencyMax = 8

export class StoredPartition {
  readonly bucket: Bucket
  readonly prefix: string
  #pages = new Map<string, readonly StoredObject[]>()

  constructor(bucket: Bucket, prefix: string) {
    this.bucket = bucket
    this.prefix = prefix
  }

  /** Loads the manifest, or the preserved manifest called `name`. Returns undefined if it does not exist. */
  async load(name = manifestName): Promise<StoredManifest | undefined> {
    const { bucket, prefix } = this
    const found = await bucket.get(prefix + name, decodeManifest)
    if (found === undefined) return undefined
    const pages = await mapBounded(pageConcurrencyMax, found.value.pages, async (page) => {
      const known = this.#pages.get(page.name)
      return [page.name, known ?? (await bucket.read(prefix + page.name, decodePage))] as const
    })
    this.#pages = new Map(pages)
    const paged = pages.flatMap(([, objects]) => objects)
    const manifest = bucket.decodeOrFault(prefix + name, () => withPages(found.value, paged))
    return { manifest, version: found.version }
  }

  /**
   * Writes the next revision if the bucket still has `version`. `pageName` returns the name for a page that begins at
   * an offset.
   */
  async write(
    planned: Manifest,
    version: string | undefined,
    pageName: (base: Offset) => string,
  ): Promise<StoredManifest> {
    const { bucket, prefix } = this
    const manifest = await this.#paged({ ...planned, revision: planned.revision + 1 }, pageName)
    const next = await bucket.swap(prefix + manifestName, encodeManifest(manifest), version)
    if (next !== undefined) return { manifest, version: next }
    throw new ObjectStoreFault(
      `another writer has changed ${prefix}${manifestName} in ${bucket.url}`,
    )
  }

  /** Writes a manifest that never changes, as restore points do. Returns it with its pages. */
  async put(name: string, planned: Manifest, pageName: () => string): Promise<Manifest> {
    const manifest = await this.#paged(planned, pageName)
    await this.bucket.put(this.prefix + name, [encodeManifest(manifest)])
    return manifest
  }

  async #paged(manifest: Manifest, pageName: (base: Offset) => string): Promise<Manifest> {
    const inline = unpaged(manifest)
    const [first, last] = [inline[0], inline[pageObjectCount - 1]]
    if (inline.length < 2 * pageObjectCount || first === undefined || last === undefined)
      return manifest
    const name = pageName(first.base)
    await this.bucket.put(this.prefix + name, [encodePage(inline.slice(0, pageObjectCount))])
    return { ...manifest, pages: [...manifest.pages, { name, next: last.next }] }
  }

  async index({ name, base, bytes, indexBytes }: StoredObject): Promise<ObjectIndex> {
    const range = { position: bytes, length: indexBytes }
    return this.bucket.read(this.prefix + name, (read) => decodeIndex(read, base), range)
  }

  async block({ name }: StoredObject, block: Block): Promise<Uint8Array> {
    const range = { position: block.position, length: block.bytes }
    return this.bucket.read(this.prefix + name, (read) => checkedBlock(read, block), range)
  }

  /**
   * Returns the producer state at the end of an object, or undefined if the manifest references only a prefix of the
   * object.
   */
  async producers(object: StoredObject, nowMs: number): Promise<ProducerState | undefined> {
    const { blocks, producers } = await this.index(object)
    if (blocks.at(-1)?.next !== object.next) return undefined
    return decodeProducers(producers, { endOffset: object.next, nowMs })
  }
}
