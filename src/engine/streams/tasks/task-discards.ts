/** Counts and logs the records for which an active task gave no result, and warns of the causes that it recognizes. */
import { partitionOfKey } from '../../../core/client/murmur2.ts'
import { Discards, isTimeGap, type MissCause, missCauses } from '../../../core/topology/discards.ts'
import { type DropReason, type JoinMisses } from '../../../core/topology/operator.ts'
import { PartitionerCheck } from '../../../core/topology/partitioner-check.ts'
import { OperatorError } from '../../../core/topology/topology-error.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type PlannedTask } from '../plan/task-plan.ts'
import { type FailedRecord } from '../streams-options.ts'
import { DroppedRecordLog } from './dropped-record-log.ts'
import { type TaskContext } from './task-context.ts'
import { type NextRecord } from './task-inputs.ts'

export class TaskDiscards {
  readonly counts = new Discards()
  readonly #log: DroppedRecordLog
  readonly #telemetry: Telemetry
  readonly #time: TaskContext['time']
  readonly #nodes: PlannedTask['part']['nodes']
  readonly #partitioners: PartitionerCheck | undefined

  constructor({ part }: PlannedTask, { telemetry, clock, coPartitions, time }: TaskContext) {
    this.#time = time
    this.#nodes = part.nodes
    this.#telemetry = telemetry
    this.#log = new DroppedRecordLog(telemetry, clock)
    const joins = coPartitions.filter(({ topics }) =>
      topics.every((topic) => part.sourceTopics.includes(topic)),
    )
    this.#partitioners = joins.length === 0 ? undefined : new PartitionerCheck(joins)
  }

  /** Resumes from the metadata of the committed offsets. An operator that has fallen back to stream time stays there. */
  start(metadata: readonly string[]): void {
    const { plan } = this.#time
    for (const each of metadata) this.counts.addCommitted(each)
    const retimed = this.#nodes.filter(
      (node) =>
        node.time.hasTimers === true &&
        this.counts.of(node.name).cause === 'unknown-delay' &&
        plan?.mayBeRetimed(node) === true,
    )
    this.counts.setGaps(plan?.gaps.filter(({ node }) => this.#nodes.includes(node)) ?? [])
    for (const { name } of retimed) this.explain(name, 'unknown-delay')
  }

  dropped(operator: string, reason: DropReason, record: FailedRecord | undefined): void {
    this.counts.of(operator)[reason === 'they arrived too late' ? 'lateCount' : 'droppedCount']++
    this.#log.dropped(operator, reason, record)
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
      cause: () => this.counts.of(operator).cause,
      explain: (cause) => {
        this.explain(operator, cause)
      },
    }
  }

  checkPartition({ source: { topic }, record, bytes: { key } }: NextRecord): void {
    if (this.#partitioners?.needsSample(topic.name) !== true || key === undefined) return
    const isDefault = partitionOfKey(key, topic.partitionCount) === record.partition
    for (const operator of this.#partitioners.add(topic.name, isDefault, topic.partitionCount))
      this.explain(operator, 'partitioner')
  }

  explain(operator: string, cause: MissCause): void {
    const counts = this.counts.of(operator)
    if (isTimeGap(cause)) {
      if (counts.cause === cause || this.#time.plan === undefined) return
      counts.cause = cause
      this.#time.warnOfGaps([{ node: { name: operator }, cause }])
      return
    }
    counts.cause = cause
    const reason = `${operator} is missing matches: ${missCauses[cause]}`
    this.#telemetry.log('warn', 'streams-join-misses', { operator, reason })
  }
}
