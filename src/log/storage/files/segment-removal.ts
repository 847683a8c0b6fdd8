/**
 * Deletes obsolete segment files, which no row references any more, after their log's delete delay and at a throttled
 * rate. On a disk mounted with `discard`, freeing space stalls fsyncs for about 1 ms per MB, and some disks stall again
 * every two seconds. Freeing gigabytes at once would block every producer for seconds, whereas 20 MB/s is not
 * noticeable.
 *
 * The table keeps a row for each obsolete file, so deletion resumes after a shutdown or a crash.
 */
import { Throttle } from '../../../runtime/throttle.ts'
import { idKey, rangeOfContents } from '../table/keys.ts'
import { remove } from '../table/log-table.ts'
import { type ObsoleteFile, type TableDeps } from '../table/segment-table.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { forEachRow } from '../table/scan-rows.ts'

const stepBytes = 8 * 1024 * 1024
const bytesPerSecondMin = 20_000_000
/**
 * The rate grows with the backlog, so that about two thirds of it are freed within this time. A backlog of 24 GB starts
 * at 200 MB/s.
 */
const spreadSeconds = 120

interface DueFile {
  readonly fileId: number
  bytes: number
}

export class SegmentRemoval {
  readonly #deps: TableDeps
  readonly #throttle: Throttle
  /** Files whose delete delay has not yet passed. */
  #delayed: { readonly fileId: number; readonly dueAtMs: number }[] = []
  readonly #due: DueFile[] = []
  #dueBytes = 0
  /** The files that were taken from the table and still exist. */
  readonly #remaining = new Set<number>()
  readonly #expedited = new Notifier()

  constructor(deps: TableDeps) {
    this.#deps = deps
    this.#throttle = new Throttle(deps.clock, () =>
      // While disk space is low and producers are rejected, files are deleted at full speed.
      deps.disk.level() === 'roomy'
        ? Math.max(bytesPerSecondMin, this.#dueBytes / spreadSeconds)
        : Infinity,
    )
  }

  /** Deletes the files that the table marks obsolete, until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { table, guard, clock } = this.#deps
    while (!signal.aborted && guard.isWritable()) {
      const fileIds = this.#takeDue(table.takeObsolete())
      const [first] = this.#due
      if (fileIds.length > 0) await this.#measure(fileIds)
      else if (first !== undefined) await this.#throttle.take(await this.#freeStep(first), signal)
      else {
        const nextAtMs = this.#delayed.reduce(
          (least, file) => Math.min(least, file.dueAtMs),
          Infinity,
        )
        const timeout = { clock, ms: nextAtMs - clock.nowMs() }
        await Notifier.any([table.written, this.#expedited], {
          signal,
          ...(nextAtMs < Infinity && { timeout }),
        })
      }
    }
  }

  /** The size of the files whose delete delay has passed. */
  get dueBytes(): number {
    return this.#dueBytes
  }

  /** Ends the delete delay of the files that are obsolete now. Returns a function that says whether they are gone. */
  expedite(): () => boolean {
    const all = [...this.#delayed, ...this.#deps.table.takeObsolete()]
    this.#delayed = all.map(({ fileId }) => ({ fileId, dueAtMs: -Infinity }))
    for (const { fileId } of all) this.#remaining.add(fileId)
    this.#expedited.notify()
    const awaited = [...this.#remaining]
    return () => !awaited.some((fileId) => this.#remaining.has(fileId))
  }

  /** Deletes files immediately, then queues the removal of their rows. */
  async remove(fileIds: readonly number[]): Promise<void> {
    const { files, table } = this.#deps
    await files.remove(fileIds)
    const rows = fileIds.map((id) => remove({ key: idKey('obsolete', id) }))
    for (const fileId of fileIds) {
      this.#remaining.delete(fileId)
      await forEachRow(table.store, rangeOfContents(fileId), (row) => rows.push(remove(row)))
    }
    table.enqueue({ rows })
  }

  /** Frees up to 8 MiB, by truncating one large file or deleting several small ones. Returns the bytes freed. */
  async #freeStep(first: DueFile): Promise<number> {
    let bytes = 0
    if (first.bytes > stepBytes) {
      bytes = ((first.bytes - 1) % stepBytes) + 1
      first.bytes -= bytes
      await this.#deps.files.shorten(first.fileId, first.bytes)
    } else {
      const fileIds: number[] = []
      for (let file; (file = this.#due[0]) !== undefined && bytes + file.bytes <= stepBytes;) {
        this.#due.shift()
        fileIds.push(file.fileId)
        bytes += file.bytes
      }
      await this.remove(fileIds)
    }
    this.#dueBytes -= bytes
    return bytes
  }

  /** Adds newly obsolete files to the delayed list, and returns those whose delay has passed. */
  #takeDue(obsolete: readonly ObsoleteFile[]): readonly number[] {
    const nowMs = this.#deps.clock.nowMs()
    const all = this.#delayed
    for (const { fileId } of obsolete) this.#remaining.add(fileId)
    for (const { fileId, delayMs } of obsolete) all.push({ fileId, dueAtMs: nowMs + delayMs })
    this.#delayed = all.filter(({ dueAtMs }) => dueAtMs > nowMs)
    return all.filter(({ dueAtMs }) => dueAtMs <= nowMs).map(({ fileId }) => fileId)
  }

  async #measure(fileIds: readonly number[]): Promise<void> {
    for (const fileId of fileIds) {
      const bytes = await this.#deps.files.sizeOf(fileId)
      this.#due.push({ fileId, bytes })
      this.#dueBytes += bytes
    }
  }
}
