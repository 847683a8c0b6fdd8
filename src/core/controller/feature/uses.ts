/** Finds features in use that nodes of a lower `metadata.version` do not support. Any such use blocks a downgrade. */
import { scheduledTopic, shareStateTopic } from '../../api/internal-topics.ts'
import { usesOauthOptions } from '../../api/mirrors.ts'
import { needsMetadataVersion4 } from '../../config/client-quotas.ts'
import { backupLevel, seriesKey } from '../../config/settings/backup-settings.ts'
import { groupResourcePrefix } from '../../config/settings/group-settings.ts'
import { queueLimitSettings } from '../../config/settings/queue-limits.ts'
import {
  continuityLevel,
  extensionsLevel,
  flushCountLevel,
  jobOptionsLevel,
  protectionLevel,
  queueLimitsLevel,
  reassignmentLevel,
  schedulesLevel,
  securityLevel,
  tableFormat2Level,
  tablesLevel,
  jobLifecycleLevel,
  demotionLevel,
} from '../../metadata/features.ts'
import { type MetadataImage } from '../../metadata/image/image.ts'
import { isReassigning } from '../../metadata/image/reassignment.ts'
import { oauthOptionsLevel } from '../../metadata/mirror-oauth-options.ts'
import { usesRestorePoints } from '../config/backup.ts'
import { usesFlushCount } from '../config/flush-count.ts'
import { usesOrigins } from '../config/origins.ts'
import { usesTables } from '../config/tables.ts'
import { usesObjectStore } from '../config/tiered-storage.ts'
import { partitionsWhere } from '../replication/partitions.ts'
import { usesSchemas } from '../topics/schema-rules.ts'
import { usesProtection } from '../config/protection.ts'
import { queueDefinitionKey } from '../../config/settings/queue-definition.ts'
import { jobQueuesLevel } from '../../api/features.ts'

interface FeatureUse {
  /** The lowest level that supports the feature. */
  readonly level: number
  readonly isUsedIn: (image: MetadataImage) => boolean
  /** Set if the use cannot be undone. */
  readonly isPermanent?: true
  /** Says what is in use, and how to stop using it. */
  readonly message: string
}

