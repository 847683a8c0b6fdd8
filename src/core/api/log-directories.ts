/**
 * Log directories of one broker, and moving replicas between them. Source: DescribeLogDirs (KIP-113,
 * KIP-827), AlterReplicaLogDirs (KIP-113).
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
  whole,
  word,
} from './shape.ts'

/** One log in a directory. */
export const describedLog = shape({
  topic: text,
  partition,
  /** On disk, journal included. */
  bytes: count,
  /** Offset after its last record. */
  endOffset: offset,
  /** How far it is behind: the high watermark for a replica, the log that it copies for a future one. */
  offsetLag: whole,
  /** A copy under way into this directory. */
  isFuture: flag,
})
export type DescribedLog = Value<typeof describedLog>

/** The background check that reads everything again, round after round. Times are in ms since the Unix epoch. */
export const scrubProgress = shape({
  /** How much of this round is done, 0 to 1. */
  share: real,
  startedAtMs: whole,
  /** Damaged ranges that this round has found. */
  damagedCount: count,
  /** When the round before ended; absent while there was none. */
  lastEndedAtMs: optional(whole),
  lastDamagedCount: count,
})
export type ScrubProgress = Value<typeof scrubProgress>

/** How the object store does for the logs in one directory. */
export const objectStoreState = shape({
  /** Empty when topics here ask for an object store, and the broker has none. */
  url: text,
  /** In the store, of the partitions led here. */
  storedBytes: count,
  /** Not uploaded yet, of the partitions led here. */
  waitingBytes: count,
  /** How fast the logs of such topics have grown in the last minutes, deletions aside. */
  growthBytesPerSecond: count,
  /** In the broker's memory, read ahead. */
  cacheBytes: count,
  /** Why work with the store fails; absent while it does not. */
  problem: optional(text),
  /** For how long it has failed. */
  failingMs: optional(count),
  /** The topics in this directory that the problem affects. */
  affectedTopics: list(text),
})
export type ObjectStoreState = Value<typeof objectStoreState>

/** One directory. */
export const describedLogDir = shape({
  path: text,
  /** Absent when it could not be opened. */
  directoryId: optional(directoryId),
  state: word(['online', 'low', 'full', 'offline']),
  /** Room on its disk; absent when the disk does not answer. */
  disk: optional(shape({ freeBytes: count, totalBytes: count, reserveBytes: count })),
  logs: list(describedLog),
  /** Absent where nothing is checked: it is switched off, or the directory is not open. */
  scrub: optional(scrubProgress),
  /** Absent where there is no object store, and no topic asks for one. */
  objectStore: optional(objectStoreState),
})
export type DescribedLogDir = Value<typeof describedLogDir>

export const describeLogDirs = {
  /** Asks the broker that it is sent to; absent topics: all. */
  request: shape({ topics: optional(list(text)) }),
  /** In the order of `log.dirs`, those that could not be opened last. */
  response: shape({ directories: list(describedLogDir) }),
}
export type DescribeLogDirsRequest = Value<typeof describeLogDirs.request>
export type DescribeLogDirsResponse = Value<typeof describeLogDirs.response>

export const alterReplicaLogDirs = {
  /**
   * Asks a broker to move its replicas; each is copied in the background. Naming the directory that a replica
   * is in already gives its move up.
   */
  request: shape({ moves: list(shape({ topic: text, partition, path: text })) }),
  /** In the request's order; without an error it was taken on, not done. */
  response: shape({ moves: list(shape({ topic: text, partition, error: optional(error) })) }),
}
export type AlterReplicaLogDirsRequest = Value<typeof alterReplicaLogDirs.request>
export type AlterReplicaLogDirsResponse = Value<typeof alterReplicaLogDirs.response>
