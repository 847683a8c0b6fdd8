/**
 * Verifies all data that the table references once per `log.scrub.interval.ms`, so that bit rot is found while another
 * replica still has the records. The scrubber issues one small read at a time, paced evenly over the interval, and
 * saves its cursor in the table so that a restart resumes the pass. `LogReader` quarantines corrupt ranges, and the
 * broker repairs the replica.
 *
 * Invariant: a pass ends only after it has read all data that was on disk when it began and is still there.
 */
import { offset } from '../../../base/id.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { SemaphoreFullError } from '../../../runtime/semaphore.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { idKey } from '../table/keys.ts'
import { type CheckedRange, type LogReader } from '../log/log-reader.ts'
import { type LogState } from '../log/log-state.ts'
import { put } from '../table/log-table.ts'
import { decodeScrubRow, scrubRow, type ScrubCursor } from '../table/rows.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { type ScrubProgress } from '../../../protocol/core/api/log-directories.ts'

interface ScrubberDeps extends TableDeps {
  readonly logs: ReadonlySet<LogState>
  readonly reader: LogReader
}

const readBytes = 256 * 1024
/** At most 16 MiB/s, however far behind the scrubber is. A higher rate would slow down readers. */
const bytesPerMsMax = (16 * 1024 * 1024) / 1000
const sleepMsMax = 60 * 60 * 1000
const saveMs = 60_000
const attemptsMax = 3

export class Scrubber {
  readonly #deps: ScrubberDeps
  #cursor: ScrubCursor | undefined
  /** When the current pass should end, by the monotonic clock. */
  #endsAtMs = 0
  #savedAtMs = 0
  #isSaved = true

  constructor(deps: ScrubberDeps) {
    this.#deps = deps
  }

  /** Returns the cursor, or undefined if the scrubber has not started. */
  cursor(): ScrubCursor | undefined {
    return this.#cursor
  }

  /** See `LogDirectory.scrubProgress`. */
  progress(): ScrubProgress | undefined {
    const cursor = this.#cursor
    if (cursor === undefined) return undefined
    const { extentCount, startedAtMs, damagedCount, lastEndedAtMs, lastDamagedCount } = cursor
    const states = [...this.#deps.logs]
    const allCount = states.reduce((sum, { table }) => sum + table.extentCount, 0)
    // Ordinary reads also detect corruption, not only the scrubber.
    const knownCount = states.reduce((sum, { damaged }) => sum + damaged.length, 0)
    return {
      startedAtMs,
      damagedCount: Math.max(damagedCount, knownCount),
      lastDamagedCount,
      ...(lastEndedAtMs !== undefined && { lastEndedAtMs }),
      share: allCount === 0 ? 1 : Math.min(1, extentCount / allCount),
    }
  }

  /** Runs one pass after another until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { table, clock, settings } = this.#deps
    if (settings.scrubIntervalMs <= 0) return
    const value = await table.store.get(scrubKey)
    const before = value && decodeScrubRow({ key: scrubKey, value })
    this.#cursor = before ?? newCursor(clock.wallMs())
    this.#isSaved = before !== undefined
    const elapsedMs = Math.max(0, clock.wallMs() - this.#cursor.startedAtMs)
    this.#endsAtMs = clock.nowMs() + settings.scrubIntervalMs - elapsedMs
    while (await this.#pass(this.#cursor, signal)) this.#cursor = this.#finishPass(this.#cursor)
  }

  /** Queues the cursor for the next table batch. */
  save(): void {
    if (this.#cursor === undefined || this.#isSaved) return
    this.#isSaved = true
    this.#savedAtMs = this.#deps.clock.nowMs()
    this.#deps.table.enqueue({ rows: [put(scrubRow(this.#cursor))] })
  }

  /**
   * Returns true once everything from the cursor on has been read and the interval has elapsed, or false if stopped.
   */
  async #pass(from: ScrubCursor, signal: AbortSignal): Promise<boolean> {
    const logs = [...this.#deps.logs]
      .filter(({ logId }) => logId >= from.logId)
      .sort((left, right) => left.logId - right.logId)
      .map((log) => ({ log, upTo: log.tableEnd, extentCount: log.table.extentCount }))
    const pace = { left: logs.reduce((sum, each) => sum + each.extentCount, 0), step: 1, bytes: 0 }
    for (const { log, upTo } of logs) {
      let next = log.logId === from.logId ? from.next : log.start
      for (let failureCount = 0; next < upTo && log.phase !== 'dropped';) {
        if (!(await this.#pause(pace, signal))) return false
        const found = await this.#check(log, next)
        failureCount = found === 'failed' ? failureCount + 1 : 0
        if (found === undefined || failureCount >= attemptsMax) break
        if (found === 'failed') continue
        next = offset(Math.max(found.next, next))
        pace.left -= found.extentCount
        pace.step = Math.max(1, found.extentCount)
        pace.bytes = found.bytes
        this.#advanceCursor(log, found)
      }
    }
    return this.#pause({ left: 0, step: 1, bytes: 0 }, signal)
  }

  /** Sleeps for the next step's share of the interval. Returns false if the scrubber must stop. */
  async #pause(
    { left, step, bytes }: { readonly left: number; readonly step: number; readonly bytes: number },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock, guard } = this.#deps
    const remainingMs = Math.max(0, this.#endsAtMs - clock.nowMs())
    const pauseMs = Math.max(bytes / bytesPerMsMax, (remainingMs * step) / Math.max(step, left))
    const wakeAtMs = clock.nowMs() + pauseMs
    for (let ms = pauseMs; ms > 0 && !signal.aborted; ms = wakeAtMs - clock.nowMs())
      await sleep(clock, Math.min(sleepMsMax, ms), signal)
    return !signal.aborted && guard.failure() === undefined
  }

  async #check(log: LogState, from: LogState['end']): Promise<CheckedRange | undefined | 'failed'> {
    try {
      return await this.#deps.reader.check(log, from, readBytes)
    } catch (cause) {
      if (!(cause instanceof StorageFault) && !(cause instanceof SemaphoreFullError)) throw cause
      return 'failed'
    }
  }

  #advanceCursor(log: LogState, found: CheckedRange): void {
    const cursor = this.#cursor ?? newCursor(this.#deps.clock.wallMs())
    this.#cursor = {
      ...cursor,
      logId: log.logId,
      next: found.next,
      extentCount: cursor.extentCount + found.extentCount,
      bytes: cursor.bytes + found.bytes,
      damagedCount: cursor.damagedCount + (found.isCorrupt ? 1 : 0),
    }
    this.#isSaved = false
    if (this.#deps.clock.nowMs() - this.#savedAtMs >= saveMs) this.save()
  }

  #finishPass({ extentCount, bytes, damagedCount }: ScrubCursor): ScrubCursor {
    const { clock, settings, telemetry, path } = this.#deps
    const nowMs = clock.wallMs()
    this.#endsAtMs = clock.nowMs() + settings.scrubIntervalMs
    if (extentCount > 0)
      telemetry.log('info', 'directory-scrubbed', { path, extentCount, bytes, damagedCount })
    this.#isSaved = false
    return { ...newCursor(nowMs), lastEndedAtMs: nowMs, lastDamagedCount: damagedCount }
  }
}

const scrubKey = idKey('scrub', 0)

function newCursor(startedAtMs: number): ScrubCursor {
  const none = { extentCount: 0, bytes: 0, damagedCount: 0, lastDamagedCount: 0 }
  return { startedAtMs, lastEndedAtMs: undefined, logId: 0, next: offset(0), ...none }
}
