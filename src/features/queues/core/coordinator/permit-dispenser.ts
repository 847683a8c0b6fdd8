/**
 * Enforces a share group's concurrency and rate limits across its partitions. A partition leader needs a permit for each
 * record that it acquires, and requests permits when it saves its state.
 *
 * Invariants, which hold through any failover because a record is delivered only after its lock is stored:
 * - Permits are granted only while stored locks and reserved permits stay within the concurrency limit.
 * - Permits are granted only while the starts within the interval, the locks that may yet start, and reserved permits
 *   stay within the rate limit.
 */
import { type Moment, timestampOf } from '../../../../base/ages.ts'
import { type TopicId, partitionKey, type NodeId } from '../../../../base/id.ts'
import {
  type SaveShareStateRequest,
  type SaveShareStateResponse,
  type ShareLimits,
  priorityLevelsMax,
  type SharePriority,
} from '../api/share-groups.ts'
import { sizeOf } from '../partition/open-ranges.ts'
import { decodeShare } from '../partition/saved-share.ts'
import { type Decision } from '../../../../log/state-machine/core/state-machine.ts'
import {
  advanceStarts,
  foreignAgeMs,
  type PermitLedger,
  type Reservation,
  type Starts,
} from './permit-ledger.ts'
import {
  type ShareCoordinatorRecord,
  type ShareStateMachine,
  type StoredRecord,
} from './share-state-machine.ts'
import { WeightedTurns } from '../../../../base/weighted-turns.ts'

export interface PermitContext extends Moment {
  readonly topicExists: (id: TopicId) => boolean
}

/** The counts of one stored state. */
interface Usage {
  readonly heldCount: number
  readonly unstartedCount: number
  readonly startedCount: number
  /** When this coordinator first saw the state. */
  readonly seenAtMs: number
}

/** A group at one moment. */
interface Account {
  readonly limits: ShareLimits
  /** By `partitionKey`. */
  readonly states: ReadonlyMap<string, StoredRecord>
  readonly reservations: Map<string, Reservation>
  readonly starts: readonly Starts[]
}

/** The locks in an unknown topic stop counting after this long. The topic may just be newer than the metadata. */
const unknownTopicMs = 10_000

interface Waiter {
  readonly brokerId: NodeId
  readonly wantedCount: number
  readonly askedAtMs: number
  readonly priority: SharePriority | undefined
}

/** A leader repeats an unmet request every second. One that has stopped loses its turn after this long. */
const waiterTtlMs = 2500
const noPriority: SharePriority = { level: 0, weight: 1 }

export class PermitDispenser {
  readonly #usages = new WeakMap<Uint8Array, Usage>()
  /** When each ledger was written, on the monotonic clock. */
  readonly #writtenAtMs = new WeakMap<PermitLedger, number>()
  /** By group. The group with the latest request is last. */
  readonly #lines = new Map<string, PermitLine>()

