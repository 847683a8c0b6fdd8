/**
 * Limits the records of one key across the priority levels of an ordered queue (`key-locks.ts` is the leader's side).
 *
 * Invariant: a key is granted only while the stored states have fewer locks on it than the group allows. That holds
 * through any failover, because the save that requests a lock also stores it. Who waits is kept only in memory.
 */
import { type Offset, partitionKey } from '../../../../base/id.ts'
import { RecentMap } from '../../../../base/recent-map.ts'
import { type KeyLock, type SaveShareStateRequest } from '../api/share-groups.ts'
import { decodeShare } from '../partition/saved-share.ts'
import { type StoredRecord } from './share-state-machine.ts'

type Save = SaveShareStateRequest['partitions'][number]
/** Locks by hash. */
type LockCounts = Map<number, number>

interface Waiter {
  /** Grows by the level's weight each time another level gets the key. The highest goes next, so none starves. */
  credit: number
  readonly weight: number
  askedAtMs: number
}

/** A leader repeats its request many times within this. One whose record no member fetches loses its place. */
const waiterTtlMs = 1000
/** Beyond this, the keys that were requested longest ago forget who waits. */
const contendedKeysMax = 20_000

export class KeyArbiter {
  readonly #counts = new WeakMap<Uint8Array, LockCounts>()
  /** By hash and group, then by `partitionKey`. */
  readonly #lines = new RecentMap<string, Map<string, Waiter>>(contendedKeysMax)

  /** Returns the requests that must wait, for each partition of a valid save that is not yet replayed. */
  decide(
    states: ReadonlyMap<string, StoredRecord>,
    { groupId, partitions }: SaveShareStateRequest,
    nowMs: number,
  ): readonly { readonly offsets: readonly Offset[] }[] {
    const counts = new Map(
      Array.from(states, ([key, { value }]) => [key, this.#countsOf(value.state)]),
    )
    const acquired = partitions.map((save) => {
      const stored = states.get(partitionKey(save))?.value
      if (stored?.claimId !== save.claimId || save.sequence < stored.sequence) return undefined
      const requested = new Set(save.keyRequests?.locks.map(({ offset }) => offset))
      const locks = locksOf(save.state)
      counts.set(
        partitionKey(save),
        countByHash(locks.filter(({ offset }) => !requested.has(offset))),
      )
      return new Set(locks.map(({ offset }) => offset))
    })
    return partitions.map((save, index) => {
      const { locks = [], concurrency = 1 } = save.keyRequests ?? {}
      const own = counts.get(partitionKey(save))
      const busy = locks.filter(({ offset, hash }) => {
        const isAcquired = acquired[index]?.has(offset)
        if (isAcquired === undefined) return true
        let usedCount = 0
        for (const each of counts.values()) usedCount += each.get(hash) ?? 0
        const request = { isFree: usedCount < concurrency, isAcquired, nowMs }
        if (!this.#takeTurn(`${hash} ${groupId}`, save, request)) return true
        if (isAcquired) own?.set(hash, (own.get(hash) ?? 0) + 1)
        return false
      })
      return { offsets: busy.map(({ offset }) => offset) }
    })
  }

  /** Whether the partition may have the key. It stays in line until it has acquired its record. */
  #takeTurn(
    name: string,
    save: Save,
    {
      isFree,
      isAcquired,
      nowMs,
    }: { readonly isFree: boolean; readonly isAcquired: boolean; readonly nowMs: number },
  ): boolean {
    const known = this.#lines.get(name)
    if (known === undefined && isFree) return true
    const line = known ?? new Map<string, Waiter>()
    this.#lines.set(name, line)
    const weight = Math.max(1, save.priority?.weight ?? 1)
    const own = line.get(partitionKey(save)) ?? { credit: weight, weight, askedAtMs: nowMs }
    own.askedAtMs = nowMs
    line.set(partitionKey(save), own)
    for (const [key, { askedAtMs }] of line) if (nowMs - askedAtMs > waiterTtlMs) line.delete(key)
    const next = [...line.values()].reduce((best, one) => (one.credit > best.credit ? one : best))
    if (!isFree || next !== own) return false
    if (!isAcquired) return true
    line.delete(partitionKey(save))
    for (const waiter of line.values()) waiter.credit += waiter.weight
    return true
  }

  #countsOf(state: Uint8Array): LockCounts {
    const counts = this.#counts.get(state) ?? countByHash(locksOf(state))
    this.#counts.set(state, counts)
    return counts
  }
}

function locksOf(state: Uint8Array): readonly KeyLock[] {
  return decodeShare(state).queue?.keyLocks ?? []
}

function countByHash(locks: readonly KeyLock[]): LockCounts {
  const counts: LockCounts = new Map()
  for (const { hash } of locks) counts.set(hash, (counts.get(hash) ?? 0) + 1)
  return counts
}
