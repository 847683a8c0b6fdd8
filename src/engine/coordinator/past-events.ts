/**
 * Remembers what happened lately to the groups, or the transactional ids, that this broker coordinates. Their
 * logs are compacted and say how things are, not how they came to be, so a coordinator remembers that while
 * it lives.
 */
import { RecentMap } from '../../base/recent-map.ts'
import { type PastEvent } from '../../core/api/explain.ts'

const eventCountMax = 50
const keyCountMax = 1000

/** The newest events of the latest keys: some megabytes at most. */
export class PastEvents<Event extends PastEvent = PastEvent> {
  readonly #events = new RecentMap<string, readonly Event[]>(keyCountMax)

  /** Remembers what happened; the same once more in a row only moves its time. */
  add(key: string, event: Event): void {
    const events = this.of(key)
    const last = events.at(-1)
    const isSame = last?.what === event.what && last.why === event.why
    const before = isSame ? events.slice(0, -1) : events.slice(1 - eventCountMax)
    this.#events.set(key, [...before, event])
  }

  /** The events of a key, the newest last. */
  of(key: string): readonly Event[] {
    return this.#events.get(key) ?? []
  }
}
