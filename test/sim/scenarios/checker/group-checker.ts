/**
 * Checks the history of one consumer group against these invariants:
 *
 * - G1 OffsetNoBack: the coordinator accepts no commit below an offset that was committed before the request was sent.
 * - G2 OneOwner: no two members own a partition at the same time, and no member commits for another member's partition.
 * - G3 NoExpiry: offsets do not expire while the group has members.
 * - G4 DurableCommit: an offset fetch returns at least the offset that was committed before it.
 * - L8 ConsumerMonotone: no member starts past an unprocessed record.
 *
 * A member owns a partition from the heartbeat response that assigns it until the member reports that it has revoked
 * it. If the member goes silent, the partition may be reassigned once the session has expired, counted from the last
 * acknowledged heartbeat, or once the connection has been down for `comeBackMs`.
 */
import { type PartitionName, type Violation } from '../../../../src/testkit/sim/history.ts'

/** One event of a group. `sentAtMs` is when the request was sent, and `atMs` is when its response arrived. */
export type GroupEvent =
  /** A heartbeat succeeded. `assigned` is the member's full assignment, and is absent if it has not changed. */
  | {
      readonly type: 'told'
      readonly member: string
      readonly sentAtMs: number
      readonly atMs: number
      readonly assigned?: readonly PartitionName[]
    }
  /** A member reports all partitions that it owns. A member that is joining or leaving owns none. */
  | {
      readonly type: 'keeps'
      readonly member: string
      readonly atMs: number
      readonly partitions: readonly PartitionName[]
      /** The member is outside the group until its next successful heartbeat. */
      readonly hasLeft: boolean
    }
  /** The coordinator accepted a commit. */
  | {
      readonly type: 'committed'
      readonly member: string
      readonly partition: PartitionName
      readonly offset: number
      readonly sentAtMs: number
      readonly atMs: number
    }
  /** The coordinator returned the committed offset. `offset` is absent if there is none. */
  | {
      readonly type: 'offset-read'
      readonly partition: PartitionName
      readonly offset?: number
      readonly sentAtMs: number
      readonly atMs: number
    }
  /** A member received its first record from a newly assigned partition. */
  | {
      readonly type: 'began'
      readonly member: string
      readonly partition: PartitionName
      readonly offset: number
    }
  /** A member finished processing a record. */
  | { readonly type: 'done'; readonly partition: PartitionName; readonly offset: number }

/** The timeouts that the group's coordinator must honor. */
export interface GroupTimeouts {
  readonly sessionTimeoutMs: number
  /** How long a member may take to heartbeat again after its connection breaks. */
  readonly comeBackMs: number
  /** How long a member may take to revoke a partition. */
  readonly rebalanceTimeoutMs: number
  /** Whether the offsets of an empty group may expire at any time. */
  readonly offsetsExpire: boolean
}

/** One period during which a member owned a partition. */
interface Ownership {
  readonly member: string
  readonly fromMs: number
  /** When the member sent its last acknowledged heartbeat. */
  reportedAtMs: number
  /** No other member may own the partition before this time. */
  untilMs: number
  /** The deadline for revoking the partition. */
  dueMs: number
  isRevoked: boolean
}

interface Commit {
  readonly member: string
  readonly sentAtMs: number
  readonly atMs: number
}

interface PartitionState {
  readonly ownerships: Ownership[]
  readonly commits: Commit[]
  /** The highest offset known to be committed, over time. */
  readonly floors: { readonly atMs: number; readonly offset: number }[]
  readonly done: Set<number>
  /** All records below this offset have been processed. */
  processedTo: number
  /** The number of commits at the time when the offset was last found to have expired. */
  expiredAfter?: number
}

type EventOf<T extends GroupEvent['type']> = Extract<GroupEvent, { readonly type: T }>

const violationCountMax = 20

export class GroupChecker {
  readonly #timeouts: GroupTimeouts
  readonly #partitions = new Map<PartitionName, PartitionState>()
  /** The earliest time at which each member's session can expire. */
  readonly #sessions = new Map<string, number>()
  /** The time since which the group has certainly not been empty. */
  #nonEmptySinceMs = Infinity
  readonly #violations: Violation[] = []

