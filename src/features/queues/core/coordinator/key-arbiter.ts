/**
 * Enforces the limits of each key across all partitions of a group (`key-locks.ts` is the leader's side).
 *
 * Invariants, which hold through any failover because the save that requests a lock also stores it:
 * - A key is granted only while the stored states have fewer locks on it than the group allows.
 * - A key is granted only while its starts within the interval, and its locks that may yet start, stay within its rate.
 *
 * Who waits is kept only in memory.
 */
import { type Moment } from '../../../../base/ages.ts'
import { partitionKey } from '../../../../base/id.ts'
import { RecentMap } from '../../../../base/recent-map.ts'
import {
  type BusyKeys,
  type KeyLock,
  type KeyRate,
  type SaveShareStateRequest,
} from '../api/share-groups.ts'
import { decodeShare } from '../partition/saved-share.ts'
import {
  type KeyAccount,
  KeyRates,
  type KeyStartsRecord,
  type KeyStartsTable,
} from './key-starts.ts'
import { type Starts } from './permit-ledger.ts'
import { type StoredRecord } from './share-state-machine.ts'

type Save = SaveShareStateRequest['partitions'][number]
/** The locks of one state, by hash. */
type LockCounts = Map<number, { heldCount: number; unstartedCount: number }>

interface Waiter {
  /** The records that it was granted, divided by its level's weight. The lowest goes next, so none starves. */
  served: number
  readonly weight: number
  /** 0 once its request is granted. It keeps its place, because it will probably ask again. */
  wantedCount: number
  /** When it is expected to repeat its request. */
  askedAtMs: number
}

/** One partition's request for one key. */
interface Turn {
  readonly freeCount: number
  readonly wantedCount: number
  /** How many of the wanted records the partition has acquired. For the others it only checks the key. */
  readonly acquiredCount: number
  readonly nowMs: number
  readonly waitMs: number
}

/** A group while one request is decided. */
interface Draft extends KeyAccount {
  /** By `partitionKey`. */
  readonly counts: Map<string, LockCounts>
  /** The keys that have started records in this request. */
  readonly started: Map<number, { readonly starts: readonly Starts[]; readonly intervalMs: number }>
}

/** A leader repeats its request many times within this. One whose record no member fetches loses its place. */
const waiterTtlMs = 1000
/** How far a partition that has asked for little may fall behind. It cannot save up more turns than that. */
const servedLagMax = 4
/** Beyond this, the keys that were requested longest ago forget who waits. */
const contendedKeysMax = 20_000

export class KeyArbiter {
  readonly rates = new KeyRates()
  readonly #counts = new WeakMap<Uint8Array, LockCounts>()
  /** By hash and group, then by `partitionKey`. */
  readonly #lines = new RecentMap<string, Map<string, Waiter>>(contendedKeysMax)

