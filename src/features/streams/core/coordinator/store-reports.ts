/**
 * Tracks the changelog offsets that members of streams groups report for their state stores, so that the task assignor
 * can compute lags. The reports are kept only in memory, because members resend them to a new coordinator.
 */
import { type StreamsGroupHeartbeatRequest } from '../api/streams-groups.ts'
import { type TaskOffset } from '../../../../protocol/core/api/streams-tasks.ts'
import { excessBytes } from '../../../../log/coordinators/core/heap-bytes.ts'
import { type Task, taskName } from './tasks.ts'
import { type GroupsView } from '../../../../log/coordinators/core/group/view.ts'

/** The input of the decisions about streams groups. */
export interface StreamsView extends GroupsView {
  readonly storeReports: StoreReports
}

/** Offsets by task name. */
type Offsets = ReadonlyMap<string, TaskOffset>

/** A member's latest report. */
interface StoreReport {
  /** The changelog offsets that the member's stores have reached. */
  readonly offsets: Offsets
  /** The changelog end offsets, as far as the member knows them. */
  readonly ends: Offsets
  /**
   * Whether lags can be computed from the report. Kafka Streams omits its running tasks, so their owner would seem to
   * have no state, and would lose them to a standby.
   */
  readonly isComplete: boolean
  readonly offsetsBytes: number
  readonly endsBytes: number
}

const emptyReport: StoreReport = {
  offsets: new Map(),
  ends: new Map(),
  isComplete: true,
  offsetsBytes: 0,
  endsBytes: 0,
}

export class StoreReports {
  readonly #groups = new Map<string, Map<string, StoreReport>>()
  readonly #shutdownRequesters = new Map<string, string>()
  #bytes = 0

  /** The estimated memory of the reports, beyond that of their members. */
  bytes(): number {
    return this.#bytes
  }

  /** What a heartbeat would add to `bytes`. */
  growthOf(request: StreamsGroupHeartbeatRequest): number {
    const before = this.of(request.groupId, request.memberId)
    return Math.max(0, totalOf(sizesAfter(before, request)) - totalOf(before))
  }

  /** Records the offsets and the shutdown request in a heartbeat. Call `forget` if its sender is no member afterwards. */
  record(request: StreamsGroupHeartbeatRequest): void {
    const { groupId, memberId, isShutdown, taskOffsets, taskEndOffsets } = request
    if (isShutdown === true) this.#shutdownRequesters.set(groupId, memberId)
    const members = this.#groups.get(groupId) ?? new Map<string, StoreReport>()
    const before = members.get(memberId) ?? emptyReport
    const sizes = sizesAfter(before, request)
    this.#bytes += totalOf(sizes) - totalOf(before)
    members.set(memberId, {
      ...sizes,
      isComplete: request.isKafkaClient !== true,
      offsets: taskOffsets === undefined ? before.offsets : byTask(taskOffsets),
      ends: taskEndOffsets === undefined ? before.ends : byTask(taskEndOffsets),
    })
    this.#groups.set(groupId, members)
  }

  /** Drops a removed member's report, and the group's entry with its last member. */
  forget(groupId: string, memberId: string): void {
    const members = this.#groups.get(groupId)
    this.#bytes -= totalOf(this.of(groupId, memberId))
    members?.delete(memberId)
    if (members?.size !== 0) return
    this.#groups.delete(groupId)
    this.#shutdownRequesters.delete(groupId)
  }

  of(groupId: string, memberId: string): StoreReport {
    return this.#groups.get(groupId)?.get(memberId) ?? emptyReport
  }

  /** Returns the member that requested a shutdown of the whole application. */
  shutdownRequesterOf(groupId: string): string | undefined {
    return this.#shutdownRequesters.get(groupId)
  }

  /**
   * Returns a function that gives a member's changelog lag for a task, in records. A member without the task's stores
   * lags by the whole changelog. Every lag is 0 until some member has reported an offset for the task. Only
   * complete reports count.
   */
  lagsIn(groupId: string): (memberId: string, task: Task) => number {
    const ends = new Map<string, number>()
    for (const report of this.#groups.get(groupId)?.values() ?? []) {
      if (!report.isComplete) continue
      for (const [name, { offset }] of [...report.offsets, ...report.ends]) {
        ends.set(name, Math.max(offset, ends.get(name) ?? 0))
      }
    }
    return (memberId, task) => {
      const name = taskName(task)
      const { isComplete, offsets } = this.of(groupId, memberId)
      const reached = isComplete ? offsets.get(name)?.offset : undefined
      return (ends.get(name) ?? 0) - (reached ?? 0)
    }
  }
}

type Sizes = Pick<StoreReport, 'offsetsBytes' | 'endsBytes'>

function sizesAfter(
  before: Sizes,
  { taskOffsets, taskEndOffsets }: StreamsGroupHeartbeatRequest,
): Sizes {
  return {
    offsetsBytes: taskOffsets === undefined ? before.offsetsBytes : excessBytes(taskOffsets),
    endsBytes: taskEndOffsets === undefined ? before.endsBytes : excessBytes(taskEndOffsets),
  }
}

function totalOf({ offsetsBytes, endsBytes }: Sizes): number {
  return offsetsBytes + endsBytes
}

function byTask(list: readonly TaskOffset[]): Offsets {
  return new Map(list.map((one) => [taskName(one), one]))
}
