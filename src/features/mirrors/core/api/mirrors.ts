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
  response: shape({
    /** Cluster ID of the source. */
    sourceId: text,
    /** The topics that are copied. */
    topics: list(text),
    /** Describes each item that is not mirrored or could not be checked. */
    problems: list(text),
  }),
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
    /** Cluster ID of the source. */
    sourceId: text,
    /**
     * promote (ends the mirror topics at their current offsets: wait for DescribeMirrors first), promote-now (also
     * if the source is unavailable), restart or stop.
     */
    action: enumOf(['promote', 'promote-now', 'restart', 'stop']),
    /** The topics to change. Empty: all topics of the mirror. */
    topics: list(text),
  }),
  /** The topics that the action was applied to. */
  response: shape({
    /** The affected topics. */
    topics: list(text),
  }),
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
  /** The topic is compacted, so a lagging mirror may lack keys. */
  isCompacted: flag,
  /** The topic was promoted without a final sync of committed offsets. */
  areGroupsBehind: flag,
  /** The topic's partitions, in order. */
  partitions: list(mirrorPartitionStatus),
  /** Absent until the promotion, and after a promotion that did not compare the topic with the source. */
  report: optional(promotionReport),
})
export type MirroredTopicStatus = Value<typeof topicStatus>

/** A transaction that a promotion aborted in one partition although it is committed in another. */
const tornTransaction = shape({
  /** The producer ID at the source. */
  producerId,
  /** The partition in which the transaction was aborted, as TOPIC-PARTITION. */
  abortedIn: text,
  firstOffset: offset,
  /** A partition in which the transaction was committed, as TOPIC-PARTITION. */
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
  request: shape({
    /**
     * Also reports torn transactions: leaders scan their log tails for commits of transactions that a promotion
     * aborted.
     */
    findsTorn: flag,
  }),
  response: shape({
    /** The mirrors, by source cluster ID. */
    mirrors: list(mirrorStatus),
  }),
  permission: describesCluster,
})
export type DescribeMirrorsResponse = Value<typeof describeMirrors.response>

/** A leader's report on one mirror partition. */
const mirrorPartitionReport = shape({
  /** ID of the topic in this cluster. */
  topicId,
  partition,
  leaderEpoch: epoch,
  highWatermark: offset,
  /** The first offset that clients can read. */
  startOffset: offset,
  /** The source's leader epoch when the partition was compared with the source. */
  sourceEpoch: optional(integer),
  /** Transactions without a marker. */
  openTransactionCount: count,
  /** Why mirroring has stalled. */
  problem: optional(text),
  /** The transactions in the request's `aborted` list, by index, for which this partition has a commit marker. */
  commits: list(
    shape({
      /** Index of the transaction in the request. */
      index: count,
      /** False if the commit may belong to the producer's previous transaction. */
      isCertain: flag,
    }),
  ),
})
export type MirrorPartitionReport = Value<typeof mirrorPartitionReport>

/** An offset that a group has committed in this cluster for a mirror topic. */
const localOffset = shape({
  groupId: text,
  topicId,
  partition,
  /** The committed offset. */
  offset,
  /** The metadata of the commit. */
  metadata: text,
  /** The offset that the mirror last committed. */
  mirroredOffset: optional(offset),
})
export type LocalOffset = Value<typeof localOffset>

/** The offsets in one partition of `__consumer_offsets`, and the token that the mirror's next commits to it must carry. */
const offsetShard = shape({
  partition,
  /** The token that the mirror's next commits must carry. */
  fence: text,
  /** The offsets on topics that are not promoted yet. */
  offsets: list(localOffset),
})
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
    /** Cluster ID of the source. */
    sourceId: text,
    /** The aborted transactions whose commit markers to search for. */
    aborted: list(unfinishedTransaction),
    /**
     * Also reads the offsets that the broker's groups have on the mirror's topics, and fences the mirror's earlier
     * commits.
     */
    fencesOffsets: optional(trueOrAbsent),
  }),
  /** `coordinator` is present only with `fencesOffsets`. */
  response: shape({
    /** The mirror partitions that the broker leads. */
    copies: list(mirrorPartitionReport),
    /** Describes each item that is not mirrored or could not be checked. */
    problems: list(text),
    /** Only with `fencesOffsets`. */
    coordinator: optional(
      shape({
        /** The partitions of __consumer_offsets that the broker leads and has loaded. */
        shards: list(offsetShard),
      }),
    ),
  }),
  permission: isNode,
})
export type ReportMirrorRequest = Value<typeof reportMirror.request>
export type ReportMirrorResponse = Value<typeof reportMirror.response>

/** A topic found by a scan of the source. Kafka before 2.8 has no topic IDs. */
const scannedTopic = shape({
  name: text,
  /** The topic ID at the source. Kafka before 2.8 has no topic IDs. */
  sourceTopicId: optional(text),
  partitionCount: count,
  /** The settings to copy. */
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
    /** Cluster ID of the source. */
    sourceId: text,
    /** Present if the request starts the mirror. */
    settings: optional(mirrorSettings),
    /** The topics to copy. */
    topics: list(scannedTopic),
    /** Topics that match the mirror's pattern but whose settings are unreadable or unsafe. */
    skipped: nonEmptyList(
      shape({
        name: text,
        /** Why it cannot be mirrored. */
        reason: text,
      }),
    ),
    /** The source's ACLs. Absent if the source did not report them. */
    rights: optional(
      shape({
        /** The ACLs to copy. */
        acls: list(acl),
      }),
    ),
    /** The source's users. Absent if the source did not report them. */
    logins: optional(shape({ users: list(text) })),
  }),
  response: shape({
    /** Describes each item that is not mirrored or could not be checked. */
    problems: list(text),
  }),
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
    /** Updates from the partition leaders. */
    partitions: list(
      shape({
        /** ID of the topic in this cluster. */
        topicId,
        partition,
        leaderEpoch: epoch,
        /** The full state of the mirror partition. */
        copy: mirrorPartitionState,
      }),
    ),
    /** Topics whose partitions are all sealed. */
    promoted: list(
      shape({
        /** ID of the topic in this cluster. */
        topicId,
        /** The source's end offsets, by partition. Empty if the source did not report them. */
        sourceEnds: list(offset),
        /** The final sync of the groups' offsets failed. */
        areGroupsBehind: flag,
        /**
         * The differences that the broker found. The controller adds those of settings and ACLs. Absent: the source
         * was unavailable.
         */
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
  response: shape({
    /** The number of updates that were stored. */
    storedCount: count,
  }),
  permission: isNode,
  audit: notAudited,
  acceptsAnyString: true,
})
export type NoteCopiesRequest = Value<typeof noteCopies.request>
export type NoteCopiesResponse = Value<typeof noteCopies.response>
