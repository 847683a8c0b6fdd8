/**
 * Appends the runs of many logs to one shared segment file, so that a single write and fsync cover all of them. The
 * writer can resume the last file of the previous incarnation, and rolls to a file prepared in the background when the
 * current one is full. A file's row is written before the file is created, so a crash leaves no stray file.
 */
import { type CacheMode, writeAt } from '../../../ports/file-store.ts'
import { Coalescer } from '../../../runtime/coalescer.ts'
import { put } from '../table/log-table.ts'
import { sharedRow } from '../table/rows.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { aligned, padded } from './page-alignment.ts'
import { sharedOwner, type Reservation, type SegmentHandle } from './segment-files.ts'
import { type SharedAllocator } from './segment-writer.ts'
import { type SharedSpace } from './shared-space.ts'
import { utf8 } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/crc32c.ts'
import { type TopicId } from '../../../base/id.ts'

export interface SharedWriterDeps extends TableDeps {
  readonly shared: SharedSpace
}

interface Output {
  /** Held until the writer leaves the file. */
  readonly handle: SegmentHandle
  position: number
  /** The uncached write to which the last reservation belongs, if any. */
  uncachedWrite?: symbol | undefined
}

export class SharedWriter implements SharedAllocator {
  readonly #deps: SharedWriterDeps
  readonly #preparing: Coalescer
  #mayResume: boolean
  #current: Output | undefined
  #next: Output | undefined

  /** With `mayResume`, the writer continues the last shared file of the previous incarnation. */
  constructor(deps: SharedWriterDeps, mayResume: boolean) {
    this.#deps = deps
    this.#mayResume = mayResume
    this.#preparing = new Coalescer(async () => this.#prepare())
  }

  /**
   * Writes the slices, and syncs them if `isDurable`. The caller must then add their extents to the table. Until it
   * does, the file cannot be deleted.
   */
  async write(
    slices: readonly Uint8Array[],
    isDurable: boolean,
    cacheMode: CacheMode = 'cached',
  ): Promise<Reservation> {
    const bytes = slices.reduce((sum, { length }) => sum + length, 0)
    const uncachedWrite = cacheMode === 'uncached' ? Symbol() : undefined
    let reservation = this.reserve(bytes, uncachedWrite)
    for (; reservation === undefined; reservation = this.reserve(bytes, uncachedWrite))
      await this.#preparing.run()
    const { handle, position } = reservation
    await this.#deps.guard.run(async () => {
      await writeAt(handle.file, position, padded(slices, bytes, cacheMode), cacheMode)
      if (isDurable) await handle.file.sync()
    })
    return reservation
  }

  /** See `SharedAllocator.reserve`. */
  reserve(bytes: number, uncachedWrite?: symbol): Reservation | undefined {
    const { shared, settings } = this.#deps
    if (!this.#hasSpace()) this.#roll()
    const current = this.#current
    const isNearlyFull = current === undefined || current.position > settings.sharedFileBytes * 0.75
    if (this.#next === undefined && isNearlyFull)
      this.#deps.lifecycle.spawn('prepare-shared', async () => this.#preparing.run())
    if (current === undefined || !this.#hasSpace()) return undefined
    if (current.uncachedWrite !== uncachedWrite) current.position = aligned(current.position)
    current.uncachedWrite = uncachedWrite
    const { handle, position } = current
    current.position += bytes
    shared.recordReservation(handle.fileId, bytes)
    handle.referenceCount += 1
    return { handle, position }
  }

  /** Stops writing to the current file if it is mostly dead, so that its space can be reclaimed. */
  abandonWastedFile(): void {
    const fileId = this.#current?.handle.fileId
    if (fileId !== undefined && this.#deps.shared.shouldAbandon(fileId)) this.abandon(fileId)
  }

  /** Stops writing to a file, if this writer has it. */
  abandon(fileId: number): void {
    const { shared, files, table } = this.#deps
    const output = [this.#current, this.#next].find((each) => each?.handle.fileId === fileId)
    if (output === undefined) return
    if (output === this.#current) this.#current = undefined
    else this.#next = undefined
    shared.close(fileId)
    files.release(output.handle)
    // Only a table batch can mark the file obsolete, so queue an empty one in case no other follows.
    table.enqueue({ rows: [] })
  }

  #hasSpace(): boolean {
    const { sharedFileBytes } = this.#deps.settings
    return this.#current !== undefined && this.#current.position < sharedFileBytes
  }

  #roll(): void {
    if (this.#next === undefined) return
    const full = this.#current
    this.#current = this.#next
    this.#next = undefined
    if (full === undefined) return
    this.#deps.shared.close(full.handle.fileId)
    this.#deps.files.release(full.handle)
  }

  async #prepare(): Promise<void> {
    if (this.#next !== undefined) return
    this.#next = (await this.#reopenLast()) ?? (await this.#create())
  }

  /** Reopens the last file of the previous incarnation. Returns undefined if it cannot be resumed. */
  async #reopenLast(): Promise<Output | undefined> {
    const { shared, files } = this.#deps
    const fileId = this.#mayResume ? shared.resumableFile() : undefined
    this.#mayResume = false
    if (fileId === undefined) return undefined
    shared.open(fileId) // Before any await, so that the file is not deleted meanwhile.
    const last = await files.reopen(fileId, sharedOwner, false)
    if (last === undefined) shared.close(fileId)
    return last
  }

  /** Creates a file after making its row durable, so that no crash leaves a file unknown to the table. */
  async #create(): Promise<Output> {
    const { files, table, mark, guard, shared } = this.#deps
    const fileId = await guard.run(async () => mark.allocateId('file'))
    table.enqueue({ rows: [put(sharedRow(fileId, { live: 0, written: 0 }))] })
    await table.flush()
    const output = await guard.run(async () => files.create(fileId, sharedOwner, false))
    shared.open(fileId)
    return output
  }
}

/**
 * The set of writers for a directory's shared files: one for checkpoints, one for rewrites, and several for direct
 * writes. All logs of a topic use the same direct writer. Their records are deleted together, by retention or with the
 * topic, which then frees entire files.
 */
export class SharedWriters {
  readonly forCheckpoints: SharedWriter
  /** Compaction and evacuation use separate files, because fsyncs of the checkpoint file must stay short. */
  readonly forRewrites: SharedWriter
  readonly #usedTopicWriters = new Set<SharedWriter>()
  readonly #topicWriters: readonly SharedWriter[]

  constructor(deps: SharedWriterDeps) {
    const { topicWriterCount } = deps.settings
    this.forCheckpoints = new SharedWriter(deps, true)
    this.forRewrites = new SharedWriter(deps, false)
    this.#topicWriters = Array.from(
      { length: topicWriterCount },
      () => new SharedWriter(deps, false),
    )
  }

  /** Returns the writer for the direct writes of a topic's logs. */
  forTopic(topicId: TopicId): SharedWriter {
    const index = crc32c(utf8(topicId)) % this.#topicWriters.length
    const writer = this.#topicWriters[index] ?? this.forCheckpoints
    this.#usedTopicWriters.add(writer)
    return writer
  }

  /** Makes the writer of a file continue in another one. */
  abandon(fileId: number): void {
    for (const writer of [this.forCheckpoints, this.forRewrites, ...this.#usedTopicWriters])
      writer.abandon(fileId)
  }

  /** Makes every writer abandon a mostly dead file, so that the live bytes can be evacuated and the file deleted. */
  abandonWastedFiles(): void {
    this.forCheckpoints.abandonWastedFile()
    this.forRewrites.abandonWastedFile()
    for (const writer of this.#usedTopicWriters) writer.abandonWastedFile()
  }
}