  constructor(timeouts: GroupTimeouts) {
    this.#timeouts = timeouts
  }

  /** Returns the highest offset known to be committed, or 0 if there is none. */
  committedTo(partition: PartitionName): number {
    return Math.max(0, this.#stateOf(partition).floors.at(-1)?.offset ?? 0)
  }

  observe(event: GroupEvent): void {
    switch (event.type) {
      case 'told':
        this.#onHeartbeatResponse(event)
        return
      case 'keeps':
        this.#onOwnedReport(event)
        return
      case 'committed':
        this.#onCommit(event)
        return
      case 'offset-read':
        this.#onOffsetFetch(event)
        return
      case 'began': {
        const { processedTo } = this.#stateOf(event.partition)
        if (event.offset > processedTo)
          this.#report(
            'L8',
            `${event.member} started at ${event.partition}@${event.offset}, but @${processedTo} is unprocessed`,
          )
        return
      }
      case 'done': {
        const state = this.#stateOf(event.partition)
        state.done.add(event.offset)
        while (state.done.delete(state.processedTo)) state.processedTo += 1
        return
      }
    }
  }

  /**
   * Returns all violations. Call it after the last event, because ownership periods are only final then. `brokenAtMs`
   * returns the times at which a member's connections broke.
   */
  finish(brokenAtMs: (member: string) => readonly number[] = () => []): readonly Violation[] {
    for (const { ownerships } of this.#partitions.values())
      for (const ownership of ownerships)
        this.#applyDisconnects(ownership, brokenAtMs(ownership.member))
    for (const [partition, { ownerships, commits }] of this.#partitions) {
      for (const [index, ownership] of ownerships.entries()) {
        const other = ownerships
          .slice(0, index)
          .find((before) => before.member !== ownership.member && endOf(before) > ownership.fromMs)
        if (other !== undefined && endOf(ownership) > ownership.fromMs)
          this.#report(
            'G2',
            `${ownership.member} was assigned ${partition} at ${ownership.fromMs} ms, but ${other.member} owned it until ${endOf(other)} ms`,
          )
      }
      for (const { member, sentAtMs, atMs } of commits) {
        const owner = ownerships.find(
          (ownership) =>
            ownership.member !== member && ownership.fromMs < sentAtMs && endOf(ownership) > atMs,
        )
        if (owner !== undefined)
          this.#report(
            'G2',
            `${member} committed for ${partition} at ${sentAtMs} ms, while ${owner.member} owned it`,
          )
      }
    }
    return this.#violations
  }

  /** A member that sent no heartbeat after its connection broke may lose its partitions before its session expires. */
  #applyDisconnects(ownership: Ownership, brokenAtMs: readonly number[]): void {
    const brokeAtMs = brokenAtMs.find((atMs) => atMs > ownership.reportedAtMs) ?? Infinity
    ownership.untilMs = Math.min(ownership.untilMs, brokeAtMs + this.#timeouts.comeBackMs)
  }

  #onHeartbeatResponse({ member, sentAtMs, atMs, assigned }: EventOf<'told'>): void {
    const { sessionTimeoutMs, rebalanceTimeoutMs } = this.#timeouts
    this.#noteIfEmpty(atMs)
    const untilMs = sentAtMs + sessionTimeoutMs
    this.#sessions.set(member, untilMs)
    if (untilMs > atMs) this.#nonEmptySinceMs = Math.min(this.#nonEmptySinceMs, atMs)
    for (const [partition, ownership] of this.#ownershipsOf(member)) {
      ownership.untilMs = Math.max(ownership.untilMs, untilMs)
      ownership.reportedAtMs = Math.max(ownership.reportedAtMs, sentAtMs)
      if (assigned?.includes(partition) === false)
        ownership.dueMs = Math.min(ownership.dueMs, sentAtMs + rebalanceTimeoutMs)
    }
    for (const partition of assigned ?? []) {
      const { ownerships } = this.#stateOf(partition)
      if (ownerships.some((ownership) => ownership.member === member && !ownership.isRevoked))
        continue
      const when = { fromMs: atMs, reportedAtMs: sentAtMs, untilMs, dueMs: Infinity }
      ownerships.push({ member, ...when, isRevoked: false })
    }
  }

  #onOwnedReport({ member, atMs, partitions, hasLeft }: EventOf<'keeps'>): void {
    this.#noteIfEmpty(atMs)
    if (hasLeft) this.#sessions.delete(member)
    for (const [partition, ownership] of this.#ownershipsOf(member)) {
      if (partitions.includes(partition)) continue
      ownership.untilMs = Math.min(ownership.untilMs, atMs)
      ownership.isRevoked = true
    }
  }

  #onCommit({ member, partition, offset, sentAtMs, atMs }: EventOf<'committed'>): void {
    const state = this.#stateOf(partition)
    const floor = floorBefore(state, sentAtMs)
    const isLower = offset < this.committedTo(partition)
    if (isLower && mayFollowLateCommit(state, member)) state.floors.push({ atMs, offset })
    else if (offset < floor)
      this.#report(
        'G1',
        `${member} committed @${offset} for ${partition} after @${floor} was committed`,
      )
    state.commits.push({ member, sentAtMs, atMs })
    this.#raise(state, atMs, offset)
  }

  #onOffsetFetch({ partition, offset = 0, sentAtMs, atMs }: EventOf<'offset-read'>): void {
    this.#noteIfEmpty(atMs)
    const state = this.#stateOf(partition)
    const floor = floorBefore(state, sentAtMs)
    if (offset >= floor) {
      this.#raise(state, atMs, offset)
      return
    }
    const { offsetsExpire } = this.#timeouts
    const floorAtMs = state.floors.findLast((known) => known.atMs < sentAtMs)?.atMs ?? 0
    if (offsetsExpire && offset === 0 && floorAtMs < this.#nonEmptySinceMs) {
      state.floors.push({ atMs, offset })
      state.expiredAfter = state.commits.length
      return
    }
    this.#report(
      offsetsExpire ? 'G3' : 'G4',
      `an offset fetch returned ${partition}@${offset} after @${floor} was committed`,
    )
  }

  #raise({ floors }: PartitionState, atMs: number, offset: number): void {
    if (offset > (floors.at(-1)?.offset ?? 0)) floors.push({ atMs, offset })
  }

  /** Records that the group may have been empty, if every session may have expired by now. */
  #noteIfEmpty(nowMs: number): void {
    if (Math.max(...this.#sessions.values(), -Infinity) <= nowMs) this.#nonEmptySinceMs = Infinity
  }

  *#ownershipsOf(member: string): Generator<readonly [PartitionName, Ownership]> {
    for (const [partition, { ownerships }] of this.#partitions)
      for (const ownership of ownerships)
        if (ownership.member === member && !ownership.isRevoked) yield [partition, ownership]
  }

  #stateOf(partition: PartitionName): PartitionState {
    return this.#partitions.getOrInsertComputed(partition, () => ({
      ownerships: [],
      commits: [],
      floors: [],
      done: new Set(),
      processedTo: 0,
    }))
  }

  #report(rule: string, message: string): void {
    if (this.#violations.length < violationCountMax) this.#violations.push({ rule, message })
  }
}

/**
 * An expired group restarts its epochs. It therefore accepts the one commit, for processed records, that a member was
 * still retrying before it rejoined. The member has meanwhile restarted from an earlier offset, so its next commit is
 * lower.
 */
function mayFollowLateCommit({ commits, expiredAfter }: PartitionState, member: string): boolean {
  return commits.length - 1 === expiredAfter && commits.at(-1)?.member === member
}

function endOf({ untilMs, dueMs }: Ownership): number {
  return Math.min(untilMs, dueMs)
}

function floorBefore({ floors }: PartitionState, atMs: number): number {
  return floors.findLast((known) => known.atMs < atMs)?.offset ?? 0
}
