/**
 * Checkpoints the journal, so that its files can be reused. The batches that only the journal holds are written to a
 * shared segment file, synced, and then indexed in the table. Each round covers many logs, because a write and an fsync
 * per log would cost more than the data itself. A log is queued at most once.
 */
import { present } from '../../../base/assert.ts'
import { type CacheMode } from '../../../ports/file-store.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { type SharedWriter } from '../files/shared-writer.ts'
import { type IntervalFlush, type PlacedExtents } from '../journal/interval-flush.ts'
import { type JournalGeneration } from '../journal/journal-ring.ts'
import { type HeldEntry } from '../log/held-entries.ts'
import { type LogState } from '../log/log-state.ts'
import { extentsOf, maxTimestampOf } from '../log/placement.ts'
import { type TailCache, type TailEntry } from '../log/tail.ts'
import { type Extent } from '../table/extent.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { longTermOf } from '../../../runtime/skipped-time.ts'
import { type StorageSettings } from '../storage-settings.ts'
import { quarantinePlaced } from './quarantine.ts'

/**
 * The size limit of a round. Larger rounds cost less CPU time per byte, but the journal's next write waits behind the
 * round's fsync.
 */
const roundBytesMax = 3 * 1024 * 1024
/** More logs in one round would block the event loop. */
const roundLogsMax = 256
/** So would more appends. A round of the smallest ones would otherwise have 45,000. */
const roundEntriesMax = 4096
/**
 * A log that writes directly is not checkpointed until the journal holds 16 × `checkpointBytes` of it, because its next
 * direct write will absorb those bytes.
 */
const directCheckpointFactor = 16
/** A log with this many held entries does not wait for a full extent, because each entry takes heap memory. */
const manyEntries = 256
/**
 * A log waits for a full extent only while the other logs hold this many extents' worth. Otherwise little is interleaved
 * with it, and waiting would only delay the roll of its segments.
 */
const interleavingFactor = 4

interface CheckpointerDeps extends TableDeps {
  readonly logs: ReadonlySet<LogState>
  readonly output: SharedWriter
  readonly cache: TailCache
  readonly interval: IntervalFlush
}

/** One log's contribution to a round. */
interface LogInRound {
  readonly log: LogState
  readonly held: readonly HeldEntry[]
  readonly heldBytes: number
  readonly entries: readonly TailEntry[]
  readonly bytes: number
}

export class Checkpointer {
  readonly #deps: CheckpointerDeps
  readonly #queue = new Set<LogState>()
  readonly #checkpointing = new Set<LogState>()
  readonly #arrival = new Notifier()
  /** Notified when there is enough data for a round. */
  readonly #due = new Notifier()
  /** True if the queued logs must be checkpointed immediately, however little data they have. */
  #isUrgent = false
  #uncheckpointedBytes = 0

  constructor(deps: CheckpointerDeps) {
    this.#deps = deps
  }

  /** The bytes that are in the journal but not yet in a segment file. */
  get uncheckpointedBytes(): number {
    return this.#uncheckpointedBytes
  }

  /** Counts bytes that were added to the journal. */
  addHeldBytes(bytes: number): void {
    this.#uncheckpointedBytes += bytes
  }

  /** True while urgent checkpoints are queued. */
  get isBehind(): boolean {
    return this.#isUrgent
  }

  /** True while a log's held entries are being written to a segment file. */
  isCheckpointing(log: LogState): boolean {
    return this.#checkpointing.has(log)
  }

  /**
   * Queues an urgent checkpoint. Does nothing during an exclusive operation on the log, which calls this again when it
   * ends.
   */
  checkpointSoon(log: LogState): void {
    this.#enqueue(log)
    this.#isUrgent ||= this.#queue.has(log)
    this.#wake()
  }

  /**
   * Queues an urgent checkpoint of every log that has held entries. With `generations`, only of the logs whose oldest
   * entry is in one of them.
   */
  checkpointAllSoon(generations?: readonly JournalGeneration[]): void {
    for (const log of this.#deps.logs) {
      const [oldest] = log.held
      if (oldest !== undefined && generations?.includes(oldest.generation) !== false)
        this.#enqueue(log)
    }
    this.#isUrgent ||= this.#queue.size > 0
    this.#wake()
  }

