/**
 * The keys that one share-partition uses, in an ordered queue with priority levels. A key has a partition in each
 * level, so the share coordinator arbitrates (`key-arbiter.ts`). The leader acquires optimistically, and the save that
 * precedes every delivery says whether the key was free. If it was not, the record is withheld until it is.
 *
 * Invariant: a record is delivered only after a save that contains its lock has found its key free.
 */
import { offset } from '../../../../base/id.ts'
import { type KeyLock } from '../api/share-groups.ts'
import { type Holder } from './open-ranges.ts'
import { type SharePartition, type ShareRules } from './share-partition.ts'

/** The lock of one acquired record. */
export interface KeyClaim extends KeyLock {
  status: 'requested' | 'granted' | 'busy' | 'withheld'
}

/** How often the leader checks the keys of withheld records. Such a check stores nothing. */
const pollMs = 50
const hashCount = 2 ** 48

export class KeyLocks {
  readonly #state: SharePartition
  /** By offset. */
  readonly #claims = new Map<number, KeyClaim>()
  /** The claims of the save in flight. */
  #sent: readonly KeyClaim[] = []
  #pollAtMs = Infinity

  constructor(state: SharePartition, saved: readonly KeyLock[]) {
    this.#state = state
    for (const lock of saved) this.#claims.set(lock.offset, { ...lock, status: 'granted' })
  }

  /** When a save is due for the withheld records, or Infinity if there are none. */
  get pollAtMs(): number {
    return this.#pollAtMs
  }

  /** Claims the key of a record that was just acquired. `queueHash` separates the queues of one group. */
  claim(at: number, queueHash: number): KeyClaim | undefined {
    const hash = this.#state.order?.keys.unblockedHashOf(at)
    if (hash === undefined) return undefined
    const claim: KeyClaim = {
      offset: offset(at),
      hash: (hash + queueHash) % hashCount,
      status: 'requested',
    }
    this.#claims.set(at, claim)
    return claim
  }

  /** Returns the locks to store with the state, and the keys to check. */
  beginSave(nowMs: number): Readonly<Record<'stored' | 'requested', readonly KeyLock[]>> {
    for (const [at, { status }] of this.#claims)
      if (status !== 'withheld' && !this.#state.isHeld(at)) this.#claims.delete(at)
    const claims = [...this.#claims.values()]
    const stored = claims.filter(({ status }) => status !== 'withheld')
    this.#sent = claims.filter(({ status }) => status === 'requested' || status === 'withheld')
    this.#pollAtMs = stored.length < claims.length ? nowMs + pollMs : Infinity
    return { stored, requested: this.#sent.map((one) => ({ offset: one.offset, hash: one.hash })) }
  }

  /** Called after a successful save. Returns whether withheld records have become available. */
  completeSave(busyOffsets: readonly number[]): boolean {
    if (this.#sent.length === 0) return false
    const busy = new Set(busyOffsets)
    const freed: number[] = []
    for (const claim of this.#sent) {
      const at = claim.offset
      if (claim.status === 'requested') claim.status = busy.has(at) ? 'busy' : 'granted'
      else if (!busy.has(at) && this.#claims.get(at) === claim) freed.push(at)
    }
    for (const at of freed) this.#claims.delete(at)
    this.#state.order?.setWithheld(freed, false)
    return freed.length > 0
  }

  /** Takes back the records of an acquisition whose keys were not granted, and returns their offsets, ascending. */
  withhold(claims: readonly KeyClaim[], holder: Holder, rules: ShareRules): readonly number[] {
    const denied = claims.filter(({ status }) => status !== 'granted')
    const current = denied.filter((claim) => this.#claims.get(claim.offset) === claim)
    for (const claim of current) {
      claim.status = 'withheld'
      this.#state.acknowledge(
        { first: claim.offset, last: claim.offset, type: 'return' },
        holder,
        rules,
      )
      this.#pollAtMs = 0
    }
    this.#state.order?.setWithheld(
      current.map((claim) => claim.offset),
      true,
    )
    return denied.map((claim) => claim.offset)
  }
}
