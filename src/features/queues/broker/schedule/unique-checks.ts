/**
 * Finds out whether the jobs that hold the IDs of incoming unique jobs have finished, for one leader of `__scheduled`.
 * A round must not wait for another broker, so it starts the lookups, and a later round takes their results.
 */
import { type Offset } from '../../../../base/id.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { deliveredRivalOf, resolveIncoming } from '../../core/schedule/deduplication.ts'
import { type JobLocation } from '../../core/schedule/repeating.ts'
import { type Round, type StoredEntry } from '../../core/schedule/round.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type ScheduleDeps } from './schedule-deps.ts'

/** How long a share coordinator may be unavailable. Later incoming entries wait meanwhile, to keep their order. */
const lookupMsMax = 60_000
const retryDelayMs = 200

interface Check {
  /** The ID of the incoming entry. A result is valid only for an entry that was sent before its lookup. */
  readonly id: Offset
  readonly rival: JobLocation
}

export class UniqueChecks {
  readonly #deps: ScheduleDeps
  readonly #wake: () => void
  /** Aborts when this broker no longer leads. */
  readonly #signal: AbortSignal
  /** Holds the checks of one round at most. */
  readonly #results = new Map<string, Outcome<boolean>>()
  #pendingCount = 0

  constructor(deps: ScheduleDeps, wake: () => void, signal: AbortSignal) {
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
      const rival = deliveredRivalOf(round, stored)
      const check = rival && { id: stored.id, rival }
      const result = check && this.#results.get(JSON.stringify(check))
      if (check !== undefined && (result === undefined || checks.length > 0)) checks.push(check)
      if (checks.length > 0) continue
      // A dead letter that is retried comes in again with the same ID.
      if (check !== undefined) this.#results.delete(JSON.stringify(check))
      if (result?.ok === false)
        round.deadLetter(
          stored,
          `the state of the job with the same uniqueId is unknown: ${result.message}`,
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
    const { ports, background, areJobsUnfinished } = this.#deps
    const deadlineAtMs = ports.clock.nowMs() + lookupMsMax
    const rivals = checks.map(({ rival }) => rival)
    while (!this.#signal.aborted && !background.isClosing) {
      const found = await areJobsUnfinished(rivals, deadlineAtMs)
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
