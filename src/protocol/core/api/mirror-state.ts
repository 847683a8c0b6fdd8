/**
 * The state of mirrors, as both the metadata log (`cluster/metadata/core/records/mirror.ts`) and requests hold it.
 * Changing one of these shapes requires a new record version.
 */
import {
  count,
  epoch,
  flag,
  type Kind,
  list,
  offset,
  optional,
  partition,
  producerEpoch,
  producerId,
  shape,
  nonEmptyList,
  text,
  type Value,
  integer,
  enumOf,
} from './shape.ts'

/** An enum that is stored as an index into `values`. New values must be appended. */
function storedEnum<const W extends string>(values: readonly W[]): Kind<W> {
  const numbers = Object.fromEntries(values.map((value, index) => [value, index]))
  return Object.assign(enumOf(values), { numbers })
}

export const sourceMechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const

/** The credentials that version 1 of the `mirror` record stores. */
const basicCredentialFields = {
  mechanism: storedEnum(sourceMechanisms),
  /** The user, or the client ID at `tokenUrl`. */
  username: text,
  /**
   * The password or client secret, or a reference that the brokers resolve: ${env:NAME}, ${file:PATH} or
   * ${file:PATH:KEY}.
   */
  password: text,
  /** For OAUTHBEARER: the token endpoint for the client credentials grant. */
  tokenUrl: optional(text),
  /** For OAUTHBEARER: the scope to request. */
  scope: optional(text),
}

/**
 * SASL credentials for the source. For OAUTHBEARER, `username` and `password` are the client ID and secret for
 * `tokenUrl`.
 */
const sourceCredentials = shape({
  ...basicCredentialFields,
  /** For OAUTHBEARER: SASL extensions (KIP-342), such as Confluent Cloud's "logicalCluster". */
  extensions: nonEmptyList(
    shape({
      /** Letters only, such as logicalCluster. */
      name: text,
      /** Printable ASCII. */
      value: text,
    }),
  ),
  /** For OAUTHBEARER: the CA certificates of `tokenUrl`, as PEM. Default: the CAs that Node.js trusts. */
  tokenCa: optional(text),
})
export type SourceCredentials = Value<typeof sourceCredentials>

/**
 * TLS settings for the source. Certificates and the key are PEM strings or references
 * (`features/mirrors/core/secret-references.ts`).
 */
const sourceTls = shape({
  /** Trusted CA certificates, PEM. Absent: the Node.js defaults. */
  ca: optional(text),
  /** The client certificate, PEM. */
  cert: optional(text),
  /** The client's private key, PEM. */
  key: optional(text),
  /** Password of the key. */
  passphrase: optional(text),
  /** Enables host name verification. */
  checksHost: flag,
})
export type SourceTls = Value<typeof sourceTls>

/**
 * Connection settings for the source. `login` and `tls` hold secrets, which must never appear in a response, log or
 * error.
 */
const sourceConnectionFields = {
  /** Bootstrap brokers of the source, as a comma-separated list of host:port. */
  from: text,
  /** Absent: no authentication. */
  login: optional(sourceCredentials),
  /** Absent: plaintext connections. */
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
  /** Pattern of the topics to mirror. It must match the whole name. */
  topics: text,
  /** Pattern of the topics to exclude. */
  except: optional(text),
  /** Pattern of the groups whose offsets are copied; empty: none. */
  groups: text,
  /** Whether ACLs are copied. */
  copiesAcls: flag,
  /** The bandwidth limit for all brokers combined. Absent: no limit. */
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
export const unfinishedTransaction = shape({
  /** The producer ID at the source. */
  producerId,
  producerEpoch,
  /** Offset of its first record. */
  first: offset,
  /** Timestamp of that record. */
  sinceMs: integer,
})
export type UnfinishedTransaction = Value<typeof unfinishedTransaction>

/** Why mirroring of a partition has stopped. */
const halt = shape({
  reason: storedEnum(['diverged', 'dropped', 'recreated', 'unusable']),
  /** A human-readable description. */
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
  stretches: list(
    shape({
      /** Epoch of the leader in this cluster that recorded the range. */
      leaderEpoch: epoch,
      /** The epoch at the source; -1: none. */
      sourceEpoch: integer,
      startOffset: offset,
    }),
  ),
  /** Why mirroring has stopped. */
  halt: optional(halt),
  /** The end offset at promotion, and the transactions that were aborted there. */
  cut: optional(
    shape({
      /** Offset after the last record of the source. */
      endOffset: offset,
      /** The transactions that were open at that offset. */
      aborted: list(unfinishedTransaction),
    }),
  ),
  /** The batch that clears the state of the source's producers is committed. */
  isSealed: flag,
  /** For a compacted topic: the partition has everything that the source had at this time. */
  currentAtMs: optional(integer),
})
export type MirrorPartitionState = Value<typeof mirrorPartitionState>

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
export const promotionReport = shape({
  /** What differs, apart from the missing records and aborted transactions that CopyStatus shows. */
  differences: list(difference),
  /** Source state that mirrors never copy, such as quotas. */
  problems: list(text),
})
export type PromotionReport = Value<typeof promotionReport>
