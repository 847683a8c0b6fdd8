/**
 * Tells requests, followers and leaders that wait for news of a partition. Whoever moves a partition calls
 * `moved` in the same turn, and `flush` at the end of it, so that one answer to a follower carries all that
 * happened. It is made before the two ends of replication, which join it later: they move partitions, too.
 */
import { type HostedPartition } from './hosted-partition.ts'
import { type Purgatory } from './purgatory.ts'

/** The followers that fetch from this broker. */
export interface WaitingFollowers {
  /** Something happened in a partition; `flush` answers whoever waits for it. */
  readonly mark: (hosted: HostedPartition) => void
  readonly flush: () => void
}

/** The leaders that this broker fetches from. */
export interface FollowedLeaders {
  /** The log ends elsewhere than its leader was told: sends the leader the new position. */
  readonly refresh: (hosted: HostedPartition) => void
}

/** Spreads news of partitions inside the broker. */
export class Announcer {
  readonly #purgatory: Purgatory
  readonly #followers: WaitingFollowers[] = []
  readonly #leaders: FollowedLeaders[] = []

  constructor(purgatory: Purgatory) {
    this.#purgatory = purgatory
  }

  /** Followers hear of what moves, from now on. */
  addFollowers(followers: WaitingFollowers): void {
    this.#followers.push(followers)
  }

  /** Leaders hear of what `refresh` is called for, from now on. */
  addLeaders(leaders: FollowedLeaders): void {
    this.#leaders.push(leaders)
  }

  /** A log's end or durable end, a high watermark, a role or an epoch moved. */
  moved(hosted: HostedPartition): void {
    this.#purgatory.moved(hosted)
    for (const followers of this.#followers) followers.mark(hosted)
  }

  /** A read waits for the followers' confirmation: they are asked now. */
  askFollowers(hosted: HostedPartition): void {
    for (const followers of this.#followers) followers.mark(hosted)
    this.flush()
  }

  /** Answers the followers that have news now. */
  flush(): void {
    for (const followers of this.#followers) followers.flush()
  }

  /**
   * A log moved outside the turn of the stream that fetches it, or can be fetched again: its leader hears of
   * it at once.
   */
  refresh(hosted: HostedPartition): void {
    for (const leaders of this.#leaders) leaders.refresh(hosted)
  }
}
