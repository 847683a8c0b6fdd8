/** The features of an archive, in the order in which they are written and checked. */
import { type Feature } from '../feature.ts'
import { groups, openTransaction, transactions } from './coordinators.ts'
import { flows } from './flows.ts'
import { declaredSchedules, followedJobs, orderedJobs, outboxJobs } from './job-queues.ts'
import { keyStarts, uncountedWait } from './key-limits.ts'
import { keyOrder } from './key-order.ts'
import { compaction, erasure, journal, records } from './logs.ts'
import { featureLevel, mirror, protection, quotas, schemas, security, topics } from './metadata.ts'
import { erasedRows, restorePoints, table, tiered } from './object-store.ts'
import { jobStatuses, queue, queueLimits, runningJob } from './queues.ts'
import { deduplication, receipts, scheduledRecords, schedules } from './scheduled.ts'
import { streamsHistory } from './streams-history.ts'
import { streams } from './streams.ts'

const features = [
  [featureLevel, topics, security, quotas, schemas, mirror, protection, keyOrder],
  [records, compaction, erasure, groups, transactions, streams, streamsHistory],
  [queue, queueLimits, jobStatuses, scheduledRecords, schedules, deduplication, receipts],
  [orderedJobs, followedJobs, outboxJobs, declaredSchedules],
  [keyStarts, uncountedWait, flows],
  [tiered, table, erasedRows, restorePoints],
  [runningJob, openTransaction, journal],
].flat()

export function featuresOf(level: number): readonly Feature[] {
  return features.filter((feature) => feature.level <= level)
}
