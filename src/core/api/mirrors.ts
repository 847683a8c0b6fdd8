/**
 * Mirrors: topics of another cluster, the source, continue here at the same offsets. A mirror is named by the id of its source.
 * The metadata log stores some of these shapes as they are (`core/metadata/records/mirror.ts`): a change of one of those is a new
 * version of its record. Source: KIP-1279.
 */
import { acl } from './security.ts'
import {
  count,
  epoch,
  flag,
  type Kind,
  list,
  mark,
  offset,
  optional,
  partition,
  producerEpoch,
  producerId,
  shape,
  some,
  text,
  topicId,
  type Value,
  whole,
  word,
} from './shape.ts'

/** One of several words, stored as its place in the list: new ones go to the end. */
function storedWord<const W extends string>(words: readonly W[]): Kind<W> {
  const numbers = Object.fromEntries(words.map((each, index) => [each, index]))
  return Object.assign(word(words), { numbers })
}

export const sourceMechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const

/** How brokers log in to the source. For OAUTHBEARER, name and password are those of a client at `tokenUrl`. */
const sourceLogin = shape({
  mechanism: storedWord(sourceMechanisms),
  username: text,
  password: text,
  tokenUrl: optional(text),
  scope: optional(text),
})
export type SourceLogin = Value<typeof sourceLogin>

/** How brokers encrypt their connections to the source. Certificates and key are PEM strings or references (`core/mirror/secret-references.ts`). */
const sourceTls = shape({
  ca: optional(text),
  cert: optional(text),
  key: optional(text),
  passphrase: optional(text),
  checksHost: flag,
})
export type SourceTls = Value<typeof sourceTls>

/** How a source is reached. `login` and `tls` hold secrets: no answer, log line or error repeats them. */
const sourceAccess = { from: text, login: optional(sourceLogin), tls: optional(sourceTls) }
export type SourceAccess = Value<ReturnType<typeof shape<typeof sourceAccess>>>

/** The topics and groups to copy, and how fast. `topics`, `except` and `groups` are patterns of whole names. */
const mirrorChoice = {
  topics: text,
  except: optional(text),
  groups: text,
  copiesAcls: flag,
  /** For all brokers together. */
  bytesPerSecondMax: optional(count),
  /** Interval between scans of the source's topics, groups and ACLs, in ms. */
  syncMs: count,
}

export const mirrorSettings = shape({ ...sourceAccess, ...mirrorChoice })
export type MirrorSettings = Value<typeof mirrorSettings>

/** `ending`: all its topics are being promoted, and it takes no new ones. `stopped`: it has forgotten its secrets. */
export const mirrorPhase = storedWord(['running', 'ending', 'stopped'])

/** A topic is read-only until it is `promoted`. */
export const copyPhase = storedWord(['copying', 'promoting', 'promoted'])

export const copiedConfigs = list(shape({ key: text, value: text }))

/** A transaction that had no marker where its partition's copy was cut. `sinceMs`: the time of its first records. */
const cutTransaction = shape({ producerId, producerEpoch, first: offset, sinceMs: whole })
export type CutTransaction = Value<typeof cutTransaction>

/** Why the copy of a partition does not go on. */
const halt = shape({
  reason: storedWord(['diverged', 'dropped', 'recreated', 'unusable']),
  message: text,
})
export type Halt = Value<typeof halt>

/** The note that a partition's leaders keep about its copy. */
export const partitionCopy = shape({
  /** Counts the notes: one that comes late does not overwrite a newer one. */
  version: count,
  /** Where the source's log started when the copy began. */
  beginsAt: optional(offset),
  /** From `startOffset` on, what leaders since `leaderEpoch` appended had `sourceEpoch` at the source. Oldest first. */
  stretches: list(shape({ leaderEpoch: epoch, sourceEpoch: whole, startOffset: offset })),
  halt: optional(halt),
  /** Where the copy ended when it was promoted, and what was aborted there. */
  cut: optional(shape({ endOffset: offset, aborted: list(cutTransaction) })),
  /** The batch after which the source's producers are forgotten is committed. */
  isSealed: flag,
  /** A compacted copy has everything that the source had at this time. */
  currentAtMs: optional(whole),
})
export type PartitionCopy = Value<typeof partitionCopy>

export const startMirror = {
  /** Begins to copy from a source, or changes the settings of its mirror. */
  request: shape({ settings: mirrorSettings }),
  /** The topics that are copied, and a sentence for each thing that is not. */
  response: shape({ sourceId: text, topics: list(text), problems: list(text) }),
}
export type StartMirrorResponse = Value<typeof startMirror.response>

export const alterMirror = {
  /**
   * `promote` cuts copies where they are: waiting until nothing is behind is the caller's part. `promote-now` does so without
   * the source, too. `restart` deletes copies, which are then made anew. `stop` ends all copying.
   */
  request: shape({
    sourceId: text,
    action: word(['promote', 'promote-now', 'restart', 'stop']),
    /** None: all topics of the mirror. */
    topics: list(text),
  }),
  /** The topics that it was done to. */
  response: shape({ topics: list(text) }),
}
export type AlterMirrorRequest = Value<typeof alterMirror.request>
export type AlterMirrorResponse = Value<typeof alterMirror.response>

/** One partition of a mirror. */
const copyStatus = shape({
  partition,
  state: word(['behind', 'caught-up', 'waiting', 'stopped', 'promoting', 'promoted']),
  /** The end of what is copied and committed; absent while no leader says it. */
  endOffset: optional(offset),
  /** The source's end now, or at the promotion; absent when the source did not say. */
  sourceEndOffset: optional(offset),
  /** Transactions without a marker; after a promotion, those that it aborted. */
  openTransactionCount: count,
  /** Why it waits or has stopped. */
  message: optional(text),
})
export type CopyStatus = Value<typeof copyStatus>

