/**
 * Limits retention in the partitions that this broker leads. Both of its limits spare the unfinished jobs of queues, and the
 * dead-letter records that are neither retried nor deleted. `queue-capacity.ts` limits the size of a queue instead.
 */
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type ShareBacklog } from '../../core/api/share-groups.ts'
import { type Symptom } from '../../../../cluster/health/core/duty-report.ts'
import {
  planRetention,
  type RetainedSegment,
} from '../../../../log/partitions/core/retention-plan.ts'
import { bytesFrom } from '../../core/partition/backlog-retention.ts'
import { type MayBeUnfinished } from '../../core/schedule/receipt-expiry.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { DeadLetterRetention, type DeadLetterRetentionDeps } from './dead-letter-retention.ts'
import { ShareBacklogs } from './share-backlogs.ts'
import { type Backlogs } from '../../../../log/broker/broker-services.ts'
import { type PartitionId } from '../../../../log/partitions/core/fetch-session.ts'

/** What the last retention check of a partition found. */
interface Checked {
  /** Why records are kept beyond `retention.ms`: for unfinished jobs, or because those are not known yet. */
  readonly condition: 'past-retention' | 'retention-blocked' | undefined
  readonly detail?: string
  /** The parts of a tiered log, some of which only the object store has. */
  readonly remote: readonly RetainedSegment[]
}

/** Retention checks are minutes apart, which is too late for a warning. */
const watchMs = 10_000
/** The part of `retention.bytes` from which a backlog is reported. */
const warningRatio = 0.5
/** Old dead letters are normal. They are reported once they keep this much that retention would delete. */
const deadLetterBytesMax = 1024 ** 3

export class JobRetention implements Backlogs {
  readonly backlogs: ShareBacklogs
  readonly #deps: DeadLetterRetentionDeps
  readonly #deadLetters: DeadLetterRetention
  readonly #checked = new WeakMap<HostedPartition, Checked>()
  #nearLimit: readonly HostedPartition[] = []

  constructor(deps: DeadLetterRetentionDeps) {
    this.#deadLetters = new DeadLetterRetention(deps)
    this.#deps = deps
    this.backlogs = new ShareBacklogs(deps)
  }

  async refresh(): Promise<void> {
    await this.backlogs.refresh()
  }

  isBlocked(): boolean {
    return this.backlogs.isBlocked
  }

  startOf(id: PartitionId): number {
    return this.backlogs.isComplete ? startOf(this.backlogs.of(id)) : 0
  }

  readonly plan: Backlogs['plan'] = (hosted, segments, retention, due) => {
    const jobsFrom = due === undefined ? 0 : startOf(this.backlogs.retained(hosted))
    const { isComplete } = this.backlogs
    // A share coordinator may need free space to respond, so on a full disk the size limit goes by its last response.
    const limits = isComplete
      ? { spareFrom: jobsFrom }
      : { spareFrom: hosted.hasSpace() ? 0 : jobsFrom, retentionMs: -1 }
    const withoutJobs = planRetention(segments, { ...retention, ...limits }) ?? 0
    const spareFrom = Math.min(withoutJobs, this.#deadLetters.spareFrom(hosted, withoutJobs))
    const planned = segments.findLast(({ next }) => withoutJobs > 0 && next <= spareFrom)?.next
    const isRemoteLimited = retention.retentionBytes >= 0 && hosted.remote() !== undefined
    const remote = isRemoteLimited ? segments.filter(({ next }) => next > (planned ?? 0)) : []
    const isOverdue = (due ?? 0) > withoutJobs
    const cause = isComplete ? 'past-retention' : 'retention-blocked'
    const keptBytes = bytesFrom(segments, spareFrom) - bytesFrom(segments, withoutJobs)
    const found =
      keptBytes > deadLetterBytesMax && this.#deadLetters.isDeadLetterTopic(hosted)
        ? ({
            condition: 'past-retention',
            detail: 'dead-letter records: retry or delete them',
          } as const)
        : ({ condition: isOverdue ? cause : undefined } as const)
    this.#checked.set(hosted, { ...found, remote })
    return planned
  }

  /** Reads the records that `plan` has kept in doubt. Resolves with whether another `plan` may delete more. */
  async inspect(hosted: HostedPartition): Promise<boolean> {
    return this.#deadLetters.inspect(hosted)
  }

  /** The size of the log from its oldest unfinished job on. Undefined unless the partition is known to be a queue's. */
  backlogBytes(hosted: HostedPartition): number | undefined {
    const start = startOf(this.backlogs.retained(hosted))
    return start === Infinity ? undefined : bytesFrom(this.#segmentsOf(hosted), start)
  }

  /** Whether a queue may still run the job, as of the last retention check. */
  readonly mayBeUnfinished: MayBeUnfinished = (job) =>
    !this.backlogs.isComplete ||
    this.backlogs.retained(job).some(({ firstJobOffset }) => firstJobOffset <= job.offset)

  /** Watches the backlogs of large partitions until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { ports, partitions, metadata } = this.#deps
    for (;;) {
      await sleep(longTermOf(ports.clock), watchMs, signal)
      if (signal.aborted) return
      if (!metadata.current().topicIds.has(shareStateTopic)) continue
      const large = [...partitions.all()].filter((hosted) => this.#isNearLimit(hosted, 0))
      if (large.length > 0) await this.backlogs.refresh()
      this.#nearLimit = large.filter((hosted) =>
        this.#isNearLimit(hosted, startOf(this.backlogs.retained(hosted))),
      )
    }
  }

  symptoms(): readonly Symptom<'queues'>[] {
    const overdue = [...this.#deps.partitions.all()].flatMap((hosted) => {
      const { condition, detail } = this.#checked.get(hosted) ?? {}
      if (condition === undefined || !isDeleting(hosted)) return []
      if (condition === 'retention-blocked' && !this.backlogs.isBlocked) return []
      return { condition, topic: hosted.topicName, ...(detail !== undefined && { detail }) }
    })
    return [
      ...overdue,
      ...this.#nearLimit.map(({ topicName: topic }) => ({
        condition: 'near-size-limit' as const,
        topic,
      })),
    ]
  }

  #isNearLimit(hosted: HostedPartition, start: number): boolean {
    const limitBytes = hosted.config()['retention.bytes']
    return (
      limitBytes >= 0 &&
      isDeleting(hosted) &&
      bytesFrom(this.#segmentsOf(hosted), start) > warningRatio * limitBytes
    )
  }

  #segmentsOf(hosted: HostedPartition): readonly RetainedSegment[] {
    const local = hosted.log.segments()
    const remote = this.#checked
      .get(hosted)
      ?.remote.filter(({ next }) => next <= (local[0]?.base ?? Infinity))
    return [...(remote ?? []), ...local]
  }
}

/** Infinity if there is no backlog. */
function startOf(backlogs: readonly ShareBacklog[]): number {
  return backlogs.reduce((least, { startOffset }) => Math.min(least, startOffset), Infinity)
}

function isDeleting(hosted: HostedPartition): boolean {
  return (
    !hosted.isDropped() &&
    hosted.state.leader() !== undefined &&
    hosted.config()['cleanup.policy'].includes('delete')
  )
}
