/**
 * The keys that one share-partition uses, where a key's limits span partitions: those of priority levels and of retry
 * topics. The share coordinator arbitrates (`key-arbiter.ts`). The leader acquires optimistically, and the save that
 * precedes every delivery says whether the key was free. If it was not, the record is withheld until it is.
 *
 * Invariant: a record is delivered only after a save that contains its lock has found its key free.
 */
import { offset } from '../../../../base/id.ts'
import { type BusyKeys, type KeyLock, type KeyRequests } from '../api/share-groups.ts'
import { type Holder } from './open-ranges.ts'
import { type SharePartition, type ShareRules } from './share-partition.ts'

/** The lock of one acquired record. */
export interface KeyClaim extends KeyLock {
  status: 'requested' | 'granted' | 'busy' | 'withheld'
  /** When its key is checked again, if it is withheld. */
  pollAtMs: number
}

/** How often the leader checks the keys of withheld records. Such a check stores nothing. */
const pollMs = 50
/** A key at its rate limit is checked when that ends, but at least this often. */
const pollMsMax = 60_000
const hashCount = 2 ** 48

export class KeyLocks {
  readonly #state: SharePartition
  /** By offset. */
  readonly #claims = new Map<number, KeyClaim>()
  /** The hashes of the deliveries that have started under a rate limit per key, until a save has stored them. */
  readonly #starts: number[] = []
  /** What the save in flight has. */
  #sent: { readonly claims: readonly KeyClaim[]; readonly startCount: number } = {
    claims: [],
    startCount: 0,
  }
  #pollAtMs = Infinity

  constructor(state: SharePartition, saved: readonly KeyLock[]) {
    this.#state = state
    for (const lock of saved)
      this.#claims.set(lock.offset, { ...lock, status: 'granted', pollAtMs: 0 })
  }

  /** When a save is due for the withheld records, or Infinity if there are none. */
  get pollAtMs(): number {
    return this.#pollAtMs
  }

  /** Claims the key of a record that was just acquired. `queueHash` separates the queues of one group. */
  claim(at: number, queueHash: number): KeyClaim | undefined {
    const hash = this.#state.byKey?.hashOf(at)
    if (hash === undefined) return undefined
    const claim: KeyClaim = {
      offset: offset(at),
      hash: (hash + queueHash) % hashCount,
      status: 'requested',
      pollAtMs: 0,
    }
    this.#claims.set(at, claim)
    return claim
  }

  /** Returns the locks to store with the state, and the keys to check. */
  beginSave(nowMs: number): {
    readonly stored: readonly KeyLock[]
    readonly keyRequests: KeyRequests | undefined
  } {
    const { concurrency = 1, rate } = this.#state.byKey?.settings ?? {}
    for (const { first, last } of this.#state.takeStarted())
      for (let at = first; rate !== undefined && at <= last; at++) {
        const claim = this.#claims.get(at)
        if (claim !== undefined) this.#starts.push(claim.hash)
      }
    if (rate === undefined) this.#starts.length = 0
    const stored: KeyClaim[] = []
    const sent: KeyClaim[] = []
    this.#pollAtMs = Infinity
    for (const [at, claim] of this.#claims) {
      if (claim.status === 'withheld') {
        if (claim.pollAtMs <= nowMs) {
          sent.push(claim)
          claim.pollAtMs = nowMs + pollMs
        }
        this.#pollAtMs = Math.min(this.#pollAtMs, claim.pollAtMs)
      } else if (this.#state.isHeld(at)) {
        stored.push(claim)
        if (claim.status === 'requested') sent.push(claim)
      } else this.#claims.delete(at)
    }
    const starts = [...this.#starts]
    this.#sent = { claims: sent, startCount: starts.length }
    if (sent.length + starts.length === 0) return { stored, keyRequests: undefined }
    const locks = sent.map((one) => ({ offset: one.offset, hash: one.hash }))
    const ofRate = rate && { rate, ...(starts.length > 0 && { starts }) }
    return { stored, keyRequests: { concurrency, locks, ...ofRate } }
  }

  /** Called after a successful save. Returns whether withheld records have become available. */
  completeSave({ offsets, waitsMs = [] }: BusyKeys, nowMs: number): boolean {
    const { claims, startCount } = this.#sent
    this.#starts.splice(0, startCount)
    if (claims.length === 0) return false
    const busy = new Map(offsets.map((at, index) => [at, waitsMs[index] ?? 0]))
    const freed: number[] = []
    for (const claim of claims) {
      const [at, waitMs] = [claim.offset, busy.get(claim.offset)]
      if (claim.status === 'requested') claim.status = waitMs === undefined ? 'granted' : 'busy'
      else if (waitMs === undefined && this.#claims.get(at) === claim) freed.push(at)
      if (waitMs === undefined || waitMs === 0) continue
      claim.pollAtMs = nowMs + Math.min(waitMs, pollMsMax)
      this.#pollAtMs = Math.min(this.#pollAtMs, claim.pollAtMs)
    }
    for (const at of freed) this.#claims.delete(at)
    this.#state.byKey?.setWithheld(freed, false)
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
    this.#state.byKey?.setWithheld(
      current.map((claim) => claim.offset),
      true,
    )
    return denied.map((claim) => claim.offset)
  }
}