/** One way in which this cluster differs from the source after a promotion. The kind `unchecked` names what could not be compared. */
const difference = shape({
  kind: word(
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
  topic: optional(text),
  partition: optional(partition),
  group: optional(text),
  /** The name of a topic setting. */
  key: optional(text),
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

/** One topic of a mirror. */
const topicStatus = shape({
  name: text,
  phase: copyPhase,
  isCompacted: flag,
  /** It was promoted without a last copy of the groups' offsets. */
  areGroupsBehind: flag,
  partitions: list(copyStatus),
  /** Absent until the promotion, and after a promotion that did not compare the topic with the source. */
  report: optional(promotionReport),
})
export type MirroredTopicStatus = Value<typeof topicStatus>

/** A transaction that a promotion aborted in one partition, though it is committed in another. */
const tornTransaction = shape({
  producerId,
  abortedIn: text,
  firstOffset: offset,
  committedIn: text,
  /** False where the commit may be that of the producer's transaction before: old producers keep their epoch. */
  isCertain: flag,
})
export type TornTransaction = Value<typeof tornTransaction>

/** A mirror, without its secrets. */
const mirrorStatus = shape({
  sourceId: text,
  from: text,
  pattern: text,
  phase: mirrorPhase,
  bytesPerSecondMax: optional(count),
  topics: list(topicStatus),
  /** Source topics and partitions that should be mirrored but do not exist in this cluster. */
  missing: list(text),
  /** One message for each item that is not mirrored or could not be checked. */
  problems: list(text),
  /** Source users who cannot authenticate to this cluster, because Kafka does not export passwords. */
  usersWithoutPassword: list(text),
  torn: list(tornTransaction),
})
export type MirrorStatus = Value<typeof mirrorStatus>

export const describeMirrors = {
  /** Asks all leaders and the source, so that the answer is of now. With `findsTorn` the leaders read the ends of their logs. */
  request: shape({ findsTorn: flag }),
  response: shape({ mirrors: list(mirrorStatus) }),
}
export type DescribeMirrorsResponse = Value<typeof describeMirrors.response>

/** One copy as its leader has it. */
const copyReport = shape({
  topicId,
  partition,
  leaderEpoch: epoch,
  highWatermark: offset,
  /** Absent in the responses of older brokers. */
  startOffset: optional(offset),
  /** The epoch of the source's leader with which the copy was compared. */
  sourceEpoch: optional(whole),
  openTransactionCount: count,
  problem: optional(text),
  /** The transactions of the request, by their index, of which a commit is here. */
  commits: list(shape({ index: count, isCertain: flag })),
})
export type CopyReport = Value<typeof copyReport>

/** An offset that a group has committed in this cluster for a mirror topic. */
const localOffset = shape({
  groupId: text,
  topicId,
  partition,
  offset,
  metadata: text,
  /** The offset that the mirror committed last. */
  mirroredOffset: optional(offset),
})
export type LocalOffset = Value<typeof localOffset>

/** The offsets in one partition of `__consumer_offsets`, and the token that the mirror's next commits to it must carry. */
const offsetShard = shape({ partition, fence: text, offsets: list(localOffset) })
export type OffsetShard = Value<typeof offsetShard>

export const reportMirror = {
  /** A broker asks another for the copies that it leads. `fencesOffsets` also reads its groups' offsets and fences earlier commits. */
  request: shape({ sourceId: text, aborted: list(cutTransaction), fencesOffsets: optional(mark) }),
  /** Older brokers ignore `fencesOffsets` and omit `coordinator`. */
  response: shape({
    copies: list(copyReport),
    problems: list(text),
    coordinator: optional(shape({ shards: list(offsetShard) })),
  }),
}
export type ReportMirrorRequest = Value<typeof reportMirror.request>
export type ReportMirrorResponse = Value<typeof reportMirror.response>

/** A topic as the source has it. Kafka before 2.8 gives topics no id. */
const surveyedTopic = shape({
  name: text,
  sourceTopicId: optional(text),
  partitionCount: count,
  configs: copiedConfigs,
})
export type SurveyedTopic = Value<typeof surveyedTopic>

export const syncMirror = {
  /** A broker tells the controller what the source has. With `settings` the mirror starts. */
  request: shape({
    sourceId: text,
    settings: optional(mirrorSettings),
    topics: list(surveyedTopic),
    /** Topics that match the mirror's pattern but whose settings are unreadable or unsafe. */
    skipped: some(shape({ name: text, reason: text })),
    /** Absent where the source did not tell. */
    rights: optional(shape({ acls: list(acl) })),
    logins: optional(shape({ users: list(text) })),
  }),
  response: shape({ problems: list(text) }),
}
export type SyncMirrorRequest = Value<typeof syncMirror.request>
export type SyncMirrorResponse = Value<typeof syncMirror.response>

export const noteCopies = {
  /** Leaders note what they know of their copies; a broker notes that topics whose partitions are sealed are promoted. */
  request: shape({
    partitions: list(shape({ topicId, partition, leaderEpoch: epoch, copy: partitionCopy })),
    /** `sourceEnds`: by partition; none when the source did not say. */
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
  /** Notes of an earlier leader, or on top of an older note, were left out: the image tells. */
  response: shape({ storedCount: count }),
}
export type NoteCopiesRequest = Value<typeof noteCopies.request>
export type NoteCopiesResponse = Value<typeof noteCopies.response>
