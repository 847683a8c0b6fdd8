/**
 * Keeps the recent events of the groups or transactional IDs that this broker coordinates. The coordinator logs are
 * compacted and hold only current state, so this history exists only in memory.
 */
import { RecentMap } from '../../base/recent-map.ts'
import { type PastEvent } from '../../protocol/core/api/explain.ts'

const eventCountMax = 50
const keyCountMax = 1000

/** The latest events of the most recently used keys, a few megabytes at most. */
export class PastEvents<Event extends PastEvent = PastEvent> {
  readonly #events = new RecentMap<string, readonly Event[]>(keyCountMax)

  /** Records an event. An immediate repeat only updates the timestamp. */
  add(key: string, event: Event): void {
    const events = this.of(key)
    const last = events.at(-1)
    const isSame = last?.what === event.what && last.why === event.why
    const before = isSame ? events.slice(0, -1) : events.slice(1 - eventCountMax)
    this.#events.set(key, [...before, event])
  }

  /** Returns the events of a key, oldest first. */
  of(key: string): readonly Event[] {
    return this.#events.get(key) ?? []
  }
}
