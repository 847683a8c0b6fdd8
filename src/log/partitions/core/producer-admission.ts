/**
 * Decides whether a leader takes on another producer. A producer that may still retry a batch is never evicted, so when
 * those fill a limit, new ones have to wait. The clients that added the most wait first.
 */
import { hasShare } from '../../../base/fair-share.ts'
import { retryWindowMs } from './producer-eviction.ts'

/** A limit on the producers that cannot be evicted: that of a broker, or of one partition. */
export interface ProducerLimit {
  readonly name: string
  readonly usedCount: number
  readonly countMax: number
}

/** `user` is undefined without authentication, since all clients would then share it. */
export interface ProducerOwner {
  readonly user: string | undefined
  readonly clientId: string
}

/** Lets a user with many client IDs take three quarters of what one client ID takes half of. */
const userWeight = 1 / 3
const clientIdLength = 100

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
