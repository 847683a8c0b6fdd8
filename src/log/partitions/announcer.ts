/**
 * Propagates partition changes to delayed requests, fetch sessions and fetchers. Code that changes a partition calls
 * `partitionChanged` in the same turn and `flush` at the end of it, so that one response carries all changes to a
 * follower. The two sides of replication register after construction, because they also depend on this class.
 */
import { type HostedPartition } from './hosted-partition.ts'
import { type Purgatory } from './purgatory.ts'

/** The fetch sessions of this broker's followers. */
export interface WaitingFollowers {
  /** Marks a partition as changed. `flush` completes the fetches that wait for it. */
  readonly mark: (hosted: HostedPartition) => void
  readonly flush: () => void
}

/** This broker's fetchers. */
export interface FollowedLeaders {
  /** Sends the leader the partition's new position. */
  readonly refresh: (hosted: HostedPartition) => void
}

export class Announcer {
  readonly #purgatory: Purgatory
  #followers: WaitingFollowers | undefined
  #leaders: FollowedLeaders | undefined

  constructor(purgatory: Purgatory) {
    this.#purgatory = purgatory
  }

  setFollowers(followers: WaitingFollowers): void {
    this.#followers = followers
  }

  setLeaders(leaders: FollowedLeaders): void {
    this.#leaders = leaders
  }

  /** Reports a change of the log end offset, durable offset, high watermark, role or epoch. */
  partitionChanged(hosted: HostedPartition): void {
    this.#purgatory.checkAndComplete(hosted)
    this.#followers?.mark(hosted)
  }

  /** Prompts the followers to confirm the leader epoch, because a read is waiting for that. */
  requestConfirmations(hosted: HostedPartition): void {
    this.#followers?.mark(hosted)
    this.flush()
  }

  /** Completes the follower fetches that have updates. */
  flush(): void {
    this.#followers?.flush()
  }

  /**
   * Sends the leader a new position immediately, after the log changed outside its fetcher or became writable again.
   */
  refresh(hosted: HostedPartition): void {
    this.#leaders?.refresh(hosted)
  }
}
