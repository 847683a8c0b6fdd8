/**
 * The schema IDs that topics with `sluice.schema.validation` accept, as far as one leader of `__scheduled` knows. Rounds
 * read them synchronously. A request looks them up first, and the leader refreshes those of its schedules periodically.
 */
import { RecentMap } from '../../../../base/recent-map.ts'
import { isRetriable, reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { newEntryValidator, type ScheduleDeps } from './schedule-deps.ts'

const refreshMs = 5000
const lookupTimeoutMs = 1000
const subjectCountMax = 20_000

interface KnownIds {
  readonly ids: ReadonlySet<number>
  /** Orders the lookups, so that a late response does not replace a newer one. */
  readonly lookupNumber: number
}

export class SchemaIds {
  readonly #deps: ScheduleDeps
  readonly #known = new RecentMap<string, KnownIds>(subjectCountMax)
  #lookupCount = 0
  #refreshAtMs = 0

  constructor(deps: ScheduleDeps) {
    this.#deps = deps
  }

  readonly of = (subject: string): ReadonlySet<number> | undefined => this.#known.get(subject)?.ids

  /** Starts a lookup in the background, unless the last one is in progress or recent. */
  refresh(topics: () => Iterable<string>): void {
    const clock = longTermOf(this.#deps.ports.clock)
    if (clock.nowMs() < this.#refreshAtMs) return
    this.#refreshAtMs = clock.nowMs() + refreshMs
    const subjects = this.#subjectsOf(topics())
    if (subjects.length === 0) return
    this.#refreshAtMs = Infinity
    this.#deps.background.spawn('schedule-schemas', async () => {
      await this.#lookUp(subjects, Infinity)
      this.#refreshAtMs = clock.nowMs() + refreshMs
    })
  }

  /** Looks up the IDs of these topics. While the registry is unavailable, it keeps the known ones and returns an error. */
  async lookUp(topics: Iterable<string>): Promise<Rejection | undefined> {
    return this.#lookUp(this.#subjectsOf(topics), this.#deps.ports.clock.nowMs() + lookupTimeoutMs)
  }

  async #lookUp(subjects: readonly string[], endAtMs: number): Promise<Rejection | undefined> {
    const schemas = this.#deps.schemas()
    if (schemas === undefined) return undefined
    for (const subject of subjects) {
      const lookupNumber = ++this.#lookupCount
      const deadlineAtMs = Math.min(endAtMs, this.#deps.ports.clock.nowMs() + lookupTimeoutMs)
      const found = await schemas.idsOf(subject, deadlineAtMs)
      if (!found.ok && isRetriable(found.code))
        return reject('NOT_READY', `the schemas of ${subject} are unavailable: ${found.message}`)
      const ids = new Set(found.ok ? found.value : [])
      if (lookupNumber > (this.#known.get(subject)?.lookupNumber ?? 0))
        this.#known.set(subject, { ids, lookupNumber })
    }
    return undefined
  }

  #subjectsOf(topics: Iterable<string>): readonly string[] {
    const validator = newEntryValidator(this.#deps)
    return [...new Set(topics)].flatMap((topic) => validator.validatedSubjects(topic))
  }
}
