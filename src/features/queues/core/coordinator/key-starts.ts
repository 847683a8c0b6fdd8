/**
 * The recent starts of each key, in groups with a rate limit per key. A key has one record, which is deleted once its
 * starts have left the interval. `features/queues/core/coordinator/README.md` describes the layout.
 */
import { type Moment, timestampOf } from '../../../../base/ages.ts'
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import { type KeyedRecord } from '../../../../log/state-machine/core/state-machine.ts'
import { advanceStarts, foreignAgeMs, type Starts } from './permit-ledger.ts'

interface KeyStarts {
  readonly writtenAtWallMs: number
  readonly intervalMs: number
  /** Oldest first. */
  readonly starts: readonly Starts[]
}

/** Without `value`, the record is a tombstone. */
export interface KeyStartsRecord {
  readonly type: 'key-starts'
  readonly groupId: string
  readonly hash: number
  readonly value?: KeyStarts
}

/** The prefix of the key. */
export const keyStartsRecordType = 1111
const version = 0
/** For one partition of `__share_group_state`. A group may grow while it has less than is left. */
export const keyStartsBytesMax = 64 * 1024 * 1024
/** The most records that one decision deletes. */
const deletionCountMax = 2000

/** The replayed records. */
export class KeyStartsTable {
  bytes = 0
  /** The keys of a group are in the order of their last writes. */
  readonly groups = new Map<string, { readonly keys: Map<number, KeyStarts>; bytes: number }>()

  replay({ groupId, hash, value }: KeyStartsRecord): void {
    const group = this.groups.getOrInsertComputed(groupId, () => ({ keys: new Map(), bytes: 0 }))
    const growth = bytesOf(value) - bytesOf(group.keys.get(hash))
    group.bytes += growth
    this.bytes += growth
    group.keys.delete(hash)
    if (value !== undefined) group.keys.set(hash, value)
    else if (group.keys.size === 0) this.groups.delete(groupId)
  }

  isFull(groupId: string): boolean {
    return (this.groups.get(groupId)?.bytes ?? 0) >= keyStartsBytesMax - this.bytes
  }
}

/** The starts of one group's keys at one moment. */
export interface KeyAccount {
  readonly table: KeyStartsTable
  readonly groupId: string
  readonly now: Moment
}

/** Dates the records on this coordinator's monotonic clock, and decides their changes. */
export class KeyRates {
  readonly #writtenAtMs = new WeakMap<KeyStarts, number>()

  /** The starts of a key within the interval, followed by `count` new ones. */
  startsOf(account: KeyAccount, hash: number, intervalMs: number, count = 0): readonly Starts[] {
    const stored = account.table.groups.get(account.groupId)?.keys.get(hash)
    const elapsedMs = stored === undefined ? 0 : this.#elapsedMs(account, stored)
    return advanceStarts(stored?.starts ?? [], { elapsedMs, intervalMs, count })
  }

  recordOf(
    { groupId, now }: KeyAccount,
    hash: number,
    written: Pick<KeyStarts, 'intervalMs' | 'starts'>,
  ): KeyStartsRecord {
    const value = { writtenAtWallMs: Math.floor(timestampOf(now)), ...written }
    this.#writtenAtMs.set(value, Math.floor(now.nowMs))
    return { type: 'key-starts', groupId, hash, value }
  }

  /** Tombstones for the keys that have been idle for their interval. */
  planExpiry(account: KeyAccount): readonly KeyStartsRecord[] {
    const { table, groupId } = account
    const records: KeyStartsRecord[] = []
    for (const [hash, stored] of table.groups.get(groupId)?.keys ?? []) {
      if (this.#elapsedMs(account, stored) <= stored.intervalMs) break
      if (records.push({ type: 'key-starts', groupId, hash }) >= deletionCountMax) break
    }
    return records
  }

  /** The same for all groups, including those that no longer save. */
  planSweep(table: KeyStartsTable, now: Moment): readonly KeyStartsRecord[] {
    const records: KeyStartsRecord[] = []
    for (const groupId of table.groups.keys())
      if (records.length < deletionCountMax)
        records.push(...this.planExpiry({ table, groupId, now }))
    return records
  }

  /** Another coordinator's records are all dated at once, so that a failover delays a key by at most one interval. */
  #elapsedMs({ table, groupId, now }: KeyAccount, stored: KeyStarts): number {
    if (!this.#writtenAtMs.has(stored))
      for (const one of table.groups.get(groupId)?.keys.values() ?? [])
        this.#writtenAtMs.getOrInsertComputed(one, () =>
          Math.floor(now.nowMs - foreignAgeMs(one, one.intervalMs, now.wallMs)),
        )
    return Math.floor(now.nowMs) - (this.#writtenAtMs.get(stored) ?? Math.floor(now.nowMs))
  }
}

/** An estimate of the heap. */
function bytesOf(value: KeyStarts | undefined): number {
  return value === undefined ? 0 : 256 + 48 * value.starts.length
}

export function encodeKeyStarts({ groupId, hash, value }: KeyStartsRecord): KeyedRecord {
  const key = new ByteWriter().int16(keyStartsRecordType).text(groupId).varint(hash).finish()
  if (value === undefined) return { key }
  const to = new ByteWriter().int8(version).varint(value.writtenAtWallMs).varint(value.intervalMs)
  to.varint(value.starts.length)
  for (const { ageMs, count } of value.starts) to.varint(ageMs).varint(count)
  return { key, value: to.finish() }
}

/** `key` is positioned after the record type. Throws `MalformedBytesError`. */
export function decodeKeyStarts(key: ByteReader, value: Uint8Array | undefined): KeyStartsRecord {
  const record = { type: 'key-starts', groupId: key.text(), hash: key.varint() } as const
  if (value === undefined) return record
  const from = new ByteReader(value)
  if (from.int8() !== version) throw new MalformedBytesError('unknown starts of a key')
  const [writtenAtWallMs, intervalMs] = [from.varint(), from.varint()]
  const starts = Array.from({ length: from.count(2) }, () => ({
    ageMs: from.varint(),
    count: from.varint(),
  }))
  return { ...record, value: { writtenAtWallMs, intervalMs, starts } }
}