  /**
   * Queues the logs that hold enough data. Their checkpoint runs once there is enough for a round or the linger time has
   * passed. Checking for a round scans the queue, so pass all logs of a group at once.
   */
  checkpointEventually(written: readonly { readonly log: LogState }[]): void {
    const { checkpointBytes, checkpointRoundFactor } = this.#deps.settings
    const mayFillRound = this.#uncheckpointedBytes >= checkpointRoundFactor * checkpointBytes
    let mustWake = false
    for (const { log } of written) {
      if (!isCheckpointDue(log, this.#uncheckpointedBytes, this.#deps.settings)) continue
      const isQueued = this.#queue.has(log)
      mustWake ||= !isQueued || mayFillRound || fillsRound(log)
      if (!isQueued) this.#enqueue(log)
    }
    if (mustWake) this.#wake()
  }

  /** Runs rounds until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, guard, settings } = this.#deps
    while (!signal.aborted && guard.failure() === undefined)
      if (this.#queue.size === 0) await this.#arrival.wait({ signal })
      else if (this.#hasRound()) await this.#runNextRound()
      else {
        await this.#due.wait({ signal, timeout: { clock, ms: settings.checkpointLingerMs } })
        if (!this.#hasRound()) this.#isUrgent = this.#queue.size > 0
      }
  }

  #enqueue(log: LogState): void {
    if (this.#isEligible(log) && this.#deps.guard.failure() === undefined) this.#queue.add(log)
  }

  #isEligible(log: LogState): boolean {
    return log.mayCheckpoint() && !this.#checkpointing.has(log)
  }

  #wake(): void {
    this.#arrival.notify()
    if (this.#hasRound()) this.#due.notify()
  }

  /** True if a checkpoint is urgent, or if there is enough data for a round. */
  #hasRound(): boolean {
    if (this.#isUrgent) return true
    for (const log of this.#queue) if (fillsRound(log)) return true
    const { cached, uncached } = this.#queuedBytes()
    const { checkpointBytes, checkpointRoundFactor } = this.#deps.settings
    return Math.max(cached, uncached) >= checkpointRoundFactor * checkpointBytes
  }

  #queuedBytes(): Record<CacheMode, number> {
    const bytes = { cached: 0, uncached: 0 }
    for (const log of this.#queue) bytes[log.cacheMode()] += log.heldBytes
    return bytes
  }

  /**
   * A round is one write, so it takes the logs of the cache mode that has more data. Urgent rounds follow the order of
   * the queue instead, or a busy mode would starve the other. A little uncached data is not worth a separate fsync, and
   * is written with the cached data.
   */
  #planRound(): { readonly logs: readonly LogState[]; readonly cacheMode: CacheMode } {
    const { cached, uncached } = this.#queuedBytes()
    if (uncached <= this.#deps.settings.directSyncBytesMin)
      return { logs: roundOf(this.#queue), cacheMode: 'cached' }
    const [first] = this.#queue
    const largerMode = uncached > cached ? 'uncached' : 'cached'
    const cacheMode = this.#isUrgent ? present(first, 'a queued log').cacheMode() : largerMode
    const logs = roundOf([...this.#queue].filter((log) => log.cacheMode() === cacheMode))
    return { logs, cacheMode }
  }

  /** Checkpoints all held entries of the given logs now. Their rows are queued when this resolves. */
  async checkpoint(logs: readonly LogState[]): Promise<void> {
    for (;;) {
      this.#deps.guard.assertNotFailed()
      const busy = logs.find((log) => this.#checkpointing.has(log))
      const remaining = logs.filter(({ held }) => held.length > 0)
      if (busy !== undefined) await busy.changed.wait()
      else if (remaining.length > 0) await this.#runRound(roundOf(remaining), true, 'cached')
      else return
    }
  }

  /** Resolves when the rows of all of the log's placed extents are readable. */
  async publish(log: LogState): Promise<void> {
    await this.#deps.interval.syncWaiting(log)
    await this.#deps.table.flush()
  }

  /** Stops counting held entries that a truncation or a direct write has made obsolete. */
  forget(held: readonly HeldEntry[]): void {
    this.#releaseHeldBytes(held.reduce((sum, { bytes }) => sum + bytes, 0))
  }

  #releaseHeldBytes(bytes: number): void {
    this.#uncheckpointedBytes -= bytes
    this.#deps.capacityFreed.notify()
  }

  async #runNextRound(): Promise<void> {
    const { logs, cacheMode } = this.#planRound()
    for (const log of logs) this.#queue.delete(log)
    this.#isUrgent &&= this.#queue.size > 0
    const isDurable = logs.some(({ row }) => row.flush === 'ack')
    await this.#runRound(
      logs.filter((log) => this.#isEligible(log)),
      isDurable,
      cacheMode,
    )
  }

  /** With `isDurable`, the data is synced immediately. Otherwise `IntervalFlush` syncs it later. */
  async #runRound(
    logs: readonly LogState[],
    isDurable: boolean,
    cacheMode: CacheMode,
  ): Promise<void> {
    const inputs = logs.map(takeRoundInput)
    for (const log of logs) this.#checkpointing.add(log)
    const { guard, interval, output } = this.#deps
    await guard.run(async () => {
      const segmentIds = new Map<LogInRound, number>()
      const slices: Uint8Array[] = []
      for (const input of inputs) {
        if (input.entries.length === 0) continue
        const request = { bytes: input.bytes, newestMs: maxTimestampOf(input.entries) }
        const { writer } = input.log
        segmentIds.set(input, writer.trySegmentFor(request) ?? (await writer.segmentFor(request)))
        for (const { bytes } of input.entries) slices.push(bytes)
      }
      const reservation =
        slices.length === 0 ? undefined : await output.write(slices, isDurable, cacheMode)
      let position = reservation?.position ?? 0
      const placed = inputs.map((input) => {
        const segmentId = segmentIds.get(input)
        const at = { segmentId: segmentId ?? 0, fileId: reservation?.handle.fileId ?? 0, position }
        position += input.bytes
        const extents = segmentId === undefined ? [] : extentsOf(input.entries, at)
        return this.#place(input, extents, cacheMode)
      })
      if (reservation !== undefined) interval.addExtents(reservation.handle, placed, isDurable)
      else for (const each of placed) interval.addDurableExtents(each)
      for (const { log } of inputs) this.#finish(log)
    })
    this.#releaseHeldBytes(inputs.reduce((sum, { heldBytes }) => sum + heldBytes, 0))
  }

  #place(
    { log, held, entries }: LogInRound,
    extents: readonly Extent[],
    cacheMode: CacheMode,
  ): PlacedExtents {
    log.place(extents)
    if (log.phase === 'replaying') quarantinePlaced(this.#deps, log, extents)
    const nowMs = longTermOf(this.#deps.clock).nowMs()
    for (const entry of entries) this.#deps.cache.add(entry, cacheMode, nowMs)
    const group = present(held.at(-1), 'what was settled').group
    return { log, extents, group, holds: held.map(({ generation }) => generation) }
  }

  #finish(log: LogState): void {
    this.#checkpointing.delete(log)
    log.endOperation()
    const [oldest] = log.held
    const ageMs = longTermOf(this.#deps.clock).nowMs() - (oldest?.atMs ?? Infinity)
    if (ageMs > log.policy.segmentMs) this.checkpointSoon(log)
    else this.checkpointEventually([{ log }])
  }
}

function isCheckpointDue(
  log: LogState,
  allHeldBytes: number,
  { checkpointBytes, extentBytesMin }: StorageSettings,
): boolean {
  const { heldBytes } = log
  if (heldBytes < checkpointBytes) return false
  if (log.writesDirectly) return heldBytes >= directCheckpointFactor * checkpointBytes
  if (allHeldBytes - heldBytes < interleavingFactor * extentBytesMin) return true
  return heldBytes >= extentBytesMin || log.held.length >= manyEntries || holdsQuarterSegment(log)
}

/** Whether a log is worth a round without any other. */
function fillsRound(log: LogState): boolean {
  return log.held.length >= roundEntriesMax || holdsQuarterSegment(log)
}

function holdsQuarterSegment({ heldBytes, policy }: LogState): boolean {
  return heldBytes >= policy.segmentBytes / 4
}

/** Returns as many of the first logs as fit into one round. */
function roundOf(logs: Iterable<LogState>): readonly LogState[] {
  const round: LogState[] = []
  let bytes = 0
  let entryCount = 0
  for (const log of logs) {
    if (round.length >= roundLogsMax || bytes >= roundBytesMax || entryCount >= roundEntriesMax)
      break
    entryCount += log.held.length
    round.push(log)
    bytes += log.heldBytes
  }
  return round
}

/**
 * Takes a log's held entries for a round. Entries that arrived more than `segmentMs` apart go into separate rounds, and
 * so into separate segments. Otherwise the old records of a low-volume log would never reach a sealed segment, where
 * they can be compacted and deleted.
 */
function takeRoundInput(log: LogState): LogInRound {
  log.beginOperation()
  const { heldBytes: before } = log
  const held = log.takeHeld(log.policy.segmentMs)
  const heldBytes = before - log.heldBytes
  const entries: TailEntry[] = []
  let bytes = 0
  for (const { entry } of held) {
    if (entry === undefined || entry.isGone) continue
    entries.push(entry)
    bytes += entry.bytes.length
  }
  return { log, held, heldBytes, entries, bytes }
}
