/**
 * Cluster mirroring (KIP-1279): replicates topics from a source cluster and preserves their offsets. A mirror is
 * identified by its source's cluster ID.
 */
import { acl } from '../../../../protocol/core/api/security.ts'
import {
  count,
  epoch,
  flag,
  list,
  trueOrAbsent,
  offset,
  optional,
  partition,
  producerId,
  shape,
  nonEmptyList,
  text,
  topicId,
  type Value,
  integer,
  enumOf,
} from '../../../../protocol/core/api/shape.ts'
import {
  mirrorSettings,
  mirrorPhase,
  mirrorTopicPhase,
  mirroredConfigs,
  unfinishedTransaction,
  mirrorPartitionState,
  promotionReport,
} from '../../../../protocol/core/api/mirror-state.ts'
import { describesCluster, altersCluster, isNode } from '../../../../protocol/core/api/guards.ts'
import { onCluster, notAudited } from '../../../../protocol/core/api/audited-change.ts'
import { defineOperation } from '../../../../protocol/core/api/operation.ts'

export const startMirror = defineOperation({
  service: 'Mirrors',
  handledBy: 'any-broker',
  isIdempotent: true,
  /** Starts mirroring a source, or changes the settings of its existing mirror. */
  request: shape({ settings: mirrorSettings }),
  /** The mirrored topics, and one message for each item that is not mirrored. */
  response: shape({ sourceId: text, topics: list(text), problems: list(text) }),
  permission: altersCluster,
  audit: ({ request: { settings } }) => [
    onCluster('alter', `mirror of ${settings.topics} at ${settings.from}`),
  ],
  acceptsAnyString: true,
})
export type StartMirrorResponse = Value<typeof startMirror.response>

export const alterMirror = defineOperation({
  service: 'Mirrors',
  handledBy: 'active-controller',
  viaBrokers: true,
  /**
   * Applies an action to mirror topics:
   * - `promote` ends mirroring at the current offsets. The caller must first wait until there is no lag.
   * - `promote-now` does the same even if the source is unreachable.
   * - `restart` deletes the topics, which are then mirrored from scratch.
   * - `stop` ends all mirroring.
   */
  request: shape({
    sourceId: text,
    action: enumOf(['promote', 'promote-now', 'restart', 'stop']),
    /** If empty, all topics of the mirror. */
    topics: list(text),
  }),
  /** The topics that the action was applied to. */
  response: shape({ topics: list(text) }),
  permission: altersCluster,
  audit: ({ request: { sourceId, action, topics } }) => [
    onCluster('alter', `mirror of ${sourceId}: ${[action, ...topics].join(' ')}`),
  ],
  acceptsAnyString: true,
})
export type AlterMirrorRequest = Value<typeof alterMirror.request>
export type AlterMirrorResponse = Value<typeof alterMirror.response>

const mirrorPartitionStatus = shape({
  partition,
  state: enumOf(['behind', 'caught-up', 'waiting', 'stopped', 'promoting', 'promoted']),
  /** End offset of the mirrored and committed records. Absent if no leader has reported it. */
  endOffset: optional(offset),
  /** The source's end offset now, or at promotion. Absent if the source did not report it. */
  sourceEndOffset: optional(offset),
  /** Transactions without a marker. After promotion, the transactions that the promotion aborted. */
  openTransactionCount: count,
  /** Why the partition is waiting or stopped. */
  message: optional(text),
})
export type MirrorPartitionStatus = Value<typeof mirrorPartitionStatus>

const topicStatus = shape({
  name: text,
  phase: mirrorTopicPhase,
  isCompacted: flag,
  /** The topic was promoted without a final sync of committed offsets. */
  areGroupsBehind: flag,
  partitions: list(mirrorPartitionStatus),
  /** Absent until the promotion, and after a promotion that did not compare the topic with the source. */
  report: optional(promotionReport),
})
export type MirroredTopicStatus = Value<typeof topicStatus>

/** A transaction that a promotion aborted in one partition although it is committed in another. */
const tornTransaction = shape({
  producerId,
  abortedIn: text,
  firstOffset: offset,
  committedIn: text,
  /**
   * False if the commit may belong to the producer's previous transaction, because older producers keep their epoch.
   */
  isCertain: flag,
})
export type TornTransaction = Value<typeof tornTransaction>

/** The status of a mirror, without its secrets. */
const mirrorStatus = shape({
  /** The cluster ID of the source. */
  sourceId: text,
  /** The bootstrap addresses of the source. */
  from: text,
  /** The pattern that selects the topics to mirror. */
  pattern: text,
  /** `ending` while all topics are being promoted, and `stopped` once the credentials are deleted. */
  phase: mirrorPhase,
  /** The throttle, across all brokers. Absent if there is none. */
  bytesPerSecondMax: optional(count),
  /** The state of each mirror topic and its partitions. */
  topics: list(topicStatus),
  /** Source topics and partitions that should be mirrored but do not exist in this cluster. */
  missing: list(text),
  /** One message for each item that is not mirrored or could not be checked. */
  problems: list(text),
  /** Source users who cannot authenticate to this cluster, because Kafka does not export passwords. */
  usersWithoutPassword: list(text),
  /** Transactions that a promotion aborted in one partition although they are committed in another. */
  torn: list(tornTransaction),
})
export type MirrorStatus = Value<typeof mirrorStatus>

