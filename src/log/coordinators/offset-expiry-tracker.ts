/**
 * Decides which groups of a shard to check for expired offsets: those that have changed, have members or are due. It
 * never decides that an offset has expired, so a wrong due time can only delay an expiry.
 */
import { type AgeOf, Ages, type Moment } from '../../base/ages.ts'
import { Heap } from '../../base/heap.ts'
import { emptyGroupRetentionMs } from './core/group/offset-expiry.ts'
import { type GroupSettings } from './core/group/settings.ts'
import { type SubscriptionResolver } from './core/group/subscription-resolver.ts'

/**
 * Expires a group's offsets. Resolves with the time in ms until more of them are due, with `active` if the group has
 * members, or with `failed`.
 */
type ExpireGroup = (groupId: string, ageOf: AgeOf) => Promise<number | 'active' | 'failed'>

interface DueGroup {
  readonly groupId: string
  /** On the monotonic clock. */
  readonly atMs: number
}

/** Due times are computed again once the wall clock has gained this much on the monotonic clock. */
const clockGainMsMax = 1000

export class OffsetExpiryTracker {
  readonly #allGroupIds: () => Iterable<string>
  readonly #retentionMs: number
  readonly #ages = new Ages()
  #changed = new Set<string>()
  readonly #queue = new Heap<DueGroup>((left, right) => left.atMs < right.atMs)
  /** Each group's earliest entry in the queue. Its other entries are obsolete. */
  readonly #queued = new Map<string, DueGroup>()
  /** Only a full scan evicts the ages of deleted offsets, so one runs once per retention period. */
  #fullScanAtMs = -Infinity
  /** The smallest offset of the wall clock from the monotonic clock since the last full scan. */
  #clockOffsetMsMin = Infinity
  #topics: SubscriptionResolver | undefined
  #isShortOfMemory = false

  constructor(
    allGroupIds: () => Iterable<string>,
    settings: Pick<GroupSettings, 'offsetsRetentionMs'>,
  ) {
    this.#allGroupIds = allGroupIds
    this.#retentionMs = emptyGroupRetentionMs(settings)
  }

  /** Includes a group in the next check. Must be called for every record that the shard appends. */
  markChanged(groupId: string): void {
    this.#changed.add(groupId)
  }

  /** Groups without offsets are due sooner once memory is short. */
  setShortOfMemory(isShort: boolean): void {
    if (isShort && !this.#isShortOfMemory) this.#fullScanAtMs = -Infinity
    this.#isShortOfMemory = isShort
  }

  /** Calls `expire` for each group that may have expired offsets. Calls must not overlap. */
  async check(now: Moment, topics: SubscriptionResolver, expire: ExpireGroup): Promise<void> {
    const isFullScan = this.#beginCheck(now, topics)
    const groupIds = this.#changed
    this.#changed = new Set()
    for (const groupId of this.#takeDue(now.nowMs)) groupIds.add(groupId)
    if (isFullScan) for (const groupId of this.#allGroupIds()) groupIds.add(groupId)
    const ageOf = this.#ages.at(now)
    for (const groupId of groupIds) {
      const dueInMs = await expire(groupId, ageOf)
      if (dueInMs === 'failed') {
        for (const id of groupIds) this.#changed.add(id)
        return
      }
      if (dueInMs === 'active') this.#changed.add(groupId)
      else this.#enqueue({ groupId, atMs: now.nowMs + dueInMs })
    }
    if (isFullScan) this.#ages.sweep()
  }

  /** Returns whether all groups must be visited. A deleted topic or a forward clock jump makes offsets due sooner. */
  #beginCheck({ nowMs, wallMs }: Moment, topics: SubscriptionResolver): boolean {
    const clockOffsetMs = wallMs - nowMs
    const isFullScan =
      nowMs >= this.#fullScanAtMs ||
      clockOffsetMs - this.#clockOffsetMsMin > clockGainMsMax ||
      this.#topics?.hasSameTopicIds(topics) !== true
    this.#topics = topics
    if (isFullScan) this.#fullScanAtMs = nowMs + this.#retentionMs
    if (isFullScan || clockOffsetMs < this.#clockOffsetMsMin) this.#clockOffsetMsMin = clockOffsetMs
    return isFullScan
  }

  /** An earlier entry stays. When it is due, the group is checked and queued again. */
  #enqueue(due: DueGroup): void {
    if (due.atMs >= (this.#queued.get(due.groupId)?.atMs ?? Infinity)) return
    this.#queued.set(due.groupId, due)
    this.#queue.push(due)
  }

  *#takeDue(nowMs: number): Generator<string> {
    for (let due; (due = this.#queue.peek()) !== undefined && due.atMs <= nowMs;) {
      this.#queue.pop()
      if (this.#queued.get(due.groupId) !== due) continue
      this.#queued.delete(due.groupId)
      yield due.groupId
    }
  }
}
