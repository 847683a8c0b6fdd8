/**
 * Describes a broker's log directories and moves replicas between them: Kafka's DescribeLogDirs (KIP-113, KIP-827) and
 * AlterReplicaLogDirs (KIP-113).
 */
import {
  count,
  directoryId,
  error,
  flag,
  list,
  offset,
  optional,
  partition,
  real,
  shape,
  text,
  type Value,
  integer,
  enumOf,
} from './shape.ts'
import { describesCluster, altersCluster } from './guards.ts'
import { onCluster, succeeded } from './audited-change.ts'
import { defineOperation } from './operation.ts'

/** One log in a directory. */
export const describedLog = shape({
  topic: text,
  partition,
  /** Size on disk, including data in the journal. */
  bytes: count,
  /** The log end offset. */
  endOffset: offset,
  /** Lag behind the high watermark. For a future replica, the lag behind the log that it is copying. */
  offsetLag: integer,
  /** This is a future replica: a move into this directory is in progress. */
  isFuture: flag,
})
export type DescribedLog = Value<typeof describedLog>

/**
 * Progress of the scrubber, which repeatedly verifies all data in the background. Times are in ms since the Unix epoch.
 */
export const scrubProgress = shape({
  /** Completed fraction of the current pass, from 0 to 1. */
  share: real,
  /** When the current pass started, in ms since the Unix epoch. */
  startedAtMs: integer,
  /** Corrupt ranges found in the current pass. */
  damagedCount: count,
  /** When the previous pass ended. Absent until a pass has completed. */
  lastEndedAtMs: optional(integer),
  /** Corrupt ranges found in the previous round. */
  lastDamagedCount: count,
})
export type ScrubProgress = Value<typeof scrubProgress>

/** Tiered storage status for the logs in one directory. */
export const objectStoreState = shape({
  /** Empty if topics in this directory use tiered storage but the broker has no object store configured. */
  url: text,
  /** Bytes in the object store, for partitions that this broker leads. */
  storedBytes: count,
  /** Bytes not yet uploaded, for partitions that this broker leads. */
  waitingBytes: count,
  /** Growth rate of tiered topics' logs over the last few minutes, ignoring deletions. */
  growthBytesPerSecond: count,
  /** Size of the broker's in-memory read-ahead cache. */
  cacheBytes: count,
  /** Why object store operations are failing. Absent while they succeed. */
  problem: optional(text),
  /** How long object store operations have been failing, in ms. */
  failingMs: optional(count),
  /** The topics in this directory that the problem affects. */
  affectedTopics: list(text),
})
export type ObjectStoreState = Value<typeof objectStoreState>

export const describedLogDir = shape({
  /** The directory's path on the broker. */
  path: text,
  /** Absent if the directory could not be opened. */
  directoryId: optional(directoryId),
  /** Whether the directory works, and whether it is short of free space. */
  state: enumOf(['online', 'low', 'full', 'offline']),
  /** Disk space. Absent if the disk does not respond. */
  disk: optional(
    shape({
      freeBytes: count,
      totalBytes: count,
      /** Bytes reserved as free space. */
      reserveBytes: count,
    }),
  ),
  /** The directory's logs. */
  logs: list(describedLog),
  /** Progress of the scrubber. Absent if there is none. */
  scrub: optional(scrubProgress),
  /** Absent if no object store is configured and no topic needs one. */
  objectStore: optional(objectStoreState),
})
export type DescribedLogDir = Value<typeof describedLogDir>

export const describeLogDirs = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  isRead: true,
  /** Describes the receiving broker's directories. Includes all topics if `topics` is absent. */
  request: shape({
    /** The topics to describe. Absent: all topics. */
    topics: optional(list(text)),
  }),
  /** In the order of `log.dirs`, except that directories that could not be opened come last. */
  response: shape({ directories: list(describedLogDir) }),
  permission: describesCluster,
})
export type DescribeLogDirsRequest = Value<typeof describeLogDirs.request>
export type DescribeLogDirsResponse = Value<typeof describeLogDirs.response>

export const alterReplicaLogDirs = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  isIdempotent: true,
  /**
   * Moves replicas to other directories of the receiving broker, by copying them in the background. Naming a replica's
   * current directory cancels its move.
   */
  request: shape({
    /** The replicas and their target directories. */
    moves: list(
      shape({
        topic: text,
        partition,
        /** Path of the directory, as in log.dirs. */
        path: text,
      }),
    ),
  }),
  /** In request order. No error means that the move was accepted, not that it has completed. */
  response: shape({
    moves: list(
      shape({
        topic: text,
        partition,
        /** Absent if the move was accepted. */
        error: optional(error),
      }),
    ),
  }),
  permission: altersCluster,
  audit: ({ request, response }) =>
    succeeded(request.moves, response.moves).map(({ topic, partition, path }) =>
      onCluster('alter', `${topic}-${partition} to ${path}`),
    ),
})
export type AlterReplicaLogDirsRequest = Value<typeof alterReplicaLogDirs.request>
export type AlterReplicaLogDirsResponse = Value<typeof alterReplicaLogDirs.response>

export const eraseDeletedRecords = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  isIdempotent: true,
  /** Starts an erasure pass on the receiving broker. With the ticket of an earlier response, reports on that pass. */
  request: shape({
    /** From an earlier response. If it is absent, or the broker has restarted, a new pass starts. */
    ticket: optional(text),
  }),
  /** `problems` says why deleted records may remain after the pass. */
  response: shape({
    /** Identifies the pass. */
    ticket: text,
    /** The pass has ended. */
    isDone: flag,
    /** Why deleted records may remain after the pass. At most 20 are listed. */
    problems: list(text),
  }),
  permission: altersCluster,
  audit: ({ request, response }) =>
    request.ticket === response.ticket ? [] : [onCluster('alter', 'erasure of deleted records')],
})
export type EraseDeletedRecordsResponse = Value<typeof eraseDeletedRecords.response>