export const describeMirrors = defineOperation({
  service: 'Mirrors',
  handledBy: 'any-broker',
  isRead: true,
  /**
   * Queries all leaders and the source, so that the status is current. With `findsTorn`, the leaders scan the ends of
   * their logs for torn transactions.
   */
  request: shape({ findsTorn: flag }),
  response: shape({ mirrors: list(mirrorStatus) }),
  permission: describesCluster,
})
export type DescribeMirrorsResponse = Value<typeof describeMirrors.response>

/** A leader's report on one mirror partition. */
const mirrorPartitionReport = shape({
  topicId,
  partition,
  leaderEpoch: epoch,
  highWatermark: offset,
  startOffset: offset,
  /** The source's leader epoch when the partition was compared with the source. */
  sourceEpoch: optional(integer),
  openTransactionCount: count,
  problem: optional(text),
  /** The transactions in the request's `aborted` list, by index, for which this partition has a commit marker. */
  commits: list(shape({ index: count, isCertain: flag })),
})
export type MirrorPartitionReport = Value<typeof mirrorPartitionReport>

/** An offset that a group has committed in this cluster for a mirror topic. */
const localOffset = shape({
  groupId: text,
  topicId,
  partition,
  offset,
  metadata: text,
  /** The offset that the mirror last committed. */
  mirroredOffset: optional(offset),
})
export type LocalOffset = Value<typeof localOffset>

/** The offsets in one partition of `__consumer_offsets`, and the token that the mirror's next commits to it must carry. */
const offsetShard = shape({ partition, fence: text, offsets: list(localOffset) })
export type OffsetShard = Value<typeof offsetShard>

export const reportMirror = defineOperation({
  service: 'Mirrors',
  handledBy: 'any-broker',
  isRead: true,
  /**
   * A broker requests reports on the mirror partitions that another broker leads. With `fencesOffsets`, that broker
   * also returns its groups' offsets and fences earlier commits.
   */
  request: shape({
    sourceId: text,
    aborted: list(unfinishedTransaction),
    fencesOffsets: optional(trueOrAbsent),
  }),
  /** `coordinator` is present only with `fencesOffsets`. */
  response: shape({
    copies: list(mirrorPartitionReport),
    problems: list(text),
    coordinator: optional(shape({ shards: list(offsetShard) })),
  }),
  permission: isNode,
})
export type ReportMirrorRequest = Value<typeof reportMirror.request>
export type ReportMirrorResponse = Value<typeof reportMirror.response>

/** A topic found by a scan of the source. Kafka before 2.8 has no topic IDs. */
const scannedTopic = shape({
  name: text,
  sourceTopicId: optional(text),
  partitionCount: count,
  configs: mirroredConfigs,
  /** The origins of the source's topic, if that is itself a restored or mirrored topic of Sluice. */
  origins: optional(text),
})
export type ScannedTopic = Value<typeof scannedTopic>

export const syncMirror = defineOperation({
  service: 'Mirrors',
  handledBy: 'active-controller',
  /** A broker reports a scan of the source to the controller. With `settings`, the request starts the mirror. */
  request: shape({
    sourceId: text,
    settings: optional(mirrorSettings),
    topics: list(scannedTopic),
    /** Topics that match the mirror's pattern but whose settings are unreadable or unsafe. */
    skipped: nonEmptyList(shape({ name: text, reason: text })),
    /** Absent if the source did not return its ACLs. */
    rights: optional(shape({ acls: list(acl) })),
    logins: optional(shape({ users: list(text) })),
  }),
  response: shape({ problems: list(text) }),
  permission: isNode,
  audit: notAudited,
  acceptsAnyString: true,
})
export type SyncMirrorRequest = Value<typeof syncMirror.request>
export type SyncMirrorResponse = Value<typeof syncMirror.response>

export const noteCopies = defineOperation({
  service: 'Mirrors',
  handledBy: 'active-controller',
  /**
   * Leaders store the state of their mirror partitions. A broker also uses this request to mark a topic as promoted
   * once all its partitions are sealed.
   */
  request: shape({
    partitions: list(shape({ topicId, partition, leaderEpoch: epoch, copy: mirrorPartitionState })),
    /** `sourceEnds` is indexed by partition, and is empty if the source did not report its end offsets. */
    promoted: list(
      shape({
        topicId,
        sourceEnds: list(offset),
        areGroupsBehind: flag,
        report: optional(promotionReport),
      }),
    ),
    /** The source's state after the promoted topics were sealed. The controller applies it and completes their reports. */
    survey: optional(syncMirror.request),
  }),
  /**
   * Updates from a former leader, or based on an outdated version, are ignored. The metadata image shows which were
   * stored.
   */
  response: shape({ storedCount: count }),
  permission: isNode,
  audit: notAudited,
  acceptsAnyString: true,
})
export type NoteCopiesRequest = Value<typeof noteCopies.request>
export type NoteCopiesResponse = Value<typeof noteCopies.response>
