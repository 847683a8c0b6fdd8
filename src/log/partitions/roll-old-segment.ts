/**
 * Applies `segment.ms` to a low-volume log, for retention and compaction. Such a log's latest records stay in the journal,
 * where they count as part of the active segment and keep it young. Only a checkpoint lets that segment roll.
 */
import { type AgeOf } from '../../base/ages.ts'
import { firstRecordMs } from './core/compaction-plan.ts'
import { type HostedPartition, logPolicy } from './hosted-partition.ts'

/** The records of one checkpoint all count as having the newest one's timestamp, so they must span little time. */
const checkpointsPerSegment = 16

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
