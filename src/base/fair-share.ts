/**
 * The rules by which principals share a bounded table, so that none can fill it, or push out the entries of the others.
 */
import { assert } from './assert.ts'

/** This many principals stay listed without slots, because a small `Map` reallocates its table on each deletion. */
const idleCountMax = 4

/**
 * Whether a principal that holds `ownCount` of the `usedCount` slots in use may take another. It must hold fewer than
 * are free, so the first principal can take half of the table, the second half of the rest, and so on.
 */
export function hasShare(ownCount: number, usedCount: number, countMax: number): boolean {
  return ownCount < countMax - usedCount
}

/** Counts the slots that each principal holds in a table whose entries are kept elsewhere. */
export class FairShare {
  readonly #countMax: number
  readonly #counts = new Map<string, number>()
  #usedCount = 0

  constructor(countMax: number) {
    this.#countMax = countMax
  }

  /** Whether the principal may take `count` more slots. */
  admits(principal: string, count = 1): boolean {
    const ownCount = this.#counts.get(principal) ?? 0
    return hasShare(ownCount + count - 1, this.#usedCount + count - 1, this.#countMax)
  }

  /** Takes slots without checking `admits`. The caller must release them. */
  take(principal: string, count = 1): void {
    this.#counts.set(principal, (this.#counts.get(principal) ?? 0) + count)
    this.#usedCount += count
  }

  release(principal: string, count = 1): void {
    const ownCount = (this.#counts.get(principal) ?? 0) - count
    assert(ownCount >= 0, 'a principal released more slots than it holds')
    if (ownCount === 0 && this.#counts.size > idleCountMax) this.#counts.delete(principal)
    else this.#counts.set(principal, ownCount)
    this.#usedCount -= count
  }
}

/**
 * Returns the entry to evict: the first of the owner that has the most. On a tie, the owner with the earliest entry
 * loses it.
 */
export function firstOfBusiest<T>(
  entries: Iterable<T>,
  ownerOf: (entry: T) => unknown,
): T | undefined {
  const owners = new Map<unknown, { readonly first: T; count: number }>()
  for (const entry of entries) {
    const owner = owners.get(ownerOf(entry))
    if (owner === undefined) owners.set(ownerOf(entry), { first: entry, count: 1 })
    else owner.count += 1
  }
  let busiest: { readonly first: T; readonly count: number } | undefined
  for (const owner of owners.values()) if (owner.count > (busiest?.count ?? 0)) busiest = owner
  return busiest?.first
}
