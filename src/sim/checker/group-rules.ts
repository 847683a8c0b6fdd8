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
import { type PartitionName, type Violation } from './history.ts'

/** One event of a group. `sentAtMs` is when the request was sent, and `atMs` is when its response arrived. */
export type GroupEvent =
  /** A heartbeat succeeded. `assigned` is the member's full assignment, and is absent if it has not changed. */
  | {
      readonly type: 'told'
      readonly member: string
      readonly sentAtMs: number
      readonly atMs: number
      readonly owns?: readonly PartitionName[]
    }
  /** A member reports all partitions that it owns. A member that is joining or leaving owns none. */
  | {
      readonly type: 'keeps'
      readonly member: string
      readonly atMs: number
      readonly partitions: readonly PartitionName[]
      /** The member is outside the group until its next successful heartbeat. */
      readonly isOut: boolean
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
export interface GroupTerms {
  readonly sessionTimeoutMs: number
  /** How long a member may take to heartbeat again after its connection breaks. */
  readonly comeBackMs: number
  /** How long a member may take to revoke a partition. */
  readonly rebalanceTimeoutMs: number
  /** Whether the offsets of an empty group may expire at any time. */
  readonly offsetsExpire: boolean
}

/** One period during which a member owned a partition. */
interface Hold {
  readonly member: string
  readonly fromMs: number
  /** When the member sent its last acknowledged heartbeat. */
  reportedAtMs: number
  /** No other member may own the partition before this time. */
  untilMs: number
  /** The deadline for revoking the partition. */
  dueMs: number
  isOver: boolean
}

interface Commit {
  readonly member: string
  readonly sentAtMs: number
  readonly atMs: number
}

interface PartitionFacts {
  readonly holds: Hold[]
  readonly commits: Commit[]
  /** The highest offset known to be committed, over time. */
  readonly floors: { readonly atMs: number; readonly offset: number }[]
  readonly done: Set<number>
  /** All records below this offset have been processed. */
  doneTo: number
  /** The number of commits at the time when the offset was last found to have expired. */
  expiredAfter?: number
}

type EventOf<T extends GroupEvent['type']> = Extract<GroupEvent, { readonly type: T }>

const violationCountMax = 20

export class GroupRules {
  readonly #terms: GroupTerms
  readonly #partitions = new Map<PartitionName, PartitionFacts>()
  /** The earliest time at which each member's session can expire. */
  readonly #sessions = new Map<string, number>()
  /** The time since which the group has certainly not been empty. */
  #peopledSinceMs = Infinity
  readonly #violations: Violation[] = []

  constructor(terms: GroupTerms) {
    this.#terms = terms
  }

  /** Returns the highest offset known to be committed, or 0 if there is none. */
  committedTo(partition: PartitionName): number {
    return Math.max(0, this.#facts(partition).floors.at(-1)?.offset ?? 0)
  }

  observe(event: GroupEvent): void {
    switch (event.type) {
      case 'told':
        this.#onHeartbeatResponse(event)
        return
      case 'keeps':
        this.#keeps(event)
        return
      case 'committed':
        this.#committed(event)
        return
      case 'offset-read':
        this.#offsetRead(event)
        return
      case 'began': {
        const { doneTo } = this.#facts(event.partition)
        if (event.offset > doneTo)
          this.#violated(
            'L8',
            `${event.member} started at ${event.partition}@${event.offset}, but @${doneTo} is unprocessed`,
          )
        return
      }
      case 'done': {
        const facts = this.#facts(event.partition)
        facts.done.add(event.offset)
        while (facts.done.delete(facts.doneTo)) facts.doneTo += 1
        return
      }
    }
  }

  /**
   * Returns all violations. Call it after the last event, because ownership periods are only final then. `brokenAtMs`
   * returns the times at which a member's connections broke.
   */
  finish(brokenAtMs: (member: string) => readonly number[] = () => []): readonly Violation[] {
    for (const { holds } of this.#partitions.values())
      for (const hold of holds) this.#shorten(hold, brokenAtMs(hold.member))
    for (const [partition, { holds, commits }] of this.#partitions) {
      for (const [index, hold] of holds.entries()) {
        const other = holds
          .slice(0, index)
          .find((before) => before.member !== hold.member && endOf(before) > hold.fromMs)
        if (other !== undefined && endOf(hold) > hold.fromMs)
          this.#violated(
            'G2',
            `${hold.member} was assigned ${partition} at ${hold.fromMs} ms, but ${other.member} owned it until ${endOf(other)} ms`,
          )
      }
      for (const { member, sentAtMs, atMs } of commits) {
        const owner = holds.find(
          (hold) => hold.member !== member && hold.fromMs < sentAtMs && endOf(hold) > atMs,
        )
        if (owner !== undefined)
          this.#violated(
            'G2',
            `${member} committed for ${partition} at ${sentAtMs} ms, while ${owner.member} owned it`,
          )
      }
    }
    return this.#violations
  }

  /** A member that sent no heartbeat after its connection broke may lose its partitions before its session expires. */
  #shorten(hold: Hold, brokenAtMs: readonly number[]): void {
    const brokeAtMs = brokenAtMs.find((atMs) => atMs > hold.reportedAtMs) ?? Infinity
    hold.untilMs = Math.min(hold.untilMs, brokeAtMs + this.#terms.comeBackMs)
  }

  #onHeartbeatResponse({ member, sentAtMs, atMs, owns }: EventOf<'told'>): void {
    const { sessionTimeoutMs, rebalanceTimeoutMs } = this.#terms
    this.#lookForPeople(atMs)
    const untilMs = sentAtMs + sessionTimeoutMs
    this.#sessions.set(member, untilMs)
    if (untilMs > atMs) this.#peopledSinceMs = Math.min(this.#peopledSinceMs, atMs)
    for (const [partition, hold] of this.#holdsOf(member)) {
      hold.untilMs = Math.max(hold.untilMs, untilMs)
      hold.reportedAtMs = Math.max(hold.reportedAtMs, sentAtMs)
      if (owns?.includes(partition) === false)
        hold.dueMs = Math.min(hold.dueMs, sentAtMs + rebalanceTimeoutMs)
    }
    for (const partition of owns ?? []) {
      const { holds } = this.#facts(partition)
      if (holds.some((hold) => hold.member === member && !hold.isOver)) continue
      const when = { fromMs: atMs, reportedAtMs: sentAtMs, untilMs, dueMs: Infinity }
      holds.push({ member, ...when, isOver: false })
    }
  }

  #keeps({ member, atMs, partitions, isOut }: EventOf<'keeps'>): void {
    this.#lookForPeople(atMs)
    if (isOut) this.#sessions.delete(member)
    for (const [partition, hold] of this.#holdsOf(member)) {
      if (partitions.includes(partition)) continue
      hold.untilMs = Math.min(hold.untilMs, atMs)
      hold.isOver = true
    }
  }

  #committed({ member, partition, offset, sentAtMs, atMs }: EventOf<'committed'>): void {
    const facts = this.#facts(partition)
    const floor = floorBefore(facts, sentAtMs)
    const isLower = offset < this.committedTo(partition)
    if (isLower && mayFollowLateCommit(facts, member)) facts.floors.push({ atMs, offset })
    else if (offset < floor)
      this.#violated(
        'G1',
        `${member} committed @${offset} for ${partition} after @${floor} was committed`,
      )
    facts.commits.push({ member, sentAtMs, atMs })
    this.#raise(facts, atMs, offset)
  }

  #offsetRead({ partition, offset = 0, sentAtMs, atMs }: EventOf<'offset-read'>): void {
    this.#lookForPeople(atMs)
    const facts = this.#facts(partition)
    const floor = floorBefore(facts, sentAtMs)
    if (offset >= floor) {
      this.#raise(facts, atMs, offset)
      return
    }
    const { offsetsExpire } = this.#terms
    const floorAtMs = facts.floors.findLast((known) => known.atMs < sentAtMs)?.atMs ?? 0
    if (offsetsExpire && floorAtMs < this.#peopledSinceMs) {
      facts.floors.push({ atMs, offset })
      facts.expiredAfter = facts.commits.length
      return
    }
    this.#violated(
      offsetsExpire ? 'G3' : 'G4',
      `an offset fetch returned ${partition}@${offset} after @${floor} was committed`,
    )
  }

  #raise({ floors }: PartitionFacts, atMs: number, offset: number): void {
    if (offset > (floors.at(-1)?.offset ?? 0)) floors.push({ atMs, offset })
  }

  /** Records that the group may have been empty, if every session may have expired by now. */
  #lookForPeople(nowMs: number): void {
    if (Math.max(...this.#sessions.values(), -Infinity) <= nowMs) this.#peopledSinceMs = Infinity
  }

  *#holdsOf(member: string): Generator<readonly [PartitionName, Hold]> {
    for (const [partition, { holds }] of this.#partitions)
      for (const hold of holds) if (hold.member === member && !hold.isOver) yield [partition, hold]
  }

  #facts(partition: PartitionName): PartitionFacts {
    let facts = this.#partitions.get(partition)
    if (facts === undefined) {
      facts = { holds: [], commits: [], floors: [], done: new Set(), doneTo: 0 }
      this.#partitions.set(partition, facts)
    }
    return facts
  }

  #violated(rule: string, message: string): void {
    if (this.#violations.length < violationCountMax) this.#violations.push({ rule, message })
  }
}

/**
 * An expired group restarts its epochs. It therefore accepts the one commit, for processed records, that a member was
 * still retrying before it rejoined. The member has meanwhile restarted from an earlier offset, so its next commit is
 * lower.
 */
function mayFollowLateCommit({ commits, expiredAfter }: PartitionFacts, member: string): boolean {
  return commits.length - 1 === expiredAfter && commits.at(-1)?.member === member
}

function endOf({ untilMs, dueMs }: Hold): number {
  return Math.min(untilMs, dueMs)
}

function floorBefore({ floors }: PartitionFacts, atMs: number): number {
  return floors.findLast((known) => known.atMs < atMs)?.offset ?? 0
}