  /** Decides a save of a group with limits: stores the states, and grants permits. */
  decideSave(
    machine: ShareStateMachine,
    request: SaveShareStateRequest & { readonly limits: ShareLimits },
    context: PermitContext,
  ): Decision<ShareCoordinatorRecord, SaveShareStateResponse> {
    const { groupId, limits } = request
    const decision = machine.decideSave(request)
    if (!decision.ok) return decision
    const saved = request.partitions.flatMap((save) => {
      const stored = machine.statesOf(groupId).get(partitionKey(save))
      if (stored?.value.claimId !== save.claimId || save.claimId === '') return []
      return save.sequence > stored.value.sequence ? [{ save, stored }] : []
    })
    const states = new Map(machine.statesOf(groupId))
    let startedCount = 0
    for (const { save, stored } of saved) {
      const { state, sequence } = save
      states.set(partitionKey(save), { ...stored, value: { ...stored.value, sequence, state } })
      const before = this.#usageOf(stored.value.state, context).startedCount
      startedCount += Math.max(0, this.#usageOf(state, context).startedCount - before)
    }
    const ledger = machine.ledgerOf(groupId)
    const account = this.#accountOf({ ledger, states, limits, startedCount }, context)
    const saves = saved.map(({ save }) => save)
    this.#grant(account, { groupId, saves }, context)
    // A leader that waits at a limit repeats its request, which must not fill the log.
    const isWaiting = saves.every((save) => {
      const key = partitionKey(save)
      return (
        save.isUnchanged === true &&
        !account.reservations.has(key) &&
        ledger?.reservations.has(key) !== true
      )
    })
    const records = isWaiting
      ? []
      : [...decision.records, ...this.#write(account, { groupId, ledger }, context)]
    // A repeated request receives the permits that its first attempt was granted.
    const grantedCounts = request.partitions.map((save) => {
      const key = partitionKey(save)
      const reserved = account.reservations.get(key)
      const isLatest = states.get(key)?.value.sequence === save.sequence
      if (!isLatest || reserved?.claimId !== save.claimId) return 0
      return Math.max(0, reserved.count - (save.keptPermitCount ?? 0))
    })
    return { ok: true, records, reply: (at) => ({ ...decision.reply(at), grantedCounts }) }
  }

  /** Returns 0 if the broker would be granted permits now. Otherwise, when that may change without a write. */
  waitMs(
    machine: ShareStateMachine,
    { groupId, limits }: { readonly groupId: string; readonly limits: ShareLimits },
    context: PermitContext,
  ): number {
    const [ledger, states] = [machine.ledgerOf(groupId), machine.statesOf(groupId)]
    const account = this.#accountOf({ ledger, states, limits, startedCount: 0 }, context)
    const line = this.#lineOf(groupId, context)
    for (const key of line.portions(this.#freeCount(account, context)).keys())
      if (line.waiters.get(key)?.brokerId === limits.brokerId) return 0
    const [oldest] = account.starts
    return oldest === undefined ? Infinity : limits.rateIntervalMs - oldest.ageMs + 1
  }

  /** The states of a group whose locks count: all but those of deleted topics. */
  liveStates(
    machine: ShareStateMachine,
    groupId: string,
    context: PermitContext,
  ): ReadonlyMap<string, StoredRecord> {
    return new Map(
      [...machine.statesOf(groupId)].filter(([, stored]) => !this.#isDeleted(stored, context)),
    )
  }

  /** Whether a state has locks or permits, which only its partition's leader can end. */
  hasLeases(machine: ShareStateMachine, stored: StoredRecord, now: Moment): boolean {
    const reserved = machine.ledgerOf(stored.groupId)?.reservations.get(partitionKey(stored))
    return (
      reserved?.claimId === stored.value.claimId ||
      this.#usageOf(stored.value.state, now).heldCount > 0
    )
  }

  #grant(
    account: Account,
    request: { readonly groupId: string; readonly saves: SaveShareStateRequest['partitions'] },
    context: PermitContext,
  ): void {
    const { reservations, limits } = account
    const line = this.#lineOf(request.groupId, context)
    const { brokerId } = limits
    for (const save of request.saves) {
      const { claimId, keptPermitCount: count = 0, wantedPermitCount: wantedCount = 0 } = save
      const key = partitionKey(save)
      reservations.set(key, { claimId, count })
      if (wantedCount === 0) line.waiters.delete(key)
      else
        line.join(key, { brokerId, priority: save.priority, wantedCount, askedAtMs: context.nowMs })
    }
    const portions = line.portions(this.#freeCount(account, context))
    for (const save of request.saves) {
      const key = partitionKey(save)
      const count = (save.keptPermitCount ?? 0) + (portions.get(key) ?? 0)
      if (count === 0) reservations.delete(key)
      else reservations.set(key, { claimId: save.claimId, count })
      if (portions.has(key)) line.serve(key, portions.get(key) ?? 0)
    }
  }

  #freeCount({ limits, states, reservations, starts }: Account, context: PermitContext): number {
    let [runningCount, startingCount] = [0, 0]
    for (const stored of states.values()) {
      if (this.#isDeleted(stored, context)) continue
      const usage = this.#usageOf(stored.value.state, context)
      runningCount += usage.heldCount
      startingCount += usage.unstartedCount
    }
    for (const { count } of starts) startingCount += count
    let reservedCount = 0
    for (const { count } of reservations.values()) reservedCount += count
    const roomOf = (limit: number, usedCount: number): number =>
      limit === 0 ? Infinity : limit - usedCount - reservedCount
    return Math.min(roomOf(limits.concurrency, runningCount), roomOf(limits.rateMax, startingCount))
  }

  #accountOf(
    group: Pick<Account, 'limits' | 'states'> & {
      readonly ledger: PermitLedger | undefined
      readonly startedCount: number
    },
    context: PermitContext,
  ): Account {
    const { ledger, states, limits, startedCount: count } = group
    const reservations = new Map(ledger?.reservations)
    for (const [key, { claimId }] of reservations) {
      const stored = states.get(key)
      if (stored?.value.claimId !== claimId || this.#isDeleted(stored, context))
        reservations.delete(key)
    }
    const intervalMs = limits.rateIntervalMs
    const elapsedMs = ledger === undefined ? 0 : this.#elapsedMs(ledger, intervalMs, context)
    const starts =
      limits.rateMax === 0
        ? []
        : advanceStarts(ledger?.starts ?? [], { elapsedMs, intervalMs, count })
    return { limits, states, reservations, starts }
  }

  #elapsedMs(ledger: PermitLedger, intervalMs: number, { nowMs, wallMs }: Moment): number {
    const atMs = this.#writtenAtMs.getOrInsertComputed(ledger, () =>
      Math.floor(nowMs - foreignAgeMs(ledger, intervalMs, wallMs)),
    )
    return Math.floor(nowMs) - atMs
  }

  #write(
    { reservations, starts }: Account,
    before: { readonly groupId: string; readonly ledger: PermitLedger | undefined },
    now: Moment,
  ): readonly ShareCoordinatorRecord[] {
    const record = { type: 'permits', groupId: before.groupId } as const
    if (reservations.size + starts.length === 0) return before.ledger === undefined ? [] : [record]
    const ledger = { writtenAtWallMs: Math.floor(timestampOf(now)), reservations, starts }
    this.#writtenAtMs.set(ledger, Math.floor(now.nowMs))
    return [{ ...record, ledger }]
  }

  /** Also forgets the expired waiters of the group, and the line whose last request is the oldest if it is abandoned. */
  #lineOf(groupId: string, { nowMs }: Moment): PermitLine {
    const line = this.#lines.get(groupId) ?? new PermitLine()
    this.#lines.delete(groupId)
    const [oldest] = this.#lines
    if (oldest?.[1].isAbandoned(nowMs) === true) this.#lines.delete(oldest[0])
    line.expire(nowMs)
    this.#lines.set(groupId, line)
    return line
  }

  #isDeleted({ topicId, value }: StoredRecord, context: PermitContext): boolean {
    return (
      !context.topicExists(topicId) &&
      context.nowMs - this.#usageOf(value.state, context).seenAtMs > unknownTopicMs
    )
  }

