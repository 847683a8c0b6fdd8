/**
 * The replication state machine of one partition on one broker: leader, follower or idle, according to the committed
 * metadata. The broker feeds it images, fetch results and failures. It decides whether the broker may append, how far
 * clients may read, and which error a misdirected request gets. It lives as long as the log is open.
 *
 * Invariants:
 * - The replica leads only if the image contains this incarnation's broker registration. It never leads an epoch in
 *   which a write failed, or which an earlier incarnation may have led.
 * - The replica does not follow until an image contains that registration. Only then is it known whether the log is
 *   left over from an earlier assignment and must be deleted, and the leader would rely on any offset reported sooner.
 * - The leader epoch and the partition epoch never decrease.
 * - The high watermark decreases only through truncation, and is at least the log start offset.
 */
import { assert } from '../../../base/assert.ts'
import { offset, type Epoch, type NodeId, type Offset } from '../../../base/id.ts'
import {
  type PartitionRegistration,
  lossCountOf,
} from '../../../cluster/metadata/core/image/image.ts'
import { Leader } from './leader.ts'
import { type LogView } from './log-view.ts'
import { type CommittedPrefix } from './replica-checkpoint.ts'

export interface FollowedLeader {
  readonly leaderId: NodeId
  readonly leaderEpoch: Epoch
}

/** The partition's state in a metadata image. */
export interface PartitionUpdate {
  readonly registration: PartitionRegistration
  readonly minIsrCount: number
  /**
   * Whether the image contains this incarnation's broker registration. At startup a broker first replays older images,
   * which it must not act on.
   */
  readonly isUpToDate: boolean
  readonly nowMs: number
}

/** The result of validating a request's leader epoch. */
export type EpochVerdict =
  | 'right'
  | 'NOT_LEADER_OR_FOLLOWER'
  | 'FENCED_LEADER_EPOCH'
  | 'UNKNOWN_LEADER_EPOCH'

export class Partition {
  readonly #localId: NodeId
  readonly #log: LogView
  #registration: PartitionRegistration | undefined
  #leader: Leader | undefined
  #following: FollowedLeader | undefined
  #highWatermark: Offset
  /** The highest leader epoch in which this replica must not append as leader. */
  #retiredEpoch = -1
  #hasFollowed = false
  /** With `#lossCount`, the `CommittedPrefix`. Unlike the high watermark, it survives a restart. */
  #committedTo: number
  #lossCount: number
  /** The committed prefix when a leader was found to lack a part of it. */
  #diverged: CommittedPrefix | undefined

  constructor(options: {
    readonly localId: NodeId
    readonly log: LogView
    readonly committed?: CommittedPrefix | undefined
  }) {
    this.#localId = options.localId
    this.#log = options.log
    this.#highWatermark = options.log.startOffset()
    this.#committedTo = Math.min(options.committed?.endOffset ?? 0, options.log.endOffset())
    this.#lossCount = options.committed?.lossCount ?? 0
    if (options.committed?.divergedFrom !== undefined) this.#diverged = options.committed
  }

  /** Undefined unless this broker is the leader. */
  leader(): Leader | undefined {
    return this.#leader
  }

  /** Undefined unless this replica is a follower. */
  following(): FollowedLeader | undefined {
    return this.#following
  }

  /** The latest committed partition state, or undefined before the first image. */
  registration(): PartitionRegistration | undefined {
    return this.#registration
  }

  highWatermark(): Offset {
    return this.#leader?.highWatermark() ?? this.#highWatermark
  }

