/**
 * Judges what the members of one consumer group did and were told:
 *
 * - G1 OffsetNoBack: no commit is taken that is lower than what was committed before it was asked for.
 * - G2 OneOwner: no two members own a partition at the same time, and nobody commits for the partition
 *   of another member.
 * - G3 NoExpiry: offsets do not expire while the group has members.
 * - G4 DurableCommit: whoever asks where the group is hears at least what was committed before.
 * - L8 ConsumerMonotone: no member starts behind a record that nobody has dealt with.
 *
 * A member owns a partition from the answer that says so until it says that it let go. It may fall
 * silent: then others may have the partition once its session is over, counted from its last heartbeat
 * that was answered, or once its connection has been gone for `comeBackMs`.
 */
import { type PartitionName, type Violation } from './history.ts'

/** One event; times are in ms. `askedAtMs` is when a request was sent, `atMs` when its answer came. */
export type GroupEvent =
  /** A heartbeat was answered; `owns` is all that the member may have, absent when nothing changed. */
  | {
      readonly type: 'told'
      readonly member: string
      readonly askedAtMs: number
      readonly atMs: number
      readonly owns?: readonly PartitionName[]
    }
  /** A member says that it owns these and no others. One that joins or leaves has none. */
  | {
      readonly type: 'keeps'
      readonly member: string
      readonly atMs: number
      readonly partitions: readonly PartitionName[]
      /** The member has left the group, until the coordinator answers it again. */
      readonly isOut: boolean
    }
  /** The coordinator took a commit. */
  | {
      readonly type: 'committed'
      readonly member: string
      readonly partition: PartitionName
      readonly offset: number
      readonly askedAtMs: number
      readonly atMs: number
    }
  /** The coordinator said where the group is; absent: that it committed nothing. */
  | {
      readonly type: 'offset-read'
      readonly partition: PartitionName
      readonly offset?: number
      readonly askedAtMs: number
      readonly atMs: number
    }
  /** A member got its first record of a partition since that was assigned to it. */
  | {
      readonly type: 'began'
      readonly member: string
      readonly partition: PartitionName
      readonly offset: number
    }
  /** A member has dealt with a record. */
  | { readonly type: 'done'; readonly partition: PartitionName; readonly offset: number }

/** The time-outs of the group, which its coordinator has to keep. */
export interface GroupTerms {
  readonly sessionTimeoutMs: number
  /** How long a member may take to report again when its connection breaks. */
  readonly comeBackMs: number
  /** How long a member may take to let go of a partition. */
  readonly rebalanceTimeoutMs: number
  /** Offsets of a group without members may be forgotten at any time. */
  readonly offsetsExpire: boolean
}

/** A partition in the hands of a member. */
interface Hold {
  readonly member: string
  readonly fromMs: number
  /** When the member sent its last heartbeat that was answered. */
  reportedAtMs: number
  /** Up to here nobody else may have it. */
  untilMs: number
  /** By then it must have let go. */
  dueMs: number
  isOver: boolean
}

interface Commit {
  readonly member: string
  readonly askedAtMs: number
  readonly atMs: number
}

interface PartitionFacts {
  readonly holds: Hold[]
  readonly commits: Commit[]
  /** The greatest offset known to be committed, by time. */
  readonly floors: { readonly atMs: number; readonly offset: number }[]
  readonly done: Set<number>
  /** All records below it are dealt with. */
  doneTo: number
  /** How many commits there had been when the offset was last found expired. */
  expiredAfter?: number
}

type EventOf<T extends GroupEvent['type']> = Extract<GroupEvent, { readonly type: T }>

const violationCountMax = 20

/** The rules for one group. */
export class GroupRules {
  readonly #terms: GroupTerms
  readonly #partitions = new Map<PartitionName, PartitionFacts>()
  /** When the session of each member ends at the earliest. */
  readonly #sessions = new Map<string, number>()
  /** Since when the group surely had a member at every moment. */
  #peopledSinceMs = Infinity
  readonly #violations: Violation[] = []

  constructor(terms: GroupTerms) {
    this.#terms = terms
  }