  #usageOf(state: Uint8Array, { nowMs }: Moment): Usage {
    const known = this.#usages.get(state)
    if (known !== undefined) return known
    const { open, startedCount = 0 } = decodeShare(state)
    const usage = { heldCount: 0, unstartedCount: 0, startedCount, seenAtMs: nowMs }
    for (const range of open) {
      if (range.phase === 'held') usage.heldCount += sizeOf(range)
      if (range.isUnstarted === true) usage.unstartedCount += sizeOf(range)
    }
    this.#usages.set(state, usage)
    return usage
  }
}

/**
 * The share-partitions of one group that wait for permits. Priority levels get permits by weight, whatever their
 * partition counts, and the partitions of a level take turns. It is kept only in memory, since it affects only fairness.
 */
class PermitLine {
  /** By `partitionKey`, in the order of arrival. */
  readonly waiters = new Map<string, Waiter>()
  readonly #weights = Array.from({ length: priorityLevelsMax }, () => 1)
  readonly #turns = new WeightedTurns(this.#weights)
  /** With priorities a partition leaves the line between fetches, so the least recently served one goes first. */
  readonly #servedAt = new Map<string, number>()
  #grantCount = 0
  #usedAtMs = 0

  join(key: string, waiter: Waiter): void {
    this.waiters.set(key, waiter)
    this.#weights[levelOf(waiter)] = Math.max(1, (waiter.priority ?? noPriority).weight)
  }

  isAbandoned(nowMs: number): boolean {
    return nowMs - this.#usedAtMs > waiterTtlMs
  }

  /** Called with each request of the group. */
  expire(nowMs: number): void {
    this.#usedAtMs = nowMs
    for (const [key, { askedAtMs }] of this.waiters)
      if (nowMs - askedAtMs > waiterTtlMs) this.waiters.delete(key)
  }

  /** Divides the free permits among the waiters. */
  portions(freeCount: number): ReadonlyMap<string, number> {
    const inTurn = [...this.waiters].sort(
      ([left], [right]) => (this.#servedAt.get(left) ?? 0) - (this.#servedAt.get(right) ?? 0),
    )
    const shares = this.#turns.divide(freeCount, this.#wantedCounts())
    const portions = new Map<string, number>()
    for (const [level, waiters] of Map.groupBy(inTurn, ([, waiter]) => levelOf(waiter))) {
      let remainingCount = shares[level] ?? 0
      // A level's permits are divided evenly. If there are too few, the first partitions get one each.
      for (const [index, [key, { wantedCount }]] of waiters.entries()) {
        if (remainingCount <= 0) break
        const count = Math.min(wantedCount, Math.ceil(remainingCount / (waiters.length - index)))
        portions.set(key, count)
        remainingCount -= count
      }
    }
    return portions
  }

  /** Removes a waiter that has received its portion, and charges its level. */
  serve(key: string, count: number): void {
    const waiter = this.waiters.get(key)
    if (waiter === undefined) return
    if (waiter.priority === undefined) this.#servedAt.delete(key)
    else this.#servedAt.set(key, ++this.#grantCount)
    this.#turns.charge(
      levelOf(waiter),
      count,
      this.#wantedCounts().map((wanted) => wanted > 0),
    )
    this.waiters.delete(key)
  }

  /** By level. */
  #wantedCounts(): readonly number[] {
    const counts = this.#weights.map(() => 0)
    for (const waiter of this.waiters.values())
      counts[levelOf(waiter)] = (counts[levelOf(waiter)] ?? 0) + waiter.wantedCount
    return counts
  }
}

function levelOf({ priority = noPriority }: Waiter): number {
  return Math.min(priority.level, priorityLevelsMax - 1)
}
