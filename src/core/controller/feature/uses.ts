/** Finds the things in a cluster that nodes of a lower `metadata.version` do not know. While it has any, the level is not lowered. */
import { scheduledTopic, shareStateTopic } from '../../api/internal-topics.ts'
import { isLaterQuota } from '../../config/client-quotas.ts'
import { groupResourcePrefix } from '../../config/group-settings.ts'
import { extensionsLevel, movesLevel, securityLevel } from '../../metadata/features.ts'
import { type MetadataImage } from '../../metadata/image/image.ts'
import { isMoving } from '../../metadata/image/move.ts'
import { usesObjectStore } from '../config/remote.ts'
import { partitionsWhere } from '../replication/partitions.ts'
import { usesSchemas } from '../topics/schema-rules.ts'

interface Use {
  /** The lowest level that knows it. */
  readonly level: number
  readonly isIn: (image: MetadataImage) => boolean
  /** Says what the cluster has, and how to get rid of it. */
  readonly message: string
}

const uses: readonly Use[] = [
  {
    level: extensionsLevel,
    isIn: ({ topicIds }) => topicIds.has(scheduledTopic),
    message: `Records were sent for later, and older nodes do not know their topic ${scheduledTopic}: the level stays.`,
  },
  {
    level: extensionsLevel,
    isIn: ({ brokers }) => [...brokers.values()].some(({ machine }) => machine !== undefined),
    message:
      'A machine has several brokers, which older nodes do not know: decommission all but its first one first.',
  },
  {
    // Older replicas of a promoted topic would not forget the source's producers.
    level: extensionsLevel,
    isIn: ({ mirrors }) => mirrors.sources.size > 0,
    message:
      'There is a mirror, which older nodes do not know: delete its topics, promoted ones too, and stop it first.',
  },
  {
    level: extensionsLevel,
    isIn: usesSchemas,
    message:
      'The schema registry is in use, which older nodes do not know: turn sluice.schema.validation off, and run: sluice schema takeover --undo',
  },
  {
    level: movesLevel,
    isIn: (image) => partitionsWhere(image, isMoving).length > 0,
    message: 'Partitions are moving, which older nodes do not know: wait or cancel it first.',
  },
  {
    level: securityLevel,
    isIn: ({ acls, users }) => acls.size + users.size > 0,
    message:
      'There are users or access control lists, which older nodes do not know: remove them first.',
  },
  {
    level: extensionsLevel,
    isIn: ({ quotas }) =>
      [...quotas.entries()].some(([resource, values]) =>
        Object.keys(values).some((key) => isLaterQuota(resource, key)),
      ),
    message:
      'There are quotas that older nodes would pass over: remove all but the byte rates of client ids first.',
  },
  {
    level: extensionsLevel,
    isIn: usesObjectStore,
    message:
      'Topics have records in an object store, which older nodes would take for deleted: turn remote.storage.enable off first.',
  },
  {
    level: extensionsLevel,
    isIn: ({ topicIds, configs }) =>
      topicIds.has(shareStateTopic) ||
      [...configs.keys()].some((resource) => resource.startsWith(groupResourcePrefix)),
    message: 'Share groups have been used or have settings, which older nodes do not know.',
  },
]

/** Why the cluster cannot go down to `level`; undefined when it has nothing that came later. */
export function findUseAbove(image: MetadataImage, level: number): string | undefined {
  return uses.find((use) => use.level > level && use.isIn(image))?.message
}
