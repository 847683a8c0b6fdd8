/**
 * The leader's fetch purgatory, which holds long-poll fetches that found no new data. A fetch completes on an append,
 * when the high watermark passes the one that the fetcher knows (KIP-1166), at its deadline, or when the leader steps
 * down.
 */
import { type Offset } from '../../../base/id.ts'
import { type ReplicaKey } from '../../../protocol/core/api/quorum.ts'
import { isSameReplica } from './voter-set.ts'

export interface DelayedQuorumFetch {
  readonly requestId: number
  readonly replica: ReplicaKey
  readonly fetchOffset: Offset
  readonly highWatermark: Offset
  readonly bytesMax: number
  readonly deadlineAtMs: number
}

/** The delayed fetches, in order of arrival. */
export class FetchPurgatory {
  #waiting: DelayedQuorumFetch[] = []

  /** The earliest deadline, or `Infinity` if no fetch is waiting. */
  nextDeadlineMs(): number {
    return this.#waiting.reduce((least, one) => Math.min(least, one.deadlineAtMs), Infinity)
  }

  /** Adds a fetch. Removes and returns any earlier fetch from the same replica, which the caller must complete. */
  add(fetch: DelayedQuorumFetch): readonly DelayedQuorumFetch[] {
    const earlier = this.#take((one) => isSameReplica(one.replica, fetch.replica))
    this.#waiting.push(fetch)
    return earlier
  }

  /** Removes and returns the fetches for which there are new records or a higher high watermark. */
  takeSatisfied(log: {
    readonly logEndOffset: Offset
    readonly highWatermark: Offset
  }): readonly DelayedQuorumFetch[] {
    return this.#take(
      (one) => one.fetchOffset < log.logEndOffset || one.highWatermark < log.highWatermark,
    )
  }

  /** Removes and returns the fetches whose deadline has passed. */
  takeExpired(nowMs: number): readonly DelayedQuorumFetch[] {
    return this.#take((one) => one.deadlineAtMs <= nowMs)
  }

  takeAll(): readonly DelayedQuorumFetch[] {
    return this.#take(() => true)
  }

  #take(matches: (fetch: DelayedQuorumFetch) => boolean): readonly DelayedQuorumFetch[] {
    if (this.#waiting.length === 0) return []
    const taken = this.#waiting.filter(matches)
    if (taken.length > 0) this.#waiting = this.#waiting.filter((one) => !taken.includes(one))
    return taken
  }
}
