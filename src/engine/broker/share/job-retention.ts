/**
 * Applies retention to the partitions that this broker leads, with regard to the unfinished jobs of queues.
 * `retention.ms` spares them. `retention.bytes` protects the disk and does not, so it is reported before and after.
 * A broker that may be behind the controller postpones retention, since it could lack a raised limit or the first queue.
 */
import { type OffsetRange } from '../../../core/api/count-records.ts'
import { shareStateTopic } from '../../../core/api/internal-topics.ts'
import { type ShareBacklog } from '../../../core/api/share-groups.ts'
import { topicConfig } from '../../../core/config/effective-config.ts'
import { type Symptom } from '../../../core/health/duty-report.ts'
import {
  planRetention,
  type RetainedSegment,
  type Retention,
} from '../../../core/replica/retention-plan.ts'
import {
  isNearSizeLimit,
  unfinishedBetween,
} from '../../../core/replica/share/backlog-retention.ts'
import { type MayBeUnfinished } from '../../../core/schedule/receipt-expiry.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type PlanRetention } from '../../partitions/log-retention.ts'
import { type Metric, metric } from '../../ports/telemetry.ts'
import { longTermOf } from '../../runtime/skipped-time.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ConfigFreshness } from '../config-freshness.ts'
import { type RecordCounter } from './counts/record-counter.ts'
import { type BacklogDeps, ShareBacklogs } from './share-backlogs.ts'

interface RetentionDeps extends BacklogDeps {
  readonly freshness: ConfigFreshness
}

/** What the last retention check of a partition found. */
interface Checked {
  /** Why records are kept beyond `retention.ms`: for unfinished jobs, or because those are not known yet. */
  readonly condition: 'past-retention' | 'retention-blocked' | undefined
  /** Jobs below this offset are already counted as deleted. */
  readonly countedTo: number
  /** The parts of a tiered log, some of which only the object store has. */
  readonly remote: readonly RetainedSegment[]
}

/** Retention checks are minutes apart, which is too late for a warning. */
const watchMs = 10_000
/** How long a deletion stays in the health report. */
const reportMs = 3_600_000
/** How long the reading of endangered jobs may delay a retention check. */
const loadMs = 2000

export class JobRetention {
  readonly backlogs: ShareBacklogs
  readonly #deps: RetentionDeps
  readonly #counter: RecordCounter
  readonly #checked = new WeakMap<HostedPartition, Checked>()
  /** By topic name. */
  readonly #deleted = new Map<
    string,
    { readonly count: number; readonly isExact: boolean; readonly atMs: number }
  >()
  #nearLimit: readonly HostedPartition[] = []
  #isBehind = false

  constructor(deps: RetentionDeps, counter: RecordCounter) {
    this.#counter = counter
    this.#deps = deps
    this.backlogs = new ShareBacklogs(deps)
  }

  /** Updates what `plan` knows. */
  async prepare(): Promise<void> {
    await this.#refresh(false)
    await this.#load(this.#endangered(this.backlogs.sizeLimited))
  }

  /** Like `prepare`. Uploads must not wait for a failed share coordinator in each partition, so only `prepare` retries it. */
  async prepareTiered(): Promise<boolean> {
    await this.#refresh(this.backlogs.isBlocked)
    return !this.#isBehind
  }

