/**
 * Deduplicates scheduled records by the ID that their sender chose. Such a record enters the log as an incoming entry.
 * The leader resolves incoming entries in send order and writes each decision to the log, because a replica that
 * replays a compacted log could not repeat it.
 *
 * Invariant: an entry with a deduplication ID is delivered only after every record that was acknowledged before its due
 * time has been resolved.
 */
import { present } from '../../base/assert.ts'
import { type Offset } from '../../base/id.ts'
import { deduplicationKey, type ClockStamp } from './records.ts'
import { type Round, type StoredEntry } from './round.ts'
import { timeFor } from './schedule-clock.ts'

/** Makes an incoming entry pending, or deletes it in favor of the pending entry with the same ID. */
export function resolveIncoming(round: Round, stored: StoredEntry): void {
  const { id, entry } = stored
  const name = present(entry.name, 'the deduplication ID of an incoming entry')
  const { kind, ifPending } = present(entry.incoming, 'the options of an incoming entry')
  const key = deduplicationKey(entry.topicId, name)
  const pending = round.named(key, name)
  if (pending !== undefined) {
    if (ifPending === 'keep') {
      round.write(id, undefined)
      return
    }
    // Replacing a record cancels it, and needs the same permission.
    const denial = round.validator.authorizeChange(entry, pending.entry)
    if (denial !== undefined) {
      round.deadLetter(stored, `it may not replace another sender's record: ${denial.message}`)
      return
    }
    round.write(pending.id, undefined)
  }
  round.write(id, { ...entry, kind, incoming: undefined })
  round.assign(key, id)
}

/**
 * Tracks the time before which every acknowledged record has been resolved. Under load the index never reaches the
 * high watermark, so this waits for an earlier high watermark instead.
 */
export class ResolvedTime {
  #resolved: ClockStamp | undefined
  #awaited: { readonly now: ClockStamp; readonly end: Offset } | undefined

  /** `end` is the high watermark at `now` or later. `resolvedEnd` is the offset before which nothing is incoming. */
  advance(now: ClockStamp, end: Offset, resolvedEnd: Offset): void {
    if (this.#awaited !== undefined && this.#awaited.end <= resolvedEnd) {
      this.#resolved = this.#awaited.now
      this.#awaited = undefined
    }
    if (end <= resolvedEnd) this.#resolved = now
    else this.#awaited ??= { now, end }
  }

  /** Returns the due entries of a lane up to the first one that an unresolved record could still replace. */
  deliverable(entries: readonly StoredEntry[]): readonly StoredEntry[] {
    const resolved = this.#resolved
    const count = entries.findIndex(
      ({ entry: { name, kind, dueMs } }) =>
        name !== undefined && (resolved === undefined || dueMs > timeFor(kind, resolved)),
    )
    return count === -1 ? entries : entries.slice(0, count)
  }
}
