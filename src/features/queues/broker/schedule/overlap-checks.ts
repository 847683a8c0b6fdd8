/**
 * Finds out whether the latest records of schedules are finished in their share groups, for one leader of `__scheduled`.
 * A round reads the results synchronously, so its first question starts a lookup in the background.
 */
import { type Offset } from '../../../../base/id.ts'
import { RecentMap } from '../../../../base/recent-map.ts'
import { scheduleSlotCount } from '../../core/api/schedules.ts'
import { type JobCheck, type JobLocation } from '../../core/schedule/repeating.ts'
import { type ScheduleDeps } from './schedule-deps.ts'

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