  /** Like `planRetention`. The caller deletes the records below the result. */
  readonly plan: PlanRetention = (hosted, segments, retention) => {
    const due = planRetention(segments, retention)
    if (due !== undefined && this.#isPostponed(hosted, retention)) return undefined
    const backlogs = due === undefined ? [] : this.backlogs.retained(hosted)
    const spareFrom = this.backlogs.isComplete ? startOf(backlogs) : 0
    const planned = planRetention(segments, { ...retention, spareFrom })
    const start =
      hosted.remote() === undefined ? hosted.log.startOffset() : (segments[0]?.base ?? 0)
    const from = Math.max(start, this.#checked.get(hosted)?.countedTo ?? 0)
    const countedTo = Math.max(from, planned ?? 0)
    for (const backlog of backlogs)
      this.#noteDeleted(hosted, backlog.groupId, unfinishedBetween(backlog, from, countedTo))
    const isOverdue = (due ?? 0) > Math.max(countedTo, spareFrom)
    const cause = this.backlogs.isComplete ? 'past-retention' : 'retention-blocked'
    const isRemoteLimited = retention.retentionBytes >= 0 && hosted.remote() !== undefined
    const remote = isRemoteLimited ? segments.filter(({ next }) => next > countedTo) : []
    this.#checked.set(hosted, { condition: isOverdue ? cause : undefined, countedTo, remote })
    return planned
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
      const { topicIds } = metadata.current()
      if (!topicIds.has(shareStateTopic)) continue
      for (const topic of this.#deleted.keys())
        if (!topicIds.has(topic)) this.#deleted.delete(topic)
      const large = [...partitions.all()].filter((hosted) => this.#isNearLimit(hosted, 0))
      if (large.length > 0) await this.backlogs.refresh()
      this.#nearLimit = this.#endangered(large)
      await this.#load(this.#nearLimit)
    }
  }

  symptoms(): readonly Symptom<'queues'>[] {
    const nowMs = longTermOf(this.#deps.ports.clock).nowMs()
    const overdue = [...this.#deps.partitions.all()].flatMap((hosted) => {
      const { condition } = this.#checked.get(hosted) ?? {}
      if (condition === undefined || !isDeleting(hosted)) return []
      if (condition === 'retention-blocked' && !this.backlogs.isBlocked) return []
      return { condition, topic: hosted.topicName }
    })
    return [
      ...overdue,
      ...this.#nearLimit.map(({ topicName: topic }) => ({
        condition: 'near-size-limit' as const,
        topic,
      })),
      ...[...this.#deleted]
        .filter(([, { atMs }]) => nowMs - atMs < reportMs)
        .map(([topic, { count, isExact }]) => ({
          condition: 'jobs-deleted' as const,
          topic,
          detail: `${isExact ? '' : 'at most '}${count} since this broker started`,
        })),
    ]
  }

  metrics(): readonly Metric[] {
    const samples = Array.from(this.#deleted, ([topic, { count }]) => ({
      labels: { topic },
      value: count,
    }))
    return samples.length === 0 ? [] : [metric('sluice_share_group_jobs_deleted_total', samples)]
  }

  async #refresh(keepsBacklogs: boolean): Promise<void> {
    const isBehind = !(await this.#deps.freshness.confirm())
    if (!keepsBacklogs) await this.backlogs.refresh()
    this.#isBehind = isBehind
  }

  /** The caller's limits can be older than the image. A broker without free space may need the deletion to catch up. */
  #isPostponed(hosted: HostedPartition, { retentionMs, retentionBytes }: Retention): boolean {
    const isUrgent = !hosted.hasSpace() && hosted.remote() === undefined
    const { metadata, nodeConfig } = this.#deps
    const config = topicConfig(metadata.current(), nodeConfig, hosted.topicName)
    return (
      (this.#isBehind && !isUrgent) ||
      !config['cleanup.policy'].includes('delete') ||
      config['retention.ms'] !== retentionMs ||
      config['retention.bytes'] !== retentionBytes
    )
  }

  #endangered(partitions: readonly HostedPartition[]): readonly HostedPartition[] {
    return partitions.filter((hosted) =>
      this.#isNearLimit(hosted, startOf(this.backlogs.retained(hosted))),
    )
  }

  /** Jobs cannot be counted after their deletion, which ends at a segment. */
  async #load(endangered: readonly HostedPartition[]): Promise<void> {
    const untilMs = this.#deps.ports.clock.nowMs() + loadMs
    for (const hosted of endangered) {
      if (!isDeleting(hosted)) continue
      const start = startOf(this.backlogs.retained(hosted))
      const ranges = this.#segmentsOf(hosted)
        .filter(({ next }) => next > start)
        .map(({ base, next }) => ({ from: Math.max(base, start), to: next }))
      await this.#counter.load(hosted, ranges, untilMs)
    }
  }

  #isNearLimit(hosted: HostedPartition, start: number): boolean {
    const limitBytes = hosted.config()['retention.bytes']
    return (
      limitBytes >= 0 &&
      isDeleting(hosted) &&
      isNearSizeLimit(this.#segmentsOf(hosted), start, limitBytes)
    )
  }

  #segmentsOf(hosted: HostedPartition): readonly RetainedSegment[] {
    const local = hosted.log.segments()
    const remote = this.#checked
      .get(hosted)
      ?.remote.filter(({ next }) => next <= (local[0]?.base ?? Infinity))
    return [...(remote ?? []), ...local]
  }

  #noteDeleted(hosted: HostedPartition, groupId: string, ranges: readonly OffsetRange[]): void {
    if (ranges.length === 0) return
    const { topicName: topic, partition } = hosted
    const { count, isExact } = this.#counter.countCached(hosted, ranges)
    if (count === 0) return
    const { clock, telemetry } = this.#deps.ports
    this.#deleted.set(topic, {
      count: count + (this.#deleted.get(topic)?.count ?? 0),
      isExact: isExact && this.#deleted.get(topic)?.isExact !== false,
      atMs: longTermOf(clock).nowMs(),
    })
    telemetry.log('warn', 'unfinished-jobs-deleted', { groupId, topic, partition, count, isExact })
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
