/**
 * Decides which records compaction may have removed from a partition, given the sends and the remaining records. A
 * record may be missing if a later record has the same key. If tombstones expire, a tombstone may also be missing,
 * together with all records that it superseded. Every other record must still be at its offset.
 */
import { type KeyedSend, type SeenRecord } from '../../../../src/testkit/sim/history.ts'

/** The fields of a send that the model needs. */
export interface TrackedSend {
  readonly keyed: KeyedSend | undefined
  readonly outcome: 'open' | 'ok' | 'fail' | 'info'
  readonly offset: number
}

/** Explains the missing records of one partition. */
export class CompactionModel {
  /** Offset of the newest remaining record of each key. */
  readonly #newest = new Map<string, number>()
  /** The highest offset at which each key may have had a tombstone. */
  readonly #tombstones = new Map<string, number>()

  /**
   * `sends` are the sends to the partition, by value. `keepsTombstones` means that no tombstone is old enough to
   * expire.
   */
  constructor(
    records: readonly SeenRecord[],
    sends: ReadonlyMap<string, TrackedSend>,
    keepsTombstones: boolean,
  ) {
    for (const { offset, value } of records) {
      const key = sends.get(value)?.keyed?.key
      if (key !== undefined) this.#newest.set(key, offset)
    }
    if (keepsTombstones) return
    for (const { keyed, outcome, offset } of sends.values()) {
      if (keyed?.isTombstone !== true || outcome === 'fail') continue
      const at = outcome === 'ok' ? offset : Infinity
      this.#tombstones.set(keyed.key, Math.max(at, this.#tombstones.get(keyed.key) ?? -1))
    }
  }

  /** Whether compaction may have removed the record of `send` at `offset`. */
  mayBeRemoved(send: TrackedSend | undefined, offset: number): boolean {
    if (send?.keyed === undefined) return false
    const { key } = send.keyed
    if ((this.#newest.get(key) ?? -1) > offset) return true
    return (this.#tombstones.get(key) ?? -1) >= offset
  }
}
