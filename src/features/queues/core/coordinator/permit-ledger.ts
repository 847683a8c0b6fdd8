/**
 * What the share coordinator stores about a group's concurrency and rate limits, beside the states of its
 * share-partitions. `features/queues/core/coordinator/README.md` describes the layout.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import { type KeyedRecord } from '../../../../log/state-machine/core/state-machine.ts'

/** Permits that a partition leader may have. They are void once its claim has ended. */
export interface Reservation {
  readonly claimId: string
  readonly count: number
}

/** Deliveries that had started this long before the ledger was written. */
export interface Starts {
  readonly ageMs: number
  readonly count: number
}

export interface PermitLedger {
  readonly writtenAtWallMs: number
  /** By `partitionKey`. */
  readonly reservations: ReadonlyMap<string, Reservation>
  /** The starts within the rate limit's interval, oldest first. */
  readonly starts: readonly Starts[]
}

/** Without `ledger`, the record is a tombstone. */
export interface PermitRecord {
  readonly type: 'permits'
  readonly groupId: string
  readonly ledger?: PermitLedger
}

/** The prefix of the key. Older releases skip it. */
export const permitRecordType = 1110
const version = 0
/** With more entries, neighbors are merged, which counts a start for up to 1/32 of the interval too long. */
const startsCountMax = 65
/** A new coordinator trusts wall clocks to agree within this time. */
const clockSkewMs = 60_000

/**
 * How long ago another coordinator wrote a record, at least. Its monotonic clock cannot be compared with this one's, and
 * wall clocks are trusted only for long intervals.
 */
export function foreignAgeMs(
  { writtenAtWallMs }: Pick<PermitLedger, 'writtenAtWallMs'>,
  intervalMs: number,
  wallMs: number,
): number {
  return intervalMs > clockSkewMs ? Math.max(0, wallMs - writtenAtWallMs - clockSkewMs) : 0
}

/** Returns the starts that are within the interval after `elapsedMs` more, followed by `count` new ones. */
export function advanceStarts(
  starts: readonly Starts[],
  { elapsedMs, intervalMs, count }: Readonly<Record<'elapsedMs' | 'intervalMs' | 'count', number>>,
): readonly Starts[] {
  const kept = starts
    .map((one) => ({ ageMs: one.ageMs + elapsedMs, count: one.count }))
    .filter(({ ageMs }) => ageMs <= intervalMs)
  if (count > 0) kept.push({ ageMs: 0, count })
  if (kept.length <= startsCountMax) return kept
  const spanOf = (index: number): number =>
    (kept[index - 1]?.ageMs ?? Infinity) - (kept[index + 1]?.ageMs ?? -Infinity)
  let closest = 1
  for (const index of kept.keys()) if (spanOf(index) < spanOf(closest)) closest = index
  const [older, younger] = kept.slice(closest)
  if (older !== undefined && younger !== undefined) younger.count += older.count
  return kept.toSpliced(closest, 1)
}

export function encodePermits({ groupId, ledger }: PermitRecord): KeyedRecord {
  const key = new ByteWriter().int16(permitRecordType).text(groupId).finish()
  if (ledger === undefined) return { key }
  const to = new ByteWriter().int8(version).varint(ledger.writtenAtWallMs)
  to.varint(ledger.reservations.size)
  for (const [partition, { claimId, count }] of ledger.reservations)
    to.text(partition).text(claimId).varint(count)
  to.varint(ledger.starts.length)
  for (const { ageMs, count } of ledger.starts) to.varint(ageMs).varint(count)
  return { key, value: to.finish() }
}

/** `key` is positioned after the record type. Throws `MalformedBytesError`. */
export function decodePermits(key: ByteReader, value: Uint8Array | undefined): PermitRecord {
  const record = { type: 'permits', groupId: key.text() } as const
  if (value === undefined) return record
  const from = new ByteReader(value)
  if (from.int8() !== version) throw new MalformedBytesError('unknown permits of a share group')
  const writtenAtWallMs = from.varint()
  const reservations = Array.from(
    { length: from.count(3) },
    () => [from.text(), { claimId: from.text(), count: from.varint() }] as const,
  )
  const starts = Array.from({ length: from.count(2) }, () => ({
    ageMs: from.varint(),
    count: from.varint(),
  }))
  return { ...record, ledger: { writtenAtWallMs, reservations: new Map(reservations), starts } }
}
