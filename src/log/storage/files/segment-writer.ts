/**
 * Chooses the segment, and the position in its file, for the next bytes of one log. Segments roll by size and age, and
 * the next file is prepared in the background.
 *
 * A truncation always starts a new segment, because the truncated bytes remain in the old file and no position is
 * written twice. A log that is checkpointed into shared files also has segments, but they get a dedicated file only
 * once the log makes a large write.
 */
import { type CacheMode } from '../../../ports/file-store.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { type LogPolicy } from '../log-policy.ts'
import { type LogRow } from '../table/rows.ts'
import { aligned } from './page-alignment.ts'
import { segmentHeaderBytes, type Reservation, type SegmentOwner } from './segment-files.ts'

/** Allocates space in the files that a log shares with other logs of its topic. */
export interface SharedAllocator {
  /**
   * Reserves space after all earlier reservations, for bytes that the caller writes immediately. Returns undefined if
   * no file is ready. Consecutive reservations with the same `uncachedWrite` are adjacent, and share no page with others.
   */
  readonly reserve: (bytes: number, uncachedWrite?: symbol) => Reservation | undefined
}

/** The size and age of a segment. */
export interface SegmentFill {
  /** The bytes of its records, in both its dedicated file and shared files. */
  readonly bytes: number
  /** The maximum timestamp of its first write. */
  readonly firstMs: number | undefined
}

interface Segment {
  readonly fileId: number
  bytes: number
  firstMs: number | undefined
  /** When this process first wrote to the segment, by the monotonic clock. */
  begunAtMs: number | undefined
  /** `closed`: the segment may have a file, but it is not open. `none`: the segment has no file yet. */
  file: 'open' | 'closed' | 'none'
  /** The next write position, once the file is open. */
  position: number
}

/** Describes the bytes that need space. */
export interface SpaceRequest {
  readonly bytes: number
  /** Their maximum timestamp. */
  readonly newestMs: number
}

/** What the writer needs to know about its log. */
export interface WriterLogInfo extends SegmentOwner {
  readonly row: Pick<LogRow, 'flush'>
  readonly policy: LogPolicy
  readonly fillOf: (segmentId: number) => SegmentFill
}

export class SegmentWriter {
  readonly #log: WriterLogInfo
  readonly #deps: IncarnationDeps
  #current: Segment | undefined
  #next: Segment | undefined
  #isPreparing = false
  #isUnbounded = false
  /** Incremented by `abandon`, so that a segment prepared before a truncation is not used after it. */
  #abandonCount = 0

  /** `last` is the ID of the log's last segment, which the writer continues. */
  constructor(log: WriterLogInfo, last: number | undefined, deps: IncarnationDeps) {
    this.#log = log
    this.#deps = deps
    this.#current = last === undefined ? undefined : this.#existingSegment(last)
  }

