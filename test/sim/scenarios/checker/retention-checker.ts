/**
 * Decides whether retention may delete records, from the simulation's true time and the limits that the seed configured.
 * A leader only announces what it is about to delete. Neither its clock nor the records' timestamps count.
 */
import {
  type HistoryEvent,
  type PartitionName,
  type Violation,
} from '../../../../src/testkit/sim/history.ts'

export interface RetentionLimits {
  /** -1 for no limit, in both. */
  readonly retentionMs: number
  readonly retentionBytes: number
  /** The injected clock errors that the cluster does not promise to correct. */
  readonly clockErrorMs: number
  /** The most that one record can add to a log. */
  readonly recordBytesMax: number
}

/** A leader is about to delete the offsets from `from` up to `to`, in a log that ends at `end`. */
export interface PlannedDeletion {
  readonly partition: PartitionName
  readonly from: number
  readonly to: number
  readonly end: number
}

export class RetentionChecker {
  readonly #limits: RetentionLimits
  readonly #sends = new Map<
    string,
    { readonly partition: PartitionName; readonly atMs: number; offset?: number }
  >()

  constructor(limits: RetentionLimits) {
    this.#limits = limits
  }

  observe(event: HistoryEvent, nowMs: number): void {
    if (event.type === 'send-invoked')
      this.#sends.set(event.value, { partition: event.partition, atMs: nowMs })
    if (event.type !== 'send-ok') return
    const send = this.#sends.get(event.value)
    if (send !== undefined) send.offset = event.offset
  }

  /** A record whose send was not observed is at most as old as the simulation. */
  check({ partition, from, to, end }: PlannedDeletion, nowMs: number): Violation | undefined {
    const { retentionMs, retentionBytes, clockErrorMs, recordBytesMax } = this.#limits
    if (retentionBytes >= 0 && (end - to) * recordBytesMax >= retentionBytes) return undefined
    let newestAtMs = 0
    for (const { offset = -1, ...send } of this.#sends.values())
      if (send.partition === partition && offset >= from && offset < to)
        newestAtMs = Math.max(newestAtMs, send.atMs)
    const ageMs = Math.ceil(nowMs - newestAtMs)
    if (retentionMs >= 0 && ageMs + clockErrorMs >= retentionMs) return undefined
    return {
      rule: 'retention',
      message: `${partition} deletes @${from} to @${to - 1} of ${end} at an age of ${ageMs} ms, with retention.ms=${retentionMs} and retention.bytes=${retentionBytes}`,
    }
  }
}
