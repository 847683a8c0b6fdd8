/**
 * A view of the committed part of the metadata log: its batches, and the snapshot image that replaces the deleted
 * prefix. The driver advances it; the metadata loader and tools read it.
 */
import { offset, type Offset } from '../../base/id.ts'
import { type MetadataImage } from '../metadata/core/image/image.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type PartitionLog } from '../../log/storage/partition-log.ts'

/** The read-only part of `CommittedLog`. */
export type CommittedReader = Pick<CommittedLog, 'next' | 'read' | 'takeSnapshot'>

const bytesMax = 1024 * 1024

export class CommittedLog {
  readonly #log: PartitionLog
  readonly #changed = new Notifier()
  #highWatermark = offset(0)
  #snapshot: MetadataImage | undefined

  constructor(log: PartitionLog) {
    this.#log = log
  }

  /** Everything below this is committed. After a restart the log may end earlier, until it has been fetched again. */
  highWatermark(): Offset {
    return this.#highWatermark
  }

  /** Wakes readers after the log has changed or the high watermark has advanced. */
  advance(highWatermark: Offset | undefined): void {
    if (highWatermark !== undefined && highWatermark > this.#highWatermark) {
      this.#highWatermark = highWatermark
    }
    this.#changed.notify()
  }

  /** Makes readers continue from a snapshot's image. */
  resumeFrom(snapshot: MetadataImage | undefined): void {
    if (snapshot === undefined) return
    this.#snapshot = snapshot
    this.advance(snapshot.offset)
  }

  /** Returns the pending snapshot image if it is beyond `after`, and clears it in any case. */
  takeSnapshot(after: Offset): MetadataImage | undefined {
    const snapshot = this.#snapshot
    this.#snapshot = undefined
    return snapshot !== undefined && snapshot.offset > after ? snapshot : undefined
  }

  /**
   * Waits for committed batches from `after` on, including control batches. Returns none if `signal` aborts, or if the
   * reader must call `takeSnapshot` first.
   */
  async next(after: Offset, signal: AbortSignal): Promise<readonly Uint8Array[]> {
    const hasSnapshot = (): boolean => (this.#snapshot?.offset ?? 0) > after
    const hasBatches = (): boolean => after >= this.#log.startOffset() && this.#end() > after
    await this.#changed.until(() => hasSnapshot() || hasBatches(), { signal })
    return hasSnapshot() || signal.aborted ? [] : this.read(after)
  }

  /** Reads committed batches without waiting, starting at `from` or at the log start offset if that is higher. */
  async read(from: Offset): Promise<readonly Uint8Array[]> {
    const first = offset(Math.max(from, this.#log.startOffset()))
    if (first >= this.#end()) return []
    const query = { from: first, upTo: this.#highWatermark, bytesMax }
    return (await this.#log.read(query)).slices
  }

  #end(): number {
    return Math.min(this.#highWatermark, this.#log.endOffset())
  }
}
