/** Reads and writes the objects of one table. Every method rejects with `ObjectStoreFault`. */
import { assert } from '../../../base/assert.ts'
import { textOf, utf8 } from '../../../base/bytes.ts'
import {
  type FileKind,
  filePath,
  metadataPathOf,
  pointerPath,
  pointerTextOf,
  tableDirectories,
  tableLocation,
  verifyFile,
  versionOfPath,
} from '../core/table/layout.ts'
import { formatMetadata, parseMetadata } from '../core/table/metadata-json.ts'
import { type TableMetadata } from '../core/table/table-metadata.ts'
import { type Entropy } from '../../../ports/entropy.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { type Bucket } from '../../tiered-storage/index.ts'

/** What a write of the pointer must follow. */
export interface TableHead {
  readonly version: number
  /** The store's version of the pointer. Undefined if there is no pointer. */
  readonly pointerTag: string | undefined
}

export interface StoredTable extends TableHead {
  readonly metadata: TableMetadata
  /** The path and the text of the metadata file. */
  readonly path: string
  readonly text: string
}

interface TableStoreOptions {
  readonly bucket: Bucket
  readonly prefix: string
  readonly entropy: Entropy
  /** Resolves once the store is known to enforce conditional writes. */
  readonly ensureChecked: () => Promise<void>
}

export class TableStore {
  readonly location: string
  readonly #options: TableStoreOptions

  constructor(options: TableStoreOptions) {
    this.#options = options
    this.location = tableLocation(options.bucket.url, options.prefix)
  }

  /** Returns undefined if there is no pointer, and `known` itself if the pointer still names it. */
  async current(known?: StoredTable): Promise<StoredTable | undefined> {
    const { bucket, prefix } = this.#options
    const pointer = await bucket.retried(async () =>
      bucket.get(prefix + pointerPath, (bytes) => metadataPathOf(textOf(bytes))),
    )
    if (pointer === undefined) return undefined
    const { value: path, version: pointerTag } = pointer
    if (path === known?.path && pointerTag === known.pointerTag) return known
    return this.read(path, (bytes) => {
      const text = textOf(bytes)
      const metadata = parseMetadata(text)
      return { version: metadata.version, pointerTag, metadata, path, text }
    })
  }

  /** Like `current`, for a caller that replaces the table. Of one that is unreadable, returns only the head. */
  async currentOrHead(): Promise<StoredTable | TableHead> {
    const { bucket, prefix } = this.#options
    const current = await this.current().catch((cause: unknown) => {
      if (cause instanceof ObjectStoreFault && cause.code === 'damaged') return undefined
      throw cause
    })
    if (current !== undefined) return current
    const pointer = await bucket.get(prefix + pointerPath, () => undefined)
    const paths = await this.list()
    const version = paths.reduce((max, path) => Math.max(max, versionOfPath(path) ?? 0), 0)
    return { version, pointerTag: pointer?.version }
  }

  /**
   * The atomic commit. Returns undefined if the pointer has moved since `head`. After a rejection, the commit may have
   * happened or may still happen.
   */
  async commit(head: TableHead, metadata: TableMetadata): Promise<StoredTable | undefined> {
    const { bucket, prefix, ensureChecked } = this.#options
    const { version } = metadata
    assert(version === head.version + 1, 'a commit skips or repeats a version')
    await ensureChecked()
    const text = formatMetadata(metadata)
    const path = await this.write('metadata', version, utf8(text))
    const pointerTag = await bucket.swap(
      prefix + pointerPath,
      utf8(pointerTextOf(path)),
      head.pointerTag,
    )
    return pointerTag === undefined ? undefined : { version, pointerTag, metadata, path, text }
  }

  /** Writes a file for the commit of `version`, and returns its path. */
  async write(
    kind: FileKind,
    version: number,
    bytes: Uint8Array,
    appendedAtMs?: number,
  ): Promise<string> {
    const { bucket, prefix, entropy } = this.#options
    const path = filePath(kind, { version, random: entropy.random(), bytes, appendedAtMs })
    await bucket.retried(async () => bucket.put(prefix + path, [bytes]))
    return path
  }

  async read<T>(path: string, decode: (bytes: Uint8Array) => T): Promise<T> {
    const { bucket, prefix } = this.#options
    return bucket.retried(async () =>
      bucket.read(prefix + path, (bytes) => {
        verifyFile(path, bytes)
        return decode(bytes)
      }),
    )
  }

  async list(): Promise<readonly string[]> {
    const { bucket, prefix } = this.#options
    const lists: (readonly string[])[] = []
    for (const directory of tableDirectories) {
      const names = await bucket.retried(async () => bucket.list(prefix + directory))
      lists.push(names.map((name) => directory + name))
    }
    return lists.flat()
  }

  async remove(path: string): Promise<void> {
    const { bucket, prefix } = this.#options
    await bucket.retried(async () => bucket.remove(prefix + path))
  }
}

/** Describes a table that has a store mark but no pointer. */
export function missingTable({ location }: TableStore): string {
  return `The table is missing from ${location}: the warehouse may be unmounted, emptied or a different one`
}

/** A random UUID in the form that Iceberg's readers parse. */
export function newTableUuid(entropy: Entropy): string {
  return 'xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx'.replaceAll('x', () =>
    Math.floor(entropy.random() * 16).toString(16),
  )
}
