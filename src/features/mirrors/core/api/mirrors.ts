/**
 * Cluster mirroring (KIP-1279): replicates topics from a source cluster and preserves their offsets. A mirror is
 * identified by its source's cluster ID.
 *
 * The metadata log stores some of these shapes directly (`cluster/metadata/core/records/mirror.ts`), so changing one of them
 * requires a new record version.
 */
import { acl } from '../../../../protocol/core/api/security.ts'
import {
  count,
  epoch,
  flag,
  type Kind,
  list,
  trueOrAbsent,
  offset,
  optional,
  partition,
  producerEpoch,
  producerId,
  shape,
  nonEmptyList,
  text,
  topicId,
  type Value,
  integer,
  enumOf,
} from '../../../../protocol/core/api/shape.ts'

/** An enum that is stored as an index into `values`. New values must be appended. */
function storedEnum<const W extends string>(values: readonly W[]): Kind<W> {
  const numbers = Object.fromEntries(values.map((value, index) => [value, index]))
  return Object.assign(enumOf(values), { numbers })
}

export const sourceMechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const

/** The credentials that version 1 of the `mirror` record stores. */
const basicCredentialFields = {
  mechanism: storedEnum(sourceMechanisms),
  username: text,
  password: text,
  tokenUrl: optional(text),
  scope: optional(text),
}

/**
 * SASL credentials for the source. For OAUTHBEARER, `username` and `password` are the client ID and secret for
 * `tokenUrl`.
 */
const sourceCredentials = shape({
  ...basicCredentialFields,
  /** For OAUTHBEARER: SASL extensions (KIP-342), such as Confluent Cloud's `logicalCluster`. */
  extensions: nonEmptyList(shape({ name: text, value: text })),
  /** For OAUTHBEARER: the CA certificates of `tokenUrl`, as PEM. Default: the CAs that Node.js trusts. */
  tokenCa: optional(text),
})
export type SourceCredentials = Value<typeof sourceCredentials>

/**
 * TLS settings for the source. Certificates and the key are PEM strings or references
 * (`features/mirrors/core/secret-references.ts`).
 */
const sourceTls = shape({
  ca: optional(text),
  cert: optional(text),
  key: optional(text),
  passphrase: optional(text),
  checksHost: flag,
})
export type SourceTls = Value<typeof sourceTls>

/**
 * Connection settings for the source. `login` and `tls` hold secrets, which must never appear in a response, log or
 * error.
 */
const sourceConnectionFields = {
  from: text,
  login: optional(sourceCredentials),
  tls: optional(sourceTls),
}
export type SourceAccess = Value<ReturnType<typeof shape<typeof sourceConnectionFields>>>

/** Whether the credentials have SASL extensions or a CA for the token endpoint. */
export function usesOauthOptions({ login }: SourceAccess): boolean {
  return login?.extensions !== undefined || login?.tokenCa !== undefined
}

/**
 * Which topics and groups to mirror, and how fast. `topics`, `except` and `groups` are patterns that must match entire
 * names.
 */
const mirrorSelection = {
  topics: text,
  except: optional(text),
  groups: text,
  copiesAcls: flag,
  /** Total limit across all brokers. */
  bytesPerSecondMax: optional(count),
  /** Interval between scans of the source's topics, groups and ACLs, in ms. */
  syncMs: count,
}

export const mirrorSettings = shape({ ...sourceConnectionFields, ...mirrorSelection })
/** The settings as version 1 of the `mirror` record stores them. */
export const basicMirrorSettings = shape({
  ...mirrorSettings.fields,
  login: optional(shape(basicCredentialFields)),
})
export type MirrorSettings = Value<typeof mirrorSettings>

/**
 * `ending`: all topics are being promoted, and no new topics are added. `stopped`: the mirror's secrets have been
 * deleted.
 */
export const mirrorPhase = storedEnum(['running', 'ending', 'stopped'])