  /** The greatest offset that is known to be committed; 0 when none is. */
  committedTo(partition: PartitionName): number {
    return Math.max(0, this.#facts(partition).floors.at(-1)?.offset ?? 0)
  }

  /** Takes the next event. */
  observe(event: GroupEvent): void {
    switch (event.type) {
      case 'told':
        this.#told(event)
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
            `${event.member} began at ${event.partition}@${event.offset}, nobody has dealt with @${doneTo}`,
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
   * To be called after the last event: only then is it known when each partition had which owner. `brokenAtMs`
   * says when connections of a member broke.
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
            `${hold.member} got ${partition} at ${hold.fromMs} ms, ${other.member} had it until ${endOf(other)} ms`,
          )
      }
      for (const { member, askedAtMs, atMs } of commits) {
        const owner = holds.find(
          (hold) => hold.member !== member && hold.fromMs < askedAtMs && endOf(hold) > atMs,
        )
        if (owner !== undefined)
          this.#violated(
            'G2',
            `${member} committed for ${partition} at ${askedAtMs} ms, which ${owner.member} had`,
          )
      }
    }
    return this.#violations
  }

  /** A member that did not report after its connection broke may have lost its partitions before its session ended. */
  #shorten(hold: Hold, brokenAtMs: readonly number[]): void {
    const brokeAtMs = brokenAtMs.find((atMs) => atMs > hold.reportedAtMs) ?? Infinity
    hold.untilMs = Math.min(hold.untilMs, brokeAtMs + this.#terms.comeBackMs)
  }

  #told({ member, askedAtMs, atMs, owns }: EventOf<'told'>): void {
    const { sessionTimeoutMs, rebalanceTimeoutMs } = this.#terms
    this.#lookForPeople(atMs)
    const untilMs = askedAtMs + sessionTimeoutMs
    this.#sessions.set(member, untilMs)
    if (untilMs > atMs) this.#peopledSinceMs = Math.min(this.#peopledSinceMs, atMs)
    for (const [partition, hold] of this.#holdsOf(member)) {
      hold.untilMs = Math.max(hold.untilMs, untilMs)
      hold.reportedAtMs = Math.max(hold.reportedAtMs, askedAtMs)
      if (owns?.includes(partition) === false)
        hold.dueMs = Math.min(hold.dueMs, askedAtMs + rebalanceTimeoutMs)
    }
    for (const partition of owns ?? []) {
      const { holds } = this.#facts(partition)
      if (holds.some((hold) => hold.member === member && !hold.isOver)) continue
      const when = { fromMs: atMs, reportedAtMs: askedAtMs, untilMs, dueMs: Infinity }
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

  #committed({ member, partition, offset, askedAtMs, atMs }: EventOf<'committed'>): void {
    const facts = this.#facts(partition)
    const floor = floorBefore(facts, askedAtMs)
    const isLower = offset < this.committedTo(partition)
    if (isLower && mayFollowLateCommit(facts, member)) facts.floors.push({ atMs, offset })
    else if (offset < floor)
      this.#violated(
        'G1',
        `${member} committed @${offset} for ${partition}, where @${floor} was committed`,
      )
    facts.commits.push({ member, askedAtMs, atMs })
    this.#raise(facts, atMs, offset)
  }

  #offsetRead({ partition, offset = 0, askedAtMs, atMs }: EventOf<'offset-read'>): void {
    this.#lookForPeople(atMs)
    const facts = this.#facts(partition)
    const floor = floorBefore(facts, askedAtMs)
    if (offset >= floor) {
      this.#raise(facts, atMs, offset)
      return
    }
    const { offsetsExpire } = this.#terms
    const floorAtMs = facts.floors.findLast((known) => known.atMs < askedAtMs)?.atMs ?? 0
    if (offsetsExpire && floorAtMs < this.#peopledSinceMs) {
      facts.floors.push({ atMs, offset })
      facts.expiredAfter = facts.commits.length
      return
    }
    this.#violated(
      offsetsExpire ? 'G3' : 'G4',
      `the group was said to be at ${partition}@${offset}, where @${floor} was committed`,
    )
  }

  #raise({ floors }: PartitionFacts, atMs: number, offset: number): void {
    if (offset > (floors.at(-1)?.offset ?? 0)) floors.push({ atMs, offset })
  }

  /** Notes that the group may have been empty, when every session may have ended by now. */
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
 * A group that has expired counts its epochs anew. So it takes the one commit that a member was still trying to send before it
 * joined again, for records that it had dealt with; the member has begun anew meanwhile, and its next commit is lower.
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
