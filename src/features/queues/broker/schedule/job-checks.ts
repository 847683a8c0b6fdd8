/**
 * Finds out whether jobs have finished, for one leader of `__scheduled`: those that hold an ID, and the latest jobs of schedules.
 * A round must not wait for another broker, so it starts the lookups, and a later round takes their results.
 */
import { type Offset } from '../../../../base/id.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { deliveredRivalOf, resolveIncoming, type Rival } from '../../core/schedule/deduplication.ts'
import { expireReceipt } from '../../core/schedule/receipt-expiry.ts'
import { type JobLocation, type JobCheck } from '../../core/schedule/repeating/repeating.ts'
import { type Round, type StoredEntry } from '../../core/schedule/round.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type ScheduleDeps } from './schedule-deps.ts'
import { RecentMap } from '../../../../base/recent-map.ts'
import { scheduleSlotCount } from '../../core/api/schedules.ts'

/** How long a share coordinator may be unavailable. Later incoming entries wait meanwhile, to keep their order. */
const lookupMsMax = 60_000
const retryDelayMs = 200

interface Check {
  /** The ID of the incoming entry. A result is valid only for an entry that was sent before its lookup. */
  readonly id: Offset
  readonly rival: Rival
}

const lookupTimeoutMs = 5000
/** The first wait for a lookup. Each wait rewrites the schedule, so later ones are as long as all before them. */
const waitMsMin = 20

interface Lookup {
  readonly job: string
  /** The wall-clock time at which it started. */
  readonly startedAtMs: number
  result?: JobCheck
  /** A failure is reported once. The next question starts another lookup. */
  isSpent?: boolean
}

/** Checks the jobs that hold the IDs of incoming entries. */
export class UniqueChecks {
  readonly #deps: ScheduleDeps
  /** The partition of `__scheduled`. */
  readonly #partition: number
  readonly #wake: () => void
  /** Aborts when this broker no longer leads. */
  readonly #signal: AbortSignal
  /** Holds the checks of one round at most. */
  readonly #results = new Map<string, Outcome<boolean>>()
  #pendingCount = 0

  constructor(deps: ScheduleDeps, partition: number, wake: () => void, signal: AbortSignal) {
    this.#partition = partition
    this.#deps = deps
    this.#wake = wake
    this.#signal = signal
  }

  get isWaiting(): boolean {
    return this.#pendingCount > 0
  }

  /** Resolves entries in order, up to the first that needs a lookup. Starts the lookups of that and all later ones. */
  resolve(round: Round, incoming: readonly StoredEntry[]): void {
    const checks: Check[] = []
    for (const stored of incoming) {
      if (round.isFull()) break
      const rival = deliveredRivalOf(round, stored, this.#partition)
      const check = rival && { id: stored.id, rival }
      const result = check && this.#results.get(JSON.stringify(check))
      if (check !== undefined && (result === undefined || checks.length > 0)) checks.push(check)
      if (checks.length > 0) continue
      // A dead letter that is retried comes in again with the same ID.
      if (check !== undefined) this.#results.delete(JSON.stringify(check))
      if (result?.ok === false)
        round.deadLetter(
          stored,
          `the state of the job with the same ${rival?.isUnique === true ? 'uniqueId' : 'deduplicationId'} is unknown: ${result.message}`,
        )
      else resolveIncoming(round, stored, result?.value)
    }
    if (checks.length > 0) this.#results.clear()
    for (const ofTopic of Map.groupBy(checks, ({ rival }) => rival.topicId).values()) {
      this.#pendingCount += 1
      this.#deps.background.spawn('unique-jobs', async () => {
        await this.#lookUp(ofTopic)
        this.#pendingCount -= 1
        this.#wake()
      })
    }
  }

  async #lookUp(checks: readonly Check[]): Promise<void> {
    const { ports, background, areIdsHeld } = this.#deps
    const deadlineAtMs = ports.clock.nowMs() + lookupMsMax
    const rivals = checks.map(({ rival }) => rival)
    while (!this.#signal.aborted && !background.isClosing) {
      const found = await areIdsHeld(rivals, deadlineAtMs)
      if (found.ok || ports.clock.nowMs() + retryDelayMs >= deadlineAtMs) {
        for (const [index, check] of checks.entries())
          this.#results.set(
            JSON.stringify(check),
            found.ok ? { ok: true, value: found.value[index] === true } : found,
          )
        return
      }
      await sleep(ports.clock, retryDelayMs, this.#signal)
    }
  }
}

/** Expires receipts. It first asks other partitions about the flows of unique jobs from an outbox. */
export class ExpiryChecks {
  readonly #deps: ScheduleDeps
  readonly #wake: () => void
  /** The results of the last lookup, by the ID of the receipt. Each is used once. */
  #results = new Map<Offset, boolean>()
  #isWaiting = false

  constructor(deps: ScheduleDeps, wake: () => void) {
    this.#deps = deps
    this.#wake = wake
  }

  get isWaiting(): boolean {
    return this.#isWaiting
  }

  expire(round: Round, receipts: readonly StoredEntry[]): void {
    const { ports, background, mayBeUnfinished, areInOpenFlows } = this.#deps
    const [results, unknown] = [this.#results, new Map<Offset, JobLocation>()]
    this.#results = new Map()
    for (const stored of receipts)
      expireReceipt(round, stored, mayBeUnfinished, (job) => {
        if (!results.has(stored.id)) unknown.set(stored.id, job)
        return results.get(stored.id)
      })
    if (unknown.size === 0) return
    this.#isWaiting = true
    background.spawn('receipt-expiry', async () => {
      const deadlineAtMs = ports.clock.nowMs() + lookupTimeoutMs
      const found = await areInOpenFlows([...unknown.values()], deadlineAtMs)
      // In doubt, a receipt is renewed.
      for (const [at, id] of [...unknown.keys()].entries())
        this.#results.set(id, !found.ok || found.value[at] === true)
      this.#isWaiting = false
      this.#wake()
    })
  }
}

/**
 * Finds out whether the latest records of schedules are finished in their share groups, for one leader of `__scheduled`.
 * A round reads the results synchronously, so its first question starts a lookup in the background.
 */
export class OverlapChecks {
  readonly #deps: ScheduleDeps
  /** By the entry ID of the schedule. */
  readonly #lookups = new RecentMap<Offset, Lookup>(scheduleSlotCount)

  constructor(deps: ScheduleDeps) {
    this.#deps = deps
  }

  /** Returns the state of a job as it was at `atMs` or later. */
  check(
    id: Offset,
    location: JobLocation,
    { atMs, nowMs }: { readonly atMs: number; readonly nowMs: number },
  ): JobCheck {
    const job = JSON.stringify(location)
    const known = this.#lookups.get(id)
    if (known?.job === job && known.startedAtMs >= atMs && known.isSpent !== true) {
      known.isSpent = known.result?.state === 'unknown'
      const waitMs = Math.min(Math.max(waitMsMin, nowMs - known.startedAtMs), lookupTimeoutMs)
      return known.result ?? { state: 'checking', waitMs }
    }
    const lookup: Lookup = { job, startedAtMs: Math.max(atMs, nowMs) }
    this.#lookups.set(id, lookup)
    const { background, isJobFinished, ports } = this.#deps
    background.spawn('schedule-overlap', async () => {
      const found = await isJobFinished(location, ports.clock.nowMs() + lookupTimeoutMs)
      lookup.result = found.ok
        ? { state: found.value ? 'finished' : 'unfinished' }
        : { state: 'unknown', reason: found.message }
    })
    return { state: 'checking', waitMs: waitMsMin }
  }
}
