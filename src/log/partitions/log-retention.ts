/**
 * Enforces retention in one log directory every `log.retention.check.interval.ms`. A leader advances its log start offset according to the
 * topic's settings, and followers take it from fetch responses (`replica-fetcher.ts`). Both delete any segments that
 * remain below their start offset.
 */
import { type AgeOf, Ages } from '../../base/ages.ts'
import { type Offset } from '../../base/id.ts'
import { type RetainedSegment, type Retention } from './core/retention-plan.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { longTermOf } from '../../runtime/skipped-time.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type SteadyTime } from '../../runtime/steady-time.ts'
import { type ParentDirectory } from '../storage/partition-log.ts'
import { type HostedPartition, logPolicy } from './hosted-partition.ts'
import { firstRecordMs } from './core/compaction-plan.ts'

/** The records of one checkpoint all count as having the newest one's timestamp, so they must span little time. */
const checkpointsPerSegment = 16

/** Lowers the offset before which records may be removed, while a reader such as an Iceberg table has yet to read them. */
export type LimitRemoval = (hosted: HostedPartition, limit: Offset) => Offset

/** `planRetention` for one partition, which also spares backlogs, such as unfinished jobs. */
export type PlanRetention = (
  hosted: HostedPartition,
  segments: readonly RetainedSegment[],
  retention: Retention,
) => Offset | undefined

/** Reads the records that the last plan has kept in doubt. Resolves with whether another plan may delete more. */
export type InspectRetention = (hosted: HostedPartition) => Promise<boolean>

export interface LogRetentionDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  /** The clock that determines record ages. */
  readonly time: SteadyTime
  readonly directory: ParentDirectory
  readonly intervalMs: number
  readonly hosted: () => Iterable<HostedPartition>
  readonly limitRemoval?: LimitRemoval
  /** Updates what `plan` knows, before each check. */
  readonly prepare: () => Promise<void>
  readonly plan: PlanRetention
  readonly inspect: InspectRetention
  readonly onChanged: (hosted: HostedPartition) => void
}

/** Runs until `signal` aborts. */
export async function runRetention(deps: LogRetentionDeps, signal: AbortSignal): Promise<void> {
  const ages = new Ages()
  for (;;) {
    await sleep(longTermOf(deps.ports.clock), deps.intervalMs, signal)
    if (!signal.aborted) await deps.prepare()
    if (signal.aborted) return
    const ageOf = ages.at(deps.time.now())
    for (const hosted of [...deps.hosted()]) {
      if (hosted.log.directory() !== deps.directory) continue
      const ageOfSegment: AgeOf = (segment, atMs) => ageOf(`${hosted.key}/${segment}`, atMs)
      await enforceRetention(deps, hosted, ageOfSegment)
      if (hosted.config()['cleanup.policy'].includes('delete') || hosted.remote() !== undefined)
        rollOldSegment(hosted, ageOfSegment)
    }
    ages.sweep()
  }
}

async function enforceRetention(
  deps: LogRetentionDeps,
  hosted: HostedPartition,
  ageOf: AgeOf,
): Promise<void> {
  const { log } = hosted
  const plan = (): Offset => planLogStart(deps, hosted, ageOf) ?? log.startOffset()
  let planned = plan()
  if (hosted.remote() === undefined) {
    const leader = hosted.state.leader()
    const mayDeleteMore = await deps.inspect(hosted)
    if (hosted.isDropped() || hosted.state.leader() !== leader) return
    if (mayDeleteMore || planned > log.startOffset()) planned = plan()
  }
  const start = log.startOffset()
  const [oldest] = log.segments()
  if (planned <= start && (oldest === undefined || oldest.next > start)) return
  const fields = { topic: hosted.topicName, partition: hosted.partition, from: start, to: planned }
  if (planned > start) deps.ports.telemetry.log('debug', 'log-start-due', fields)
  try {
    if (!(await hosted.startAt(planned))) return
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return // The directory reports the fault and accepts no writes now.
  }
  if (planned <= start) return
  deps.ports.telemetry.log('info', 'log-start-moved', fields)
  deps.onChanged(hosted)
}

function planLogStart(
  deps: LogRetentionDeps,
  hosted: HostedPartition,
  ageOf: AgeOf,
): Offset | undefined {
  const leader = hosted.state.leader()
  const config = hosted.config()
  if (leader === undefined || !config['cleanup.policy'].includes('delete')) return undefined
  // For a tiered log, `features/tiered-storage/broker/tiered` advances the start offset, because it knows what has been uploaded.
  if (hosted.remote() !== undefined) return undefined
  const committed = leader.highWatermark()
  return deps.plan(hosted, hosted.appendTimes.segments(), {
    retentionMs: config['retention.ms'],
    retentionBytes: config['retention.bytes'],
    timestampType: config['message.timestamp.type'],
    highWatermark: deps.limitRemoval?.(hosted, committed) ?? committed,
    ageOf,
  })
}

/**
 * Applies `segment.ms` to a low-volume log, for retention and compaction. Such a log's latest records stay in the
 * journal, where they count as part of the active segment and keep it young. Only a checkpoint lets that segment roll.
 */
export function rollOldSegment(hosted: HostedPartition, ageOf: AgeOf): void {
  const segment = hosted.appendTimes.dated(hosted.log.segments().slice(-1))[0]
  if (segment === undefined || segment.bytes === 0) return
  const ageMs = ageOf(`first/${segment.base}`, firstRecordMs(segment))
  const { segmentMs } = logPolicy(hosted.config())
  // The log does not remember across a restart when its segment began, and timestamps need not advance.
  if (ageOf(`begun/${segment.base}`, segment.firstAppendedAtMs) > segmentMs) hosted.log.rollSoon()
  if (ageMs > segmentMs || hosted.log.heldSpanMs() > segmentMs / checkpointsPerSegment)
    hosted.log.checkpointSoon()
}
