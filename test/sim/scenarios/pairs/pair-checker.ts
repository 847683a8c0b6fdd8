/**
 * Compares what clients and replicas show under a pair of faults with what `Injections` says they must show:
 *
 * - F1: a partition that must accept writes completes each write or offset commit within 15 s.
 * - F2: an acknowledged record with an intact copy is readable at its offset, unless its key has a later record.
 * - F3: a reader gets only the records that were sent, each at its acknowledged offset.
 * - F4: a consumer never passes an acknowledged record without an error, even one that no replica has.
 * - F5: a key whose tombstone has an intact copy stays deleted.
 *
 * F2, F3 and F5 also apply to each replica at the end, which shows that it was repaired.
 */
import { type SeenRecord, type Violation } from '../../../../src/testkit/sim/history.ts'
import { stallMsMax } from '../checker/progress-checker.ts'
import { type Injections, type PlacedPartition } from './injections.ts'

export interface SentRecord {
  /** Unique. It is the value that readers see, also for a tombstone. */
  readonly id: string
  /** Only in a compacted topic. */
  readonly key?: string
  readonly isTombstone?: boolean
  /** Set once the record is acknowledged. */
  offset?: number
}

export type AcknowledgedRecord = SentRecord & { readonly offset: number }

export class PairChecker {
  readonly #injections: Injections
  /** By partition name, in the order of sending. A partition has one send at a time. */
  readonly #sent = new Map<string, SentRecord[]>()

  constructor(injections: Injections) {
    this.#injections = injections
  }

  /** Takes ownership of the record. The caller sets its offset later. */
  sent({ name }: PlacedPartition, record: SentRecord): void {
    this.#sent.getOrInsert(name, []).push(record)
  }

  acknowledged({ name }: PlacedPartition): readonly AcknowledgedRecord[] {
    return (this.#sent.get(name) ?? []).filter(isAcknowledged)
  }

  /** The offsets that F2 or F5 apply to, in ascending order. */
  expectedOffsets(target: PlacedPartition): readonly number[] {
    return this.#newest(target)
      .filter(({ id }) => this.#injections.hasIntactCopy(target, id))
      .map(({ offset }) => offset)
  }

  /** `waitedMs` is how long the partition's current write has waited since the latest fault. */
  checkWrite(target: PlacedPartition, waitedMs: number): readonly Violation[] {
    if (waitedMs <= stallMsMax || !this.#injections.mustAcceptWrites(target)) return []
    const replicas = target.replicas.map(({ node, directory }) => `${node}:${directory}`).join(' ')
    const message = `${target.name} on ${replicas} has accepted no write for ${stallMsMax} ms`
    return [{ rule: 'F1', message }]
  }

  /** Checks F3 for any records that were read. */
  checkValues({ name }: PlacedPartition, records: readonly SeenRecord[]): readonly Violation[] {
    const sent = this.#sent.get(name) ?? []
    return records.flatMap(({ offset, value }) => {
      const record = sent.find(({ id }) => id === value)
      if (record !== undefined && (record.offset ?? offset) === offset) return []
      const origin = record === undefined ? 'never sent' : `acknowledged at @${record.offset ?? ''}`
      return [{ rule: 'F3', message: `${name}@${offset} holds ${value}, which was ${origin}` }]
    })
  }

  /** Checks F4 for the records that a consumer received from offset `from` on, without an error in between. */
  checkGaps(
    target: PlacedPartition,
    from: number,
    records: readonly SeenRecord[],
  ): readonly Violation[] {
    const last = records.at(-1)?.offset ?? from
    return this.#newest(target)
      .filter(({ offset, isTombstone }) => offset >= from && offset < last && isTombstone !== true)
      .filter(({ offset }) => !records.some((record) => record.offset === offset))
      .map(({ offset }) => ({
        rule: 'F4',
        message: `a consumer skipped ${target.name}@${offset} without an error`,
      }))
  }

  /** Checks F2 and F5 for everything that a reader could get below the offset `end`. */
  checkContent(
    target: PlacedPartition,
    end: number,
    records: readonly SeenRecord[],
  ): readonly Violation[] {
    const seen = new Set(records.map(({ value }) => value))
    const sent = this.#sent.get(target.name) ?? []
    return this.#newest(target).flatMap(({ id, key, offset, isTombstone }) => {
      if (offset >= end || seen.has(id) || !this.#injections.hasIntactCopy(target, id)) return []
      const where = `${target.name}@${offset}`
      if (isTombstone !== true)
        return [{ rule: 'F2', message: `${where} has an intact copy, but is not readable` }]
      const latest = sent.findLast((record) => record.key === key && seen.has(record.id))
      if (latest === undefined || latest.isTombstone === true) return []
      return [{ rule: 'F5', message: `${latest.id} is back, although ${where} deleted its key` }]
    })
  }

  /** The acknowledged records that no later send can have replaced. */
  #newest({ name }: PlacedPartition): readonly AcknowledgedRecord[] {
    const sent = this.#sent.get(name) ?? []
    const newest = new Map(sent.map((record) => [record.key ?? record.id, record]))
    return sent.filter(isAcknowledged).filter((one) => newest.get(one.key ?? one.id) === one)
  }
}

function isAcknowledged(record: SentRecord): record is AcknowledgedRecord {
  return record.offset !== undefined
}
