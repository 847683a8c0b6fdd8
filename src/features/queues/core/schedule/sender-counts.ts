/**
 * Counts the entries in the lanes of one `__scheduled` partition by their principal, so that one sender cannot use up
 * `scheduled.pending.max.records`. The counts are rows of the index. Releases up to 0.3.3 do not maintain those rows,
 * so the index counts again if their sum differs from that of the lanes.
 */
import { ByteReader, ByteWriter } from '../../../../base/bytes.ts'
import { hasShare } from '../../../../base/fair-share.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { keyTypes } from './records.ts'

export class SenderCounts {
  readonly #counts = new Map<string, number>()
  /** The principals whose rows are out of date. */
  readonly #changed = new Set<string>()
  #total = 0

  total(): number {
    return this.#total
  }

  /** Returns an error if the principal has used up its share of `countMax`. */
  rejectSender(principal: string, countMax: number): Rejection | undefined {
    const ownCount = this.#counts.get(principal) ?? 0
    if (hasShare(ownCount, this.#total, countMax)) return undefined
    const message = `${principal} has ${ownCount} of the ${this.#total} records in a partition of ${scheduledTopic}, which is its share of scheduled.pending.max.records (${countMax}): wait for deliveries, cancel records or raise the limit`
    return reject('POLICY_VIOLATION', message)
  }

  /** A count that an older release left too low stays at zero. */
  add(principal: string, change: number): void {
    const before = this.#counts.get(principal) ?? 0
    const count = Math.max(0, before + change)
    if (count === 0) this.#counts.delete(principal)
    else this.#counts.set(principal, count)
    this.#total += count - before
    this.#changed.add(principal)
  }

  clear(): void {
    for (const [principal, count] of this.#counts) this.add(principal, -count)
  }

  restore(key: Uint8Array, value: Uint8Array): void {
    const principal = new ByteReader(key, 1).text()
    this.add(principal, new ByteReader(value).varint())
    this.#changed.delete(principal)
  }

  /** Writes the rows that have changed. An undefined value deletes a row. */
  save(rows: { readonly put: (key: Uint8Array, value: Uint8Array | undefined) => void }): void {
    for (const principal of this.#changed) {
      const key = new ByteWriter(64).uint8(keyTypes.sender).text(principal).finish()
      const count = this.#counts.get(principal)
      rows.put(key, count === undefined ? undefined : new ByteWriter(8).varint(count).finish())
    }
    this.#changed.clear()
  }
}
