/**
 * Reads and writes what a bucket has of one partition: its manifest with the pages, and the indexes and blocks of its objects. It keeps
 * nothing but pages, which never change. Brokers and backups use it; every method rejects with `ObjectStoreFault`.
 */
import { type Offset } from '../../base/id.ts'
import { decodeProducers } from '../../core/replica/producer-snapshot.ts'
import { type ProducerState } from '../../core/replica/producer-state.ts'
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
import { ObjectStoreFault } from '../ports/object-store.ts'
import { mapBounded } from '../runtime/gate.ts'
import { type Bucket } from './bucket.ts'

/** A manifest as the bucket has it. */
export interface StoredManifest {
  readonly manifest: Manifest
  readonly version: string
}

/** A manifest with twice so many objects of its own gives the older half to a page, so a write is 40 kB at most, and 80 bytes a page. */
const pageObjectCount = 128
const pagesTogetherMax = 8

export class StoredPartition {
  readonly bucket: Bucket
  readonly prefix: string
  #pages = new Map<string, readonly StoredObject[]>()

  constructor(bucket: Bucket, prefix: string) {
    this.bucket = bucket
    this.prefix = prefix
  }

  /** The manifest, or one that was set aside under `name`; undefined when there is none. */
  async load(name = manifestName): Promise<StoredManifest | undefined> {
    const { bucket, prefix } = this
    const found = await bucket.get(prefix + name, decodeManifest)
    if (found === undefined) return undefined
    const pages = await mapBounded(pagesTogetherMax, found.value.pages, async (page) => {
      const known = this.#pages.get(page.name)
      return [page.name, known ?? (await bucket.read(prefix + page.name, decodePage))] as const
    })
    this.#pages = new Map(pages)
    const paged = pages.flatMap(([, objects]) => objects)
    const manifest = bucket.sound(prefix + name, () => withPages(found.value, paged))
    return { manifest, version: found.version }
  }

  /** Writes the next revision, if the bucket still has `version`. `pageName` names a page that begins at an offset. */
  async write(
    wanted: Manifest,
    version: string | undefined,
    pageName: (base: Offset) => string,
  ): Promise<StoredManifest> {
    const { bucket, prefix } = this
    let manifest = { ...wanted, revision: wanted.revision + 1 }
    const own = unpaged(manifest)
    const [first, last] = [own[0], own[pageObjectCount - 1]]
    if (own.length >= 2 * pageObjectCount && first !== undefined && last !== undefined) {
      const name = pageName(first.base)
      await bucket.put(prefix + name, [encodePage(own.slice(0, pageObjectCount))])
      manifest = { ...manifest, pages: [...manifest.pages, { name, next: last.next }] }
    }
    const next = await bucket.swap(prefix + manifestName, encodeManifest(manifest), version)
    if (next !== undefined) return { manifest, version: next }
    throw new ObjectStoreFault(
      `another writer has changed ${prefix}${manifestName} in ${bucket.url}`,
    )
  }

  async index({ name, base, bytes, indexBytes }: StoredObject): Promise<ObjectIndex> {
    const range = { position: bytes, length: indexBytes }
    return this.bucket.read(this.prefix + name, (read) => decodeIndex(read, base), range)
  }

  async block({ name }: StoredObject, block: Block): Promise<Uint8Array> {
    const range = { position: block.position, length: block.bytes }
    return this.bucket.read(this.prefix + name, (read) => checkedBlock(read, block), range)
  }

  /** The producers at the end of an object; undefined when the manifest has only the first part of it. */
  async producers(object: StoredObject, nowMs: number): Promise<ProducerState | undefined> {
    const { blocks, producers } = await this.index(object)
    if (blocks.at(-1)?.next !== object.next) return undefined
    return decodeProducers(producers, { endOffset: object.next, nowMs })
  }
}
