/** Counts and logs the records for which an active task gave no result, and warns of the causes that it recognizes. */
import { Discards, type MissCause, missCauses } from '../../core/topology/discards.ts'
import {
  type DroppedRecord,
  type DropReason,
  type JoinMisses,
  lateRowReason,
  outOfOrderReason,
} from '../../core/topology/operator.ts'
import { isTimeGap, refuseGaps } from '../../core/topology/time/time-gaps.ts'
import { type InputOffset } from '../../core/topology/offset-metadata.ts'
import { type TimePlan } from '../../core/topology/time/time-plan.ts'
import { OperatorError, TopologyError } from '../../core/topology/topology-error.ts'
import { type Telemetry } from '../../../../ports/telemetry.ts'
import { type PlannedTask } from '../plan/task-plan.ts'
import { TaskReplay } from '../replay/task-replay.ts'
import { type FailedRecord } from '../streams-options.ts'
import { DroppedRecordLog } from './dropped-record-log.ts'
import { keepDropped } from './error-handler.ts'
import { type TaskContext } from './task-context.ts'

export class TaskDiscards {
  readonly counts = new Discards()
  readonly replay: TaskReplay
  readonly #log: DroppedRecordLog
  readonly #context: TaskContext
  /** The record that each operator has last dropped, so that one that misses several windows is kept once. */
  readonly #lastDropped = new Map<string, object | undefined>()
  readonly #telemetry: Telemetry
  readonly #time: TaskContext['time']
  readonly #nodes: PlannedTask['part']['nodes']

  constructor(planned: PlannedTask, context: TaskContext) {
    const { telemetry, clock, time } = context
    this.#context = context
    this.#time = time
    this.#nodes = planned.part.nodes
    this.replay = new TaskReplay(planned, context)
    this.#telemetry = telemetry
    this.#log = new DroppedRecordLog(telemetry, clock, context.plan.droppedTopic)
  }

  /** Resumes from the metadata of the committed offsets. */
  start(metadata: readonly string[]): void {
    const { plan } = this.#time
    for (const each of metadata) this.counts.addCommitted(each)
    this.replay.resume(metadata)
    const names = new Set(this.#nodes.map(({ name }) => name))
    this.counts.setGaps(plan?.gaps.filter(({ operator }) => names.has(operator)) ?? [])
  }

  /** `current` is the input record that the task is processing. */
  dropped(
    operator: string,
    reason: DropReason,
    dropped: DroppedRecord,
    current: FailedRecord | undefined,
  ): void {
    if (this.replay.rejects(operator, reason, dropped)) return
    const { record, isFromInput } = dropped
    const input = isFromInput ? current : undefined
    this.counts.of(operator)[isLate(reason) ? 'lateCount' : 'droppedCount']++
    this.#log.dropped(operator, reason, input)
    const { plan, applicationId, collector: outputs, clock } = this.#context
    // Each record that a flatMap has made of one input must be replayed.
    const identity = dropped.missed === undefined ? (input ?? record) : record
    if (plan.droppedTopic === undefined || this.#lastDropped.get(operator) === identity) return
    this.#lastDropped.set(operator, identity)
    keepDropped(
      plan.droppedTopic,
      { operator, reason, record, input, replay: this.replay.headerOf(operator, dropped) },
      { applicationId, outputs, clock },
    )
  }

  /** Counts a record that failed and was skipped or dead-lettered. */
  failed(error: unknown, record: FailedRecord | undefined): void {
    if (error instanceof OperatorError) this.counts.of(error.operator).droppedCount++
    this.#log.failed(error, record)
  }

  missesOf(operator: string): JoinMisses {
    return {
      count: () => {
        this.counts.of(operator).unmatchedCount++
      },
      retract: () => {
        const counts = this.counts.of(operator)
        counts.unmatchedCount = Math.max(0, counts.unmatchedCount - 1)
      },
      explain: (cause) => {
        this.explain(operator, cause)
      },
    }
  }

  /** Throws if the cause is a gap that the application has not accepted. */
  explain(operator: string, cause: MissCause): void {
    const counts = this.counts.of(operator)
    if (isTimeGap(cause) || cause === 'lagging-input') {
      if (counts.cause === cause || this.#time.plan === undefined) return
      if (isTimeGap(cause)) refuseGaps([{ operator, cause }], this.#time.acceptedGaps)
      else this.#time.warn(operator, cause)
      counts.cause = cause
      return
    }
    counts.cause = cause
    const reason = `${operator} is missing matches: ${missCauses[cause]}`
    this.#telemetry.log('warn', 'streams-join-misses', { operator, reason })
  }
}

/** Release 0.5.0 let an operator switch to stream time. The watermark could now drop the records that it accepts. */
export function checkDeclaredDelays(
  { part }: PlannedTask,
  committed: readonly InputOffset[],
  plan: TimePlan | undefined,
): void {
  const counts = new Discards()
  for (const { metadata } of committed) counts.addCommitted(metadata)
  for (const node of part.nodes) {
    const hasSwitched =
      node.time.hasTimers === true && counts.of(node.name).cause === 'unknown-delay'
    if (hasSwitched && plan?.followsUndeclaredDelay(node) === true)
      throw new TopologyError(`${node.name}: ${missCauses['unknown-delay']}`)
  }
}

function isLate(reason: DropReason): boolean {
  return (
    reason === 'they arrived too late' ||
    reason === lateRowReason ||
    reason === outOfOrderReason ||
    reason === 'their table no longer has the row of their time'
  )
}
