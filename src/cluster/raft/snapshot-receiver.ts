/**
 * Downloads a leader's snapshot. Each chunk is verified, applied to an image and appended to a file, which gets its
 * final name after the last chunk. The state machine requests chunks in order and resumes after an interruption. A
 * request from position 0 restarts the download.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import {
  type FetchSnapshotRequest,
  type FetchSnapshotResponse,
  type SnapshotId,
} from '../../protocol/core/api/quorum.ts'
import { type MetadataImage } from '../metadata/core/image/image.ts'
import { SnapshotReader } from '../metadata/core/snapshot/snapshot-codec.ts'
import { type FetchSnapshotResult } from './core/event.ts'
import { isSameSnapshot } from './core/snapshots.ts'
import { type Clock } from '../../ports/clock.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { Semaphore } from '../../runtime/semaphore.ts'
import { TimeSlicer } from '../../runtime/time-slicer.ts'
import { type SnapshotFiles, type SnapshotWriter } from './snapshot-files.ts'

interface Download {
  readonly id: SnapshotId
  readonly writer: SnapshotWriter
  readonly reader: SnapshotReader
}

export interface ReceiverDeps {
  readonly files: SnapshotFiles
  readonly clock: Clock
  readonly telemetry: Telemetry
}

export class SnapshotReceiver {
  readonly #deps: ReceiverDeps
  /** Serializes chunks, because the state machine may time out on one response and request a chunk again. */
  readonly #mutex = new Semaphore({ concurrencyMax: 1, queueCountMax: 100 })
  #download: Download | undefined
  #last: { readonly id: SnapshotId; readonly image: MetadataImage } | undefined

  constructor(deps: ReceiverDeps) {
    this.#deps = deps
  }

  /** Handles one FetchSnapshot response. */
  async receive(
    request: FetchSnapshotRequest,
    response: FetchSnapshotResponse,
  ): Promise<FetchSnapshotResult> {
    return this.#mutex.run(async () => this.#receive(request, response))
  }

  async #receive(
    { snapshot, position }: FetchSnapshotRequest,
    { error, leader, sizeBytes, bytes }: FetchSnapshotResponse,
  ): Promise<FetchSnapshotResult> {
    if (error !== undefined) return { error, leader, position }
    try {
      const download = await this.#downloadAt(snapshot, position)
      if (download === undefined) return { leader, position: 0 }
      const { writer, reader } = download
      await new TimeSlicer(this.#deps.clock).run(reader.add(bytes))
      await writer.append(bytes)
      if (writer.length() < sizeBytes) return { leader, position: writer.length() }
      const { image, voters } = reader.finish()
      await writer.finish()
      this.#download = undefined
      this.#last = { id: snapshot, image }
      return { leader, position: sizeBytes, loaded: { snapshot, voters } }
    } catch (cause) {
      const isExpected = cause instanceof MalformedBytesError || cause instanceof StorageFault
      if (!isExpected) throw cause
      this.#deps.telemetry.log('warn', 'snapshot-install-failed', { ...snapshot, cause })
      await this.close()
      const code = cause instanceof StorageFault ? 'KAFKA_STORAGE_ERROR' : 'CORRUPT_MESSAGE'
      return { error: code, leader, position: 0 }
    }
  }

  /**
   * Returns the image of a downloaded snapshot. It is usually the last download, but a late response from an earlier
   * leader may have completed another since.
   */
  async takeImage(id: SnapshotId): Promise<MetadataImage> {
    const last = this.#last
    this.#last = undefined
    if (last !== undefined && isSameSnapshot(last.id, id)) return last.image
    return (await this.#deps.files.read(id)).image
  }

  /** Discards any partial download. */
  async close(): Promise<void> {
    const download = this.#download
    this.#download = undefined
    await download?.writer.abandon()
  }

  /** Returns undefined if the bytes before `position` have not been downloaded. */
  async #downloadAt(id: SnapshotId, position: number): Promise<Download | undefined> {
    const open = this.#download
    const isNext =
      open !== undefined && isSameSnapshot(open.id, id) && open.writer.length() === position
    if (isNext) return open
    await this.close()
    if (position > 0) return undefined
    const writer = await this.#deps.files.write(id)
    this.#download = { id, writer, reader: new SnapshotReader(id) }
    return this.#download
  }
}
