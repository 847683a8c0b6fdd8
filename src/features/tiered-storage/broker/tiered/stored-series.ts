/**
 * Reads and writes the documents of one series of restore points (`features/tiered-storage/core/backup/series.ts`). Brokers and restores both
 * use it. Every method retries transient faults, and rejects with `ObjectStoreFault`.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { type Kind } from '../../../../protocol/core/api/shape.ts'
import { decodeDocument, encodeDocument } from '../../core/backup/json-codec.ts'
import {
  checkedDocument,
  decodeHead,
  type DocumentKind,
  documentName,
  encodeHead,
  headName,
  type PointEntry,
  pointsDirectory,
  type SeriesLocation,
  seriesPrefix,
  sequenceOf,
} from '../../core/backup/series.ts'
import { type Manifest } from '../../core/tiered/manifest.ts'
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { type Bucket } from './bucket.ts'
import { StoredPartition } from './stored-partition.ts'

export interface SeriesHead {
  /** Oldest first. */
  readonly points: readonly PointEntry[]
  /** Undefined before the first restore point. */
  readonly version: string | undefined
}

export class StoredSeries {
  readonly location: SeriesLocation
  readonly prefix: string
  readonly #bucket: Bucket

  constructor(bucket: Bucket, location: SeriesLocation) {
    this.#bucket = bucket
    this.location = location
    this.prefix = seriesPrefix(location)
  }

  async head(retryBudgetMs?: number): Promise<SeriesHead> {
    const bucket = this.#bucket
    const found = await bucket.retried(
      async () => bucket.get(this.prefix + headName, decodeHead),
      retryBudgetMs,
    )
    return { points: found?.value ?? [], version: found?.version }
  }

  /** Returns false if the head no longer has `version`. A write without a response may have taken effect. */
  async swapHead(points: readonly PointEntry[], version: string | undefined): Promise<boolean> {
    const bucket = this.#bucket
    const write = async (): Promise<string | undefined> =>
      bucket.swap(this.prefix + headName, encodeHead(points), version)
    if ((await this.retried(write)) !== undefined) return true
    return (await this.head()).points.some(({ name }) => name === points.at(-1)?.name)
  }

  async read<T>(kind: Kind<T>, name: string): Promise<T> {
    const key = this.#checkedKey(this.prefix + pointsDirectory, name)
    const decode = (bytes: Uint8Array): T => decodeDocument(kind, checkedDocument(name, bytes))
    return this.retried(async () => this.#bucket.read(key, decode))
  }

  /** Returns the document's name. */
  async write(
    kind: DocumentKind,
    document: object,
    of: Parameters<typeof documentName>[2],
  ): Promise<string> {
    const bytes = encodeDocument(document)
    const name = documentName(kind, bytes, of)
    const key = this.prefix + pointsDirectory + name
    await this.retried(async () => this.#bucket.put(key, [bytes]))
    return name
  }

  partition(of: { readonly topicId: string; readonly partition: number }): StoredPartition {
    return new StoredPartition(this.#bucket, `${this.prefix}${of.topicId}/${of.partition}/`)
  }

  async manifest(stored: StoredPartition, name: string): Promise<Manifest> {
    const key = this.#checkedKey(stored.prefix, name)
    const found = await this.retried(async () => stored.load(name))
    if (found !== undefined) return found.manifest
    const message = `${stored.bucket.url} is missing ${key}, which its restore point lists`
    throw new ObjectStoreFault(message, 'damaged')
  }

  /** Lists a directory of the series, such as `points/`. */
  async list(directory: string): Promise<readonly string[]> {
    return this.retried(async () => this.#bucket.list(this.prefix + directory))
  }

  async retried<T>(work: () => Promise<T>): Promise<T> {
    return this.#bucket.retried(work)
  }

  /** A name comes from another document, and must not escape its directory. */
  #checkedKey(prefix: string, name: string): string {
    return this.#bucket.decodeOrFault(prefix, () => {
      if (sequenceOf(name) !== undefined) return prefix + name
      throw new MalformedBytesError('a restore point refers to an object outside its directory')
    })
  }
}
