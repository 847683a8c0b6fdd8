/**
 * The topic deletions that peers have announced and this broker has not applied yet. Its metadata log may be far behind,
 * and a record that it acknowledged for such a topic would be missing from a new topic of the same name.
 */
import { type Offset } from '../../base/id.ts'

/** Beyond this, the broker treats every topic as deleted until it has caught up. */
const nameCountMax = 10_000

export class PendingDeletions {
  readonly #appliedOffset: () => Offset
  /** By name: a metadata offset that includes the deletion. */
  readonly #offsets = new Map<string, Offset>()
  #overflowOffset = 0

  constructor(appliedOffset: () => Offset) {
    this.#appliedOffset = appliedOffset
  }

  add(names: readonly string[], offset: Offset): void {
    const appliedOffset = this.#appliedOffset()
    for (const [name, at] of this.#offsets) if (at <= appliedOffset) this.#offsets.delete(name)
    for (const name of names) {
      if (offset <= (this.#offsets.get(name) ?? appliedOffset)) continue
      if (this.#offsets.size < nameCountMax) this.#offsets.set(name, offset)
      else this.#overflowOffset = Math.max(this.#overflowOffset, offset)
    }
  }

  has(name: string): boolean {
    return Math.max(this.#offsets.get(name) ?? 0, this.#overflowOffset) > this.#appliedOffset()
  }
}