const uses: readonly FeatureUse[] = [
  {
    level: demotionLevel,
    isUsedIn: ({ brokers }) =>
      [...brokers.values()].some(({ demotionHistory }) => demotionHistory !== undefined),
    isPermanent: true,
    message:
      'The level cannot be lowered: a broker has been demoted, and older nodes cannot read that record.',
  },
  {
    level: extensionsLevel,
    isUsedIn: ({ topicIds }) => topicIds.has(scheduledTopic),
    isPermanent: true,
    message: `The level cannot be lowered: scheduled records have been used, and older nodes do not support their topic ${scheduledTopic}.`,
  },
  {
    level: extensionsLevel,
    isUsedIn: ({ brokers }) => [...brokers.values()].some(({ machine }) => machine !== undefined),
    message:
      'Older nodes do not support several brokers on one host. Decommission the additional brokers first.',
  },
  {
    // Older replicas of a promoted topic would not forget the source's producers.
    level: extensionsLevel,
    isUsedIn: ({ mirrors }) => mirrors.sources.size > 0,
    message:
      'Older nodes do not support mirrors. Delete the mirror topics, including promoted ones, and stop the mirror first.',
  },
  {
    level: oauthOptionsLevel,
    isUsedIn: ({ mirrors }) =>
      [...mirrors.sources.values()].some(({ settings }) => usesOauthOptions(settings)),
    message:
      'Older nodes do not support a mirror with SASL extensions or a CA for its token endpoint. Stop the mirror first.',
  },
  {
    level: extensionsLevel,
    isUsedIn: usesSchemas,
    message:
      'Older nodes do not support the schema registry. Turn sluice.schema.validation off, then run: sluice schema takeover --undo',
  },
  {
    level: reassignmentLevel,
    isUsedIn: (image) => partitionsWhere(image, isReassigning).length > 0,
    message:
      'Older nodes do not support partition reassignment. Wait for the reassignments in progress, or cancel them.',
  },
  {
    level: securityLevel,
    isUsedIn: ({ acls, users }) => acls.size + users.size > 0,
    message: 'Older nodes do not support users or ACLs. Remove them first.',
  },
  {
    level: extensionsLevel,
    isUsedIn: ({ quotas }) =>
      [...quotas.entries()].some(([resource, values]) =>
        Object.keys(values).some((key) => needsMetadataVersion4(resource, key)),
      ),
    message:
      'Older nodes would ignore some quotas. Remove all quotas except the byte rates of client IDs first.',
  },
  {
    level: extensionsLevel,
    isUsedIn: usesObjectStore,
    message:
      'Older nodes would treat records in tiered storage as deleted. Turn remote.storage.enable off first.',
  },
  {
    level: extensionsLevel,
    isUsedIn: ({ topicIds, configs }) =>
      topicIds.has(shareStateTopic) ||
      [...configs.keys()].some((resource) => resource.startsWith(groupResourcePrefix)),
    message:
      'Older nodes do not support share groups, which have been used or configured in this cluster.',
  },
  {
    // The controller cannot see which kinds of entries the topic holds.
    level: schedulesLevel,
    isUsedIn: ({ topicIds }) => topicIds.has(scheduledTopic),
    isPermanent: true,
    message: `The level cannot be lowered: ${scheduledTopic} may hold schedules or records with a deduplication ID, which older nodes cannot read.`,
  },
  {
    level: backupLevel,
    isUsedIn: usesRestorePoints,
    message: `Older nodes do not support restore points. Remove backup.topics from the nodes' files and restart them, then unset every backup.* cluster config, with ${seriesKey} last.`,
  },
  {
    // The controller cannot see whether the series has a partial restore point.
    level: continuityLevel,
    isUsedIn: usesRestorePoints,
    message: `Older nodes cannot read a series with partial restore points. Remove backup.topics from the nodes' files and restart them, then unset every backup.* cluster config, with ${seriesKey} last.`,
  },
  {
    level: continuityLevel,
    isUsedIn: usesOrigins,
    message:
      'Older nodes would change the record IDs of restored and mirrored topics. Delete those topics first.',
  },
  {
    level: tablesLevel,
    isUsedIn: usesTables,
    message:
      'Older nodes would delete records that an Iceberg table has not read. Unset sluice.iceberg.mode on all topics first.',
  },
  {
    level: tableFormat2Level,
    isUsedIn: usesTables,
    message:
      'Older nodes cannot read the Iceberg tables of this level. Unset sluice.iceberg.mode on all topics first, and rebuild the tables afterwards.',
  },
  {
    level: jobQueuesLevel,
    isUsedIn: ({ configs }) => [...configs.values()].some((values) => queueDefinitionKey in values),
    message: `Older nodes do not support ${queueDefinitionKey}. Unset it on all groups first.`,
  },
  {
    level: protectionLevel,
    isUsedIn: usesProtection,
    message: 'Older nodes would ignore sluice.deletion.protection. Unset it on all topics first.',
  },
  {
    level: flushCountLevel,
    isUsedIn: usesFlushCount,
    message:
      'Older nodes do not keep the flush.messages of topics. Set flush=interval on those topics first, which has the same effect.',
  },
  {
    level: queueLimitsLevel,
    isUsedIn: ({ configs }) =>
      [...configs.entries()].some(
        ([resource, values]) =>
          resource.startsWith(groupResourcePrefix) &&
          Object.keys(values).some((key) => key in queueLimitSettings),
      ),
    message: 'Older nodes would ignore the sluice.share.* configs of groups. Unset them first.',
  },
  {
    // The controller cannot see which versions of the share state the topic holds.
    level: queueLimitsLevel,
    isUsedIn: ({ topicIds }) => topicIds.has(shareStateTopic),
    isPermanent: true,
    message: `The level cannot be lowered: ${shareStateTopic} may hold the state of ordered, limited or purged queues, which older nodes cannot read.`,
  },
  {
    level: jobOptionsLevel,
    isUsedIn: ({ topicIds }) => topicIds.has(scheduledTopic),
    isPermanent: true,
    message: `The level cannot be lowered: ${scheduledTopic} may hold deduplication windows or schedules with limits, which older nodes cannot read.`,
  },
  {
    level: jobLifecycleLevel,
    isUsedIn: ({ topicIds }) => topicIds.has(shareStateTopic) || topicIds.has(scheduledTopic),
    isPermanent: true,
    message: `The level cannot be lowered: ${shareStateTopic} or ${scheduledTopic} may hold retried or replaced jobs, which older nodes cannot read.`,
  },
]

/**
 * Explains why the cluster cannot downgrade from `current` to `level`, or returns undefined if it uses nothing newer. A
 * permanent use comes first, so that an operator deletes nothing in vain.
 */
export function findUseAbove(
  image: MetadataImage,
  level: number,
  current: number,
): string | undefined {
  const found = uses.filter(
    (use) => level < use.level && use.level <= current && use.isUsedIn(image),
  )
  return (found.find(({ isPermanent }) => isPermanent) ?? found[0])?.message
}