/** A mirror topic is read-only until it is `promoted`. */
export const mirrorTopicPhase = storedEnum(['copying', 'promoting', 'promoted'])

export const mirroredConfigs = list(shape({ key: text, value: text }))

/**
 * A transaction that had no marker at the offset where mirroring of its partition ended. `sinceMs` is the time of its
 * first records.
 */
const unfinishedTransaction = shape({ producerId, producerEpoch, first: offset, sinceMs: integer })
export type UnfinishedTransaction = Value<typeof unfinishedTransaction>

/** Why mirroring of a partition has stopped. */
const halt = shape({
  reason: storedEnum(['diverged', 'dropped', 'recreated', 'unusable']),
  message: text,
})
export type Halt = Value<typeof halt>

/** The mirroring state of a partition, which its leaders store in the metadata log. */
export const mirrorPartitionState = shape({
  /** Increases with each update, so that a delayed update cannot overwrite a newer one. */
  version: count,
  /** The source's log start offset when mirroring began. */
  beginsAt: optional(offset),
  /**
   * Epoch mapping, oldest first: records from `startOffset` on, appended by leaders since `leaderEpoch`, had
   * `sourceEpoch` at the source.
   */
  stretches: list(shape({ leaderEpoch: epoch, sourceEpoch: integer, startOffset: offset })),
  halt: optional(halt),
  /** The end offset at promotion, and the transactions that were aborted there. */
  cut: optional(shape({ endOffset: offset, aborted: list(unfinishedTransaction) })),
  /** The batch that clears the state of the source's producers is committed. */
  isSealed: flag,
  /** For a compacted topic: the partition has everything that the source had at this time. */
  currentAtMs: optional(integer),
})
export type MirrorPartitionState = Value<typeof mirrorPartitionState>

export const startMirror = {
  /** Starts mirroring a source, or changes the settings of its existing mirror. */
  request: shape({ settings: mirrorSettings }),
  /** The mirrored topics, and one message for each item that is not mirrored. */
  response: shape({ sourceId: text, topics: list(text), problems: list(text) }),
}
export type StartMirrorResponse = Value<typeof startMirror.response>

export const alterMirror = {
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
}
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

/** One way in which this cluster differs from the source after a promotion. The kind `unchecked` names what could not be compared. */
const difference = shape({
  /** What differs, or `unchecked` for something that could not be compared. */
  kind: enumOf(
    [
      'records',
      'log-start',
      'transaction',
      'topic',
      'partitions',
      'config',
      'offset',
      'share-group',
      'acl',
      'unchecked',
    ],
    'unchecked',
  ),
  /** The affected topic, if any. */
  topic: optional(text),
  /** The affected partition, if any. */
  partition: optional(partition),
  /** The affected group, if any. */
  group: optional(text),
  /** The name of a topic setting. */
  key: optional(text),
  /** A description for people. Its wording may change. */
  message: text,
})
/**
 * Something that differs between the source and this cluster after a promotion.
 *
 * @interface
 */
export type MirrorDifference = Value<typeof difference>

/** The result of comparing a topic with the source at its promotion. `problems` names what mirrors never copy, such as quotas. */
const promotionReport = shape({ differences: list(difference), problems: list(text) })
export type PromotionReport = Value<typeof promotionReport>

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

export const describeMirrors = {
  /**
   * Queries all leaders and the source, so that the status is current. With `findsTorn`, the leaders scan the ends of
   * their logs for torn transactions.
   */
  request: shape({ findsTorn: flag }),
  response: shape({ mirrors: list(mirrorStatus) }),
}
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

export const reportMirror = {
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
}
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

export const syncMirror = {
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
}
export type SyncMirrorRequest = Value<typeof syncMirror.request>
export type SyncMirrorResponse = Value<typeof syncMirror.response>

export const noteCopies = {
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
}
export type NoteCopiesRequest = Value<typeof noteCopies.request>
export type NoteCopiesResponse = Value<typeof noteCopies.response>