  /** Decides a valid save that is not yet replayed: the records of its starts, and the requests that must wait. */
  decide(
    stored: { readonly states: ReadonlyMap<string, StoredRecord>; readonly table: KeyStartsTable },
    { groupId, partitions }: SaveShareStateRequest,
    now: Moment,
  ): { readonly records: readonly KeyStartsRecord[]; readonly busyKeys: readonly BusyKeys[] } {
    const { states, table } = stored
    const draft: Draft = { table, groupId, now, counts: new Map(), started: new Map() }
    const acquired = partitions.map((save) => {
      const before = states.get(partitionKey(save))?.value
      if (before?.claimId !== save.claimId || save.sequence < before.sequence) return undefined
      const { locks = [], rate, starts = [] } = save.keyRequests ?? {}
      if (rate !== undefined && save.sequence > before.sequence)
        this.#addStarts(draft, starts, rate)
      const requested = new Set(locks.map(({ offset }) => offset))
      const all = locksOf(save.state)
      draft.counts.set(
        partitionKey(save),
        countByHash(all.filter(({ offset }) => !requested.has(offset))),
      )
      return new Set(all.map(({ offset }) => offset))
    })
    for (const [key, { value }] of states)
      draft.counts.getOrInsertComputed(key, () => this.#countsOf(value.state))
    const busyKeys = partitions.map((save, index) => this.#grant(draft, save, acquired[index]))
    const records = [
      ...this.rates.planExpiry(draft).filter(({ hash }) => !draft.started.has(hash)),
      ...Array.from(draft.started, ([hash, value]) => this.rates.recordOf(draft, hash, value)),
    ]
    return { records, busyKeys }
  }

  #addStarts(draft: Draft, hashes: readonly number[], { intervalMs }: KeyRate): void {
    for (const [hash, { length: count }] of Map.groupBy(hashes, (one) => one)) {
      const earlier = draft.started.get(hash)?.starts
      const starts = earlier
        ? [...earlier, { ageMs: 0, count }]
        : this.rates.startsOf(draft, hash, intervalMs, count)
      draft.started.set(hash, { intervalMs, starts })
    }
  }

  /** `acquired` has the offsets of the state's locks, and is undefined if the save is outdated. */
  #grant(draft: Draft, save: Save, acquired: ReadonlySet<number> | undefined): BusyKeys {
    const { locks = [], rate } = save.keyRequests ?? {}
    if (acquired === undefined) return { offsets: locks.map(({ offset }) => offset) }
    const busy: { readonly offset: KeyLock['offset']; readonly waitMs: number }[] = []
    for (const [hash, wanted] of Map.groupBy(locks, (lock) => lock.hash)) {
      const [held, checked] = [
        wanted.filter(({ offset }) => acquired.has(offset)),
        wanted.filter(({ offset }) => !acquired.has(offset)),
      ]
      const { freeCount, waitMs } = this.#roomOf(draft, hash, save)
      const grantedCount = this.#takeTurn(`${hash} ${draft.groupId}`, save, {
        freeCount,
        wantedCount: wanted.length,
        acquiredCount: held.length,
        nowMs: draft.now.nowMs,
        waitMs,
      })
      for (const { offset } of [...held, ...checked].slice(grantedCount))
        busy.push({ offset, waitMs })
      const own = draft.counts.get(partitionKey(save))
      const count = Math.min(grantedCount, held.length)
      if (own !== undefined) addLocks(own, hash, count, true)
    }
    const offsets = busy.map(({ offset }) => offset)
    return rate && busy.length > 0
      ? { offsets, waitsMs: busy.map(({ waitMs }) => waitMs) }
      : { offsets }
  }

  /** `waitMs` is how long the key's starts alone keep it at its limit. */
  #roomOf(draft: Draft, hash: number, save: Save): Pick<Turn, 'freeCount' | 'waitMs'> {
    const { concurrency = 1, rate } = save.keyRequests ?? {}
    let [heldCount, unstartedCount] = [0, 0]
    for (const counts of draft.counts.values()) {
      const used = counts.get(hash)
      heldCount += used?.heldCount ?? 0
      unstartedCount += used?.unstartedCount ?? 0
    }
    const freeCount = concurrency === 0 ? Infinity : concurrency - heldCount
    if (rate === undefined) return { freeCount, waitMs: 0 }
    if (draft.table.isFull(draft.groupId)) return { freeCount: 0, waitMs: waiterTtlMs }
    const starts =
      draft.started.get(hash)?.starts ?? this.rates.startsOf(draft, hash, rate.intervalMs)
    let [startedCount, waitMs] = [0, 0]
    for (const { ageMs, count } of starts.toReversed()) {
      startedCount += count
      if (startedCount >= rate.max && waitMs === 0) waitMs = rate.intervalMs - ageMs + 1
    }
    return { freeCount: Math.min(freeCount, rate.max - startedCount - unstartedCount), waitMs }
  }

  /**
   * How many records of the key the partition may have, after those of the partitions that are ahead of it. It stays
   * in line until it has acquired a record.
   */
  #takeTurn(name: string, save: Save, turn: Turn): number {
    const { freeCount, wantedCount, acquiredCount, nowMs, waitMs } = turn
    const known = this.#lines.get(name)
    if ((known?.size ?? 0) === 0 && freeCount >= wantedCount) return wantedCount
    const line = known ?? new Map<string, Waiter>()
    this.#lines.set(name, line)
    for (const [key, { askedAtMs }] of line) if (nowMs - askedAtMs > waiterTtlMs) line.delete(key)
    const served = Array.from(line.values(), (waiter) => waiter.served)
    const own = line.getOrInsert(partitionKey(save), {
      served: served.length === 0 ? 0 : Math.min(...served),
      weight: Math.max(1, save.priority?.weight ?? 1),
      wantedCount,
      askedAtMs: nowMs,
    })
    own.served = Math.max(own.served, Math.max(...served) - servedLagMax)
    Object.assign(own, { wantedCount, askedAtMs: nowMs + waitMs })
    const finishOf = (waiter: Waiter): number => waiter.served + 1 / waiter.weight
    const inTurn = [...line.values()].sort((left, right) => finishOf(left) - finishOf(right))
    let count = freeCount
    // A partition asks only for what it could start then, so one that waits is also left what it has fallen behind by.
    for (const ahead of inTurn.slice(0, inTurn.indexOf(own)))
      if (ahead.wantedCount > 0)
        count -= Math.max(ahead.wantedCount, Math.floor((own.served - ahead.served) * ahead.weight))
    count = Math.max(0, Math.min(count, wantedCount))
    if (Math.min(count, acquiredCount) === 0) return count
    own.served += Math.min(count, acquiredCount) / own.weight
    own.wantedCount -= count
    if (line.size === 1 && own.wantedCount === 0) line.clear()
    return count
  }

  #countsOf(state: Uint8Array): LockCounts {
    return this.#counts.getOrInsertComputed(state, () => countByHash(locksOf(state)))
  }
}

function locksOf(state: Uint8Array): readonly (KeyLock & { readonly isUnstarted: boolean })[] {
  const { open, queue } = decodeShare(state)
  const unstarted = new Set<number>()
  for (const { first, last, isUnstarted } of open)
    for (let at = first; isUnstarted === true && at <= last; at++) unstarted.add(at)
  return (queue?.keyLocks ?? []).map(({ offset, hash }) => ({
    offset,
    hash,
    isUnstarted: unstarted.has(offset),
  }))
}

function countByHash(locks: ReturnType<typeof locksOf>): LockCounts {
  const counts: LockCounts = new Map()
  for (const { hash, isUnstarted } of locks) addLocks(counts, hash, 1, isUnstarted)
  return counts
}

function addLocks(counts: LockCounts, hash: number, count: number, isUnstarted: boolean): void {
  const used = counts.getOrInsertComputed(hash, () => ({ heldCount: 0, unstartedCount: 0 }))
  used.heldCount += count
  if (isUnstarted) used.unstartedCount += count
}
