/**
 * Keeps producer state within its budget: chooses the producers to forget, and decides whether to admit a new one.
 * Forgetting a producer that later retries a batch duplicates that batch. Only producers that have been idle for
 * `retryWindowMs` are therefore candidates. A client may retry for longer, so a flood of producers must also push out
 * its own kind and no others.
 *
 * Producers are pooled by what every replica knows from the log, and the largest pools shrink first.
 */
import {
  shortLivedProducerIdMin,
  transactionalProducerIdMin,
} from '../../../../protocol/core/api/producer-ids.ts'
import { hasShare } from '../../../../base/fair-share.ts'

/** How long after its last batch a producer may still retry it: the longest default delivery timeout, librdkafka's. */
export const retryWindowMs = 300_000
/** The memory of one producer in one partition, with its share of the snapshots. */
export const producerBytes = 512
/** Keeps a partition's snapshot, which is encoded in one turn of the event loop, at about a megabyte. */
export const partitionProducerCountMax = 20_000
/** From either count on, eviction starts in the background, so that partitions rarely reach their limit in the same turn. */
export const crowdedCounts: ProducerCounts = { count: 17_500, shortLivedCount: 7500 }
/** What a crowded partition keeps. */
export const keptCounts: ProducerCounts = { count: 15_000, shortLivedCount: 5000 }
/** An eviction frees this fraction of the budget, so that its scan is rare. */
const evictedFraction = 1 / 8
/** Short-lived producers keep this fraction of a limit, so that their own prompt retries are still deduplicated. */
const shortLivedFraction = 1 / 8
/** The first producers to arrive in a partition stay, because they were there before the flood. They still expire. */
const incumbentFraction = 1 / 4

/** Lets a user with many client IDs take three quarters of what one client ID takes half of. */
const userWeight = 1 / 3
const clientIdLength = 100

export function isShortLived(producerId: number): boolean {
  return producerId >= shortLivedProducerIdMin && producerId < transactionalProducerIdMin
}

/** Returns the highest level such that the counts, each capped at it, add up to at most `total`. */
function fairLevel(counts: readonly number[], total: number): number {
  let left = Math.max(0, total)
  for (const [index, count] of Float64Array.from(counts).sort().entries()) {
    const level = Math.floor(left / (counts.length - index))
    if (count > level) return level
    left -= count
  }
  return Infinity
}

/** A producer has `returned` if it wrote again after another one, and is `steady` once it has all its sequence ranges. */
export type ProducerActivity = 'once' | 'returned' | 'steady'

class Pool {
  readonly ids: number[] = []
  readonly seenAtMs: number[] = []

  /** The least recently seen producers after the incumbents, which come first in `ids`. */
  beyond(keptCount: number): readonly number[] {
    const { ids, seenAtMs } = this
    if (ids.length <= keptCount) return []
    const from = Math.floor(keptCount * incumbentFraction)
    return ids
      .map((_, index) => index)
      .slice(from)
      .sort((one, other) => (seenAtMs[one] ?? 0) - (seenAtMs[other] ?? 0))
      .slice(0, ids.length - keptCount)
      .map((index) => ids[index] ?? -1)
  }
}

/** The producers of one partition that may be evicted. */
export class EvictionCandidates {
  readonly #shortLived = { once: new Pool(), returned: new Pool(), steady: new Pool() }
  readonly #idempotent = { once: new Pool(), returned: new Pool(), steady: new Pool() }
  readonly #transactional = new Pool()

  /** Call in the order in which the producers first wrote. */
  add(id: number, seenAtMs: number, activity: ProducerActivity): void {
    const pools = isShortLived(id) ? this.#shortLived : this.#idempotent
    const pool = id >= transactionalProducerIdMin ? this.#transactional : pools[activity]
    pool.ids.push(id)
    pool.seenAtMs.push(seenAtMs)
  }

