/**
 * The event-time duties of one `StreamThread`: it holds the tasks back while a member uses stream time, polls the progress of
 * remote tasks, and says when progress must be sent. It does nothing for a topology that does not use time.
 */
import { type DescribedMember } from '../../../../protocol/core/api/consumer-groups.ts'
import { type FetchedOffset } from '../../../../protocol/core/api/group-offsets.ts'
import { type MissCause, missCauses } from '../../core/topology/discards.ts'
import { type TimeGap } from '../../core/topology/time/time-gaps.ts'
import { memberIdSuffixes, usesStreamTime } from '../../core/topology/time/member-time.ts'
import { type TimePlan } from '../../core/topology/time/time-plan.ts'
import { type Topology } from '../../core/topology/topology.ts'
import { type ClientPorts, type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { logWait } from '../group/stream-time-members.ts'
import { type TaskPlan } from '../plan/task-plan.ts'
import { type StreamsOptions } from '../streams-options.ts'
import { PartitionCheck } from './partition-check.ts'
import { ProgressBoard } from './progress-board.ts'

const pollIntervalMs = 250
/** The interval of polls and commits while an input is stalled, and the shortest interval between markers. */
const hurryIntervalMs = 100
/** Each writer sends a marker to each partition, so markers are rarer in larger topics. */
const markerMsPerWriter = 8

export class ThreadTime {
  /** Undefined with `time: 'stream-time'`. */
  readonly plan: TimePlan | undefined
  readonly idlePartitionMs: number
  readonly acceptedGaps: readonly TimeGap[]
  readonly partitions: PartitionCheck
  /** Undefined if no task uses watermarks. */
  readonly board: ProgressBoard | undefined
  readonly #ports: Pick<ClientPorts, 'clock' | 'telemetry'>
  readonly #writerCount: number
  readonly #loggedReasons = new Set<string>()
  #state: 'unknown' | 'running' | 'waiting'
  #markedAtMs = -Infinity

  constructor(
    app: {
      readonly topology: Topology
      readonly plan: TaskPlan
      readonly options: Required<StreamsOptions>
    },
    cluster: ClusterView,
  ) {
    const { ports } = cluster
    const { topology, options } = app
    const plan = options.time === 'watermarks' ? app.plan.time : undefined
    const isTimed = plan !== undefined && topology.subtopologies.some((part) => plan.isTimed(part))
    this.plan = plan
    this.idlePartitionMs = options.idlePartitionMs
    this.#ports = ports
    const timedTasks = app.plan.tasks.filter(({ part }) => plan?.isTimed(part) === true)
    this.partitions = new PartitionCheck(cluster, timedTasks)
    this.board = isTimed
      ? new ProgressBoard(plan, timedTasks, options, {
          clock: ports.clock,
          partitions: this.partitions,
        })
      : undefined
    this.#writerCount = Math.max(0, ...(this.board?.writerCounts.values() ?? []))
    this.#state = isTimed ? 'unknown' : 'running'
    this.acceptedGaps = options.acceptTimeGaps
  }

  /** Logs each cause once for an operator, however many tasks find it. */
  warn(operator: string, cause: MissCause): void {
    const reason = `${operator}: ${missCauses[cause]}`
    if (this.#loggedReasons.has(reason)) return
    this.#loggedReasons.add(reason)
    this.#ports.telemetry.log('warn', 'streams-watermarks-interrupted', { operator, reason })
  }

  get memberIdSuffix(): string {
    if (this.board === undefined) return memberIdSuffixes['stream-time']
    const hasMarkers = this.#writerCount > 0 || this.board.plan.reorder.buffers.length > 0
    return memberIdSuffixes[hasMarkers ? 'markers' : 'watermarks']
  }

  get mayRunTasks(): boolean {
    return this.#state === 'running'
  }

  get isWaiting(): boolean {
    return this.#state === 'waiting'
  }

  /** Returns true when a wait begins. A member with stream time sends no progress, which tasks with watermarks need. */
  observe(members: readonly DescribedMember[]): boolean {
    if (this.board === undefined || members.length === 0) return false
    const obstacle = members.find(({ memberId }) => usesStreamTime(memberId))
    const wasWaiting = this.isWaiting
    this.#state = obstacle === undefined ? 'running' : 'waiting'
    if (obstacle === undefined || wasWaiting) return false
    logWait(this.#ports.telemetry, obstacle)
    return true
  }

  /** True at most once per marker interval. */
  takeMarkerTurn(): boolean {
    if (this.board === undefined || !this.mayRunTasks) return false
    const nowMs = this.#ports.clock.nowMs()
    const intervalMs = Math.max(hurryIntervalMs, markerMsPerWriter * this.#writerCount)
    if (nowMs - this.#markedAtMs < intervalMs) return false
    this.#markedAtMs = nowMs
    return true
  }

  /** True if a task waits for progress that only a commit publishes. */
  isCommitDue(committedAtMs: number): boolean {
    return (
      this.board?.isStalled === true && this.#ports.clock.nowMs() - committedAtMs >= hurryIntervalMs
    )
  }

  /** Polls the group's offsets until `signal` aborts. */
  async poll(
    group: { readonly offsets: (signal: AbortSignal) => Promise<readonly FetchedOffset[]> },
    signal: AbortSignal,
  ): Promise<void> {
    const { board } = this
    if (board === undefined) return
    while (!signal.aborted) {
      if (board.needsRemote) board.learn(await group.offsets(signal))
      await sleep(
        longTermOf(this.#ports.clock),
        board.isStalled ? hurryIntervalMs : pollIntervalMs,
        signal,
      )
    }
  }
}
