/**
 * The pure logic that other features may use. A restore point reads and adapts the stored state of share groups and
 * scheduled records with it.
 */
export { type ShareStart } from './api/share-groups.ts'
export { truncateJobBackup } from './coordinator/job-backup.ts'
export { renewIncarnations } from './flow/queue-incarnations.ts'
export { decodeShare, encodeShare, initialShare, shareLag } from './partition/saved-share.ts'
export { keyTypes } from './schedule/records.ts'
export { ScheduledTally } from './schedule/scheduled-tally.ts'