  /**
   * Reserves space in the segment's dedicated file. Returns undefined if no file is ready, in which case the caller
   * prepares one and meanwhile writes to a shared file or the journal.
   */
  reserve(request: SpaceRequest, cacheMode: CacheMode): Reservation | undefined {
    if (this.readySegment(request) === undefined) return undefined
    const current = this.#current
    if (current?.file !== 'open') return undefined
    const handle = this.#deps.files.holdWriter(current.fileId)
    if (handle === undefined) return undefined
    const isPadded = cacheMode === 'uncached'
    const position = isPadded ? aligned(current.position) : current.position
    current.position = position + (isPadded ? aligned(request.bytes) : request.bytes)
    this.fill(request)
    if (this.#next === undefined && current.bytes > this.#log.policy.segmentBytes * 0.75)
      this.prepareSoon({ ...request, bytes: this.#log.policy.segmentBytes })
    return { handle, position }
  }

  /**
   * Assigns bytes that go to a shared file to a segment and returns its ID. Starts a new segment if the current one is
   * full.
   */
  async segmentFor(request: SpaceRequest): Promise<number> {
    for (;;) {
      const segmentId = this.trySegmentFor(request)
      if (segmentId !== undefined) return segmentId
      await this.#beginSegment()
    }
  }

  /** Like `segmentFor`, but returns undefined if a new segment must be started first. */
  trySegmentFor(request: SpaceRequest): number | undefined {
    const segmentId = this.readySegment(request)
    if (segmentId !== undefined) this.fill(request)
    return segmentId
  }

  /**
   * Like `trySegmentFor`, but the caller counts the bytes with `fill`.
   */
  readySegment(request: SpaceRequest): number | undefined {
    if (this.#current === undefined || !this.#fits(this.#current, request)) {
      if (this.#next === undefined) return undefined
      this.#current = this.#next
      this.#next = undefined
    }
    return this.#current.fileId
  }

  /** Adds bytes to the segment that `readySegment` returned. */
  fill(request: SpaceRequest): void {
    const segment = this.#current
    if (segment === undefined) return
    segment.bytes += request.bytes
    if (request.newestMs >= 0) segment.firstMs ??= request.newestMs
    segment.begunAtMs ??= this.#deps.clock.nowMs()
  }

  /** Starts the next segment in the background. With `request`, also prepares a dedicated file with space for it. */
  prepareSoon(request?: SpaceRequest): void {
    if (this.#isPreparing) return
    this.#isPreparing = true
    const { lifecycle, guard, capacityFreed } = this.#deps
    lifecycle.spawn('prepare-segment', async () => {
      await guard.run(async () =>
        request === undefined ? this.#beginSegment() : this.#prepare(request),
      )
      this.#isPreparing = false
      capacityFreed.notify()
    })
  }

  /**
   * Continues in the segment for which recovery is replaying a direct write. The records before and after that write
   * join the same segment, because a segment must be contiguous in its log. `atAnySize` suspends rolling.
   */
  resumeSegment(fileId: number, atAnySize: boolean): void {
    this.abandon()
    this.#current = this.#existingSegment(fileId)
    this.#isUnbounded = atAnySize
  }

  /** Treats the current segment as older than `segment.ms`. */
  expire(): void {
    if (this.#current?.bytes !== 0 && this.#current !== undefined)
      this.#current.begunAtMs = -Infinity
  }

  /** Ends the current segment, so that the next bytes go to a new one. */
  abandon(): void {
    this.#abandonCount += 1
    this.#current = undefined
    this.#next = undefined
  }

  #existingSegment(fileId: number): Segment {
    return { ...newSegment(fileId, 'closed'), ...this.#log.fillOf(fileId) }
  }

  #fits(segment: Segment, { bytes, newestMs }: SpaceRequest): boolean {
    if (this.#isUnbounded || segment.bytes === 0) return true
    const { segmentBytes, segmentMs } = this.#log.policy
    const { firstMs = newestMs, begunAtMs = Infinity } = segment
    // Also use elapsed time: after a clock is set back, new records have older timestamps than the first one.
    const ageMs = Math.max(newestMs - firstMs, this.#deps.clock.nowMs() - begunAtMs)
    return ageMs <= segmentMs && segment.bytes + bytes <= segmentBytes
  }

  async #beginSegment(): Promise<void> {
    const fileId = await this.#deps.mark.allocateId('file')
    this.#next ??= newSegment(fileId, 'none')
  }

  /** Ensures that `#current`, or else `#next`, is a segment with an open file and space for the request. */
  async #prepare(request: SpaceRequest): Promise<void> {
    const current = this.#current
    const fitsCurrent = current !== undefined && this.#fits(current, request)
    const ready = fitsCurrent ? current : this.#next
    if (ready !== undefined && (await this.#openFile(ready))) return
    const abandonCount = this.#abandonCount
    const segment = newSegment(await this.#deps.mark.allocateId('file'), 'none')
    await this.#openFile(segment)
    if (abandonCount !== this.#abandonCount) return
    if (this.#current === undefined) this.#current = segment
    else this.#next = segment
  }

  /** Opens or creates a segment's file. Returns false if the existing file cannot be continued. */
  async #openFile(segment: Segment): Promise<boolean> {
    const { files } = this.#deps
    const isDurable = this.#log.row.flush === 'ack'
    const reservation =
      segment.file === 'none'
        ? await files.create(segment.fileId, this.#log, isDurable)
        : await files.reopen(segment.fileId, this.#log, isDurable)
    if (reservation === undefined) {
      if (this.#current === segment) this.#current = undefined
      return false
    }
    files.release(reservation.handle)
    // If the file was already open, writes may have advanced the position while it was being reopened.
    if (segment.file !== 'open') segment.position = reservation.position
    segment.file = 'open'
    return true
  }
}

const unwritten = { firstMs: undefined, begunAtMs: undefined }

function newSegment(fileId: number, file: Segment['file']): Segment {
  return { fileId, file, bytes: 0, position: segmentHeaderBytes, ...unwritten }
}