  /** The records that no leader may make this replica truncate. */
  committed(): CommittedPrefix {
    const known = Math.max(this.#committedTo, this.#leader?.highWatermark() ?? 0)
    const endOffset = Math.min(known, this.#log.endOffset())
    const lossCount = this.#lossCount
    const diverged = this.#diverged
    return diverged?.endOffset === endOffset && diverged.lossCount === lossCount
      ? diverged
      : { endOffset, lossCount }
  }

  /**
   * Records that the leader lacks the committed records from this offset on. That ends with an unclean election, or when
   * this replica leads or commits further records.
   */
  diverge(divergedFrom: number): void {
    this.#diverged = { ...this.committed(), divergedFrom }
  }

  /** Applies the latest committed state. Returns true if the role or the leader epoch changed. */
  replay(update: PartitionUpdate): boolean {
    const { registration } = update
    const before = this.#registration
    assert(
      before === undefined ||
        (registration.partitionEpoch >= before.partitionEpoch &&
          registration.leaderEpoch >= before.leaderEpoch),
      'the leader epoch or partition epoch decreased',
    )
    this.#registration = registration
    const isNamedLeader = registration.leader === this.#localId
    if (isNamedLeader && !update.isUpToDate) this.#retireEpoch(registration.leaderEpoch)
    const leads = isNamedLeader && registration.leaderEpoch > this.#retiredEpoch
    if (leads && this.#leader !== undefined && this.#leadsEpoch(registration.leaderEpoch)) {
      this.#leader.replay(registration, update.minIsrCount, update.nowMs)
      return false
    }
    const following = update.isUpToDate ? followingOf(registration, this.#localId) : undefined
    const wasSame = !leads && this.#leader === undefined && this.#follows(following)
    this.#endLeadership()
    if (update.isUpToDate && lossCountOf(registration) !== this.#lossCount) {
      this.#lossCount = lossCountOf(registration)
      this.#committedTo = 0
    }
    if (leads) this.#diverged = undefined
    if (leads) this.#becomeLeader(update)
    else this.#following = following
    this.#hasFollowed = !leads && (this.#hasFollowed || following !== undefined)
    return !wasSame
  }

  /**
   * Ends leadership of the current epoch after a write failed or may have failed. Returns true if this broker was
   * leader.
   */
  storageFailed(): boolean {
    const epoch = this.#registration?.leaderEpoch
    if (epoch !== undefined && this.#registration?.leader === this.#localId)
      this.#retireEpoch(epoch)
    if (this.#leader === undefined) return false
    this.#endLeadership()
    return true
  }

  /** Checks that this broker is the leader, and that the request's leader epoch, if it has one, is current. */
  checkEpoch(leaderEpoch: Epoch | undefined): EpochVerdict {
    const known = this.#registration?.leaderEpoch
    if (leaderEpoch !== undefined && known !== undefined) {
      if (leaderEpoch < known) return 'FENCED_LEADER_EPOCH'
      if (leaderEpoch > known) return 'UNKNOWN_LEADER_EPOCH'
    }
    return this.#leader === undefined ? 'NOT_LEADER_OR_FOLLOWER' : 'right'
  }

  /** Applies the high watermark of a fetch response, after its records were appended. Returns true if it advanced. */
  updateFollowerHighWatermark(highWatermark: Offset): boolean {
    if (this.#leader !== undefined) return false
    const end = this.#log.endOffset()
    const known = highWatermark < end ? highWatermark : end
    if (known > this.#committedTo) this.#committedTo = known
    if (known <= this.#highWatermark) return false
    this.#highWatermark = known
    return true
  }

  /** Clamps the high watermark to the log, which may have become shorter. */
  truncated(): void {
    assert(this.#leader === undefined, 'a leader truncated its log')
    this.#committedTo = this.committed().endOffset
    const clamped = Math.min(this.#highWatermark, this.#log.endOffset())
    this.#highWatermark = offset(Math.max(clamped, this.#log.startOffset()))
  }

  #leadsEpoch(epoch: Epoch): boolean {
    return this.#leader?.registration().leaderEpoch === epoch
  }

  #follows(next: FollowedLeader | undefined): boolean {
    return (
      next?.leaderId === this.#following?.leaderId &&
      next?.leaderEpoch === this.#following?.leaderEpoch
    )
  }

  #becomeLeader(update: PartitionUpdate): void {
    // The follower's high watermark included writes in flight, and the log may have been reopened without them.
    this.truncated()
    this.#following = undefined
    this.#leader = new Leader({
      localId: this.#localId,
      log: this.#log,
      registration: update.registration,
      minIsrCount: update.minIsrCount,
      highWatermark: this.#highWatermark,
      hasFollowed: this.#hasFollowed,
      nowMs: update.nowMs,
    })
  }

  #endLeadership(): void {
    if (this.#leader === undefined) return
    this.#committedTo = this.committed().endOffset
    this.#highWatermark = this.#leader.highWatermark()
    this.#leader = undefined
  }

  #retireEpoch(epoch: Epoch): void {
    this.#retiredEpoch = Math.max(this.#retiredEpoch, epoch)
  }
}

function followingOf(
  registration: PartitionRegistration,
  localId: NodeId,
): FollowedLeader | undefined {
  const { leader: leaderId, leaderEpoch, replicas } = registration
  if (leaderId === undefined || leaderId === localId || !replicas.includes(localId))
    return undefined
  return { leaderId, leaderEpoch }
}