  /** Returns the IDs to evict so that `keptCount` remain, of which at most `shortLivedKeptCount` are short-lived. */
  plan(keptCount: number, shortLivedKeptCount: number): readonly number[] {
    const shortLived = Object.values(this.#shortLived)
    const others = [...Object.values(this.#idempotent), this.#transactional]
    const shortLivedCount = Math.min(
      sizeOf(shortLived),
      shortLivedKeptCount,
      Math.max(keptCount - sizeOf(others), Math.floor(keptCount * shortLivedFraction)),
    )
    return [...shrink(shortLived, shortLivedCount), ...shrink(others, keptCount - shortLivedCount)]
  }
}

function sizeOf(pools: readonly Pool[]): number {
  return pools.reduce((sum, { ids }) => sum + ids.length, 0)
}

function shrink(pools: readonly Pool[], keptCount: number): readonly number[] {
  const level = fairLevel(
    pools.map(({ ids }) => ids.length),
    keptCount,
  )
  return pools.flatMap((pool) => pool.beyond(level))
}

export interface ProducerCounts {
  readonly count: number
  readonly shortLivedCount: number
}

/** Divides a broker's budget: returns how many producers, and how many short-lived ones, any partition may keep. */
export function planProducerLevels(
  partitions: readonly ProducerCounts[],
  budgetCount: number,
): ProducerCounts {
  const keptCount = Math.floor(budgetCount * (1 - evictedFraction))
  const otherCount = partitions.reduce((sum, each) => sum + each.count - each.shortLivedCount, 0)
  const shortLivedCount = fairLevel(
    partitions.map((each) => each.shortLivedCount),
    Math.max(keptCount - otherCount, keptCount * shortLivedFraction),
  )
  const counts = partitions.map(
    (each) => each.count - Math.max(0, each.shortLivedCount - shortLivedCount),
  )
  return { count: fairLevel(counts, keptCount), shortLivedCount }
}

/** A limit on the producers that cannot be evicted: that of a broker, or of one partition. */
interface ProducerLimit {
  readonly name: string
  readonly usedCount: number
  readonly countMax: number
}

/** `user` is undefined without authentication, since all clients would then share it. */
interface ProducerOwner {
  readonly user: string | undefined
  readonly clientId: string
}

/**
 * Decides whether a leader takes on another producer. A producer that may still retry a batch is never evicted, so when
 * those fill a limit, new ones have to wait. The clients that added the most wait first.
 */
export class ProducerAdmission {
  /** The producers that each owner added to a limit that was half full, in this retry window and the previous one. */
  #current = new Map<string, number>()
  #previous = new Map<string, number>()
  #rotatedAtMs = -Infinity

  /** Counts the producer if it is admitted. Otherwise returns the limit that rejects it. */
  admit(
    { user, clientId }: ProducerOwner,
    limits: readonly ProducerLimit[],
    nowMs: number,
  ): ProducerLimit | undefined {
    this.advance(nowMs)
    const keys: string[] = []
    for (const limit of limits) {
      const { name, usedCount, countMax } = limit
      if (usedCount < countMax / 2) continue
      const ofClient = JSON.stringify([name, user, clientId.slice(0, clientIdLength)])
      const ofUser = JSON.stringify([name, user])
      const ownCount = Math.max(this.#countOf(ofClient), this.#countOf(ofUser) * userWeight)
      if (!hasShare(ownCount, usedCount, countMax)) return limit
      keys.push(ofClient)
      if (user !== undefined) keys.push(ofUser)
    }
    for (const key of keys) this.#current.set(key, (this.#current.get(key) ?? 0) + 1)
    return undefined
  }

  /** Forgets old admissions. */
  advance(nowMs: number): void {
    const ageMs = nowMs - this.#rotatedAtMs
    if (ageMs < retryWindowMs) return
    this.#previous = ageMs < 2 * retryWindowMs ? this.#current : new Map<string, number>()
    this.#current = new Map()
    this.#rotatedAtMs = nowMs
  }

  #countOf(key: string): number {
    return (this.#current.get(key) ?? 0) + (this.#previous.get(key) ?? 0)
  }
}
