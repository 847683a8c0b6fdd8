/** Settings of whole-cluster backups. `features/tiered-storage/core/backup` interprets them. */
import { int, secret, text } from '../../../../config/define.ts'
import { formats } from '../../../../config/formats.ts'
import { type ParsedPattern, parseTopicPattern } from '../../../../base/topic-pattern.ts'

/** The cluster config that names the directory of this cluster's restore points. */
export const seriesKey = 'backup.series.id'

/** The cluster config that records the progress of a whole-cluster restore (`features/tiered-storage/restore/restore-cluster.ts`). */
export const clusterRestoreKey = 'backup.restore.from'

/** A shorter key could be guessed by anyone who has the bucket, because keys are not stretched like passwords. */
export const encryptionKeyLengthMin = 32

const backupTopics = {
  expected: 'a regular expression for topic names, such as .* or orders|payments',
  // Without groups, classes and alternatives, a character that no topic name has must be optional.
  pattern: /[|([{]|^(?:[\w.+*?^$-]|\\.|[^\w.+*?^$\\-][*?])*$/,
  regex: parseBackupTopics,
}

export const backupSettings = {
  'backup.topics': text(
    'dynamic',
    '',
    'Regular expression for the topics that are backed up to remote.log.storage.url, together with committed offsets, queue state, scheduled records, schemas, configuration, users, ACLs and quotas. .* selects every topic. Empty disables restore points.',
    backupTopics,
  ),
  'backup.interval.ms': int('dynamic', 300_000, 'Interval between restore points, in ms.', {
    min: 100,
  }),
  'backup.retention.ms': int(
    'dynamic',
    86_400_000,
    'Time for which a restore point is kept, in ms. The newest one and the newest complete one are always kept, and at most 10,000 others are.',
  ),
  'backup.pause.max.ms': int(
    'dynamic',
    2000,
    'Maximum time for which transaction commits wait while a restore point is taken, in ms. An attempt that needs longer is retried.',
    { min: 1, max: 30_000 },
  ),
  'backup.encryption.key': secret(
    'static',
    `Key that encrypts the users’ credentials in restore points: at least ${encryptionKeyLengthMin} random characters, the same on all nodes. Without it, credentials are left out.`,
  ),
  [seriesKey]: text(
    'dynamic',
    '',
    'Set for the cluster before its first restore point, and names their directory in the object store. Unset it to start a new series with a full copy.',
    formats.uuid,
  ),
  [clusterRestoreKey]: text(
    'dynamic',
    '',
    'Restore point that sluice backup restore --whole-cluster is copying into the cluster. No restore points are taken while it is set.',
  ),
} as const

const topicAlphabet = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-'

/** Whether a cluster config is state of this cluster's backups, which must never be copied to another cluster. */
export function isBackupStateKey(key: string): boolean {
  return key === seriesKey || key === clusterRestoreKey
}

/**
 * Parses the setting `backup.topics`, both to validate it and to apply it. Also rejects a pattern that no topic name
 * can match, such as a comma-separated list.
 */
export function parseBackupTopics(value: string): ParsedPattern {
  const parsed = parseTopicPattern(value)
  if (!parsed.ok || parsed.canMatch(topicAlphabet)) return parsed
  return { ok: false, message: `No topic name can match the pattern ${value.slice(0, 100)}.` }
}
