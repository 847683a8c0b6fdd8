/**
 * The size limits and intervals of one log directory. They are derived from the node's settings, with different values
 * for data directories and the metadata directory.
 */
import { type Settings } from '../../config/settings.ts'
import { sizeOnlyPolicy, type LogPolicy } from './log-policy.ts'

const kib = 1024
const mib = 1024 * kib

export interface StorageSettings {
  /** The size that journal files grow to under load. */
  readonly journalBytes: number
  /** The size of the first journal file. It is small so that a new directory opens quickly. */
  readonly journalFirstBytes: number
  /** Appends wait while one flush mode has more than this many journal files in use. */
  readonly journalCountMax: number
  /** A log with at least this many bytes in one group bypasses the journal and writes to a shared segment file. */
  readonly directBytesMin: number
  /** With `flush=ack`, direct writes cost an extra fsync, so those of one group must total at least this many bytes. */
  readonly directSyncBytesMin: number
  /** A log with at least this many bytes in one group writes to a dedicated segment file. */
  readonly ownFileBytesMin: number
  /** Whether large writes of rarely read logs are padded to whole pages, and bypass the page cache. */
  readonly usesDirectIo: boolean
  /** A log is not checkpointed until the journal holds this many of its bytes, unless a journal file must be reused. */
  readonly checkpointBytes: number
  /** The size that a disk read should have. Checkpoints wait for it, and smaller extents are defragmented. 0 disables both. */
  readonly extentBytesMin: number
  /** The logs that keep a journal file in use are checkpointed once this many newer ones exist. */
  readonly journalKeptCount: number
  /** A round of checkpoints, whose logs share their fsyncs, starts when they hold this many times `checkpointBytes`. */
  readonly checkpointRoundFactor: number
  /**
   * How long a checkpoint waits for enough data. It costs two fsyncs and a table batch however little it writes, and
   * the records that wait for it are durable in the journal.
   */
  readonly checkpointLingerMs: number
  /** How long a change waits for its table batch, which costs an fsync. Meanwhile the journal keeps its entries. */
  readonly tableLingerMs: number
  /** Appends wait while the uncheckpointed bytes of all logs total this much. */
  readonly uncheckpointedBytesMax: number
  /** Memory for caching the newest batches that are already in segment files. */
  readonly tailCacheBytes: number
  /** The maximum time that a write with `flush=interval` stays unsynced. */
  readonly flushIntervalMs: number
  /**
   * Produce requests are rejected below this much free space. 0 disables the reserve, and a negative value derives it
   * from the disk size.
   */
  readonly reserveBytes: number
  /** The scrubber verifies all data on disk once per interval. 0 or less disables it. */
  readonly scrubIntervalMs: number
  /** The size of the ballast file, which is deleted if the disk fills up despite the reserve. 0 disables it. */
  readonly ballastBytes: number
  /**
   * The number of writers for direct writes to shared files. Each has separate files, and topics are hashed across
   * them.
   */
  readonly topicWriterCount: number
  /** The size at which a shared segment file rolls. */
  readonly sharedFileBytes: number
  /** The maximum number of segment files kept open. */
  readonly openFilesMax: number
}

/**
 * Returns the settings of a data directory. The node's memory limits are divided among `directoryCount` directories,
 * as is their share of the process's limit on descriptors.
 */
export function dataStorageSettings(
  settings: Settings,
  directoryCount = 1,
  descriptorCountMax = Infinity,
): StorageSettings {
  return {
    journalBytes: 32 * mib,
    journalFirstBytes: mib,
    journalCountMax: 16,
    directBytesMin: settings['log.journal.bypass.bytes'],
    directSyncBytesMin: 256 * kib,
    ownFileBytesMin: 256 * kib,
    usesDirectIo: settings['log.direct.io.enable'],
    checkpointBytes: 64 * kib,
    extentBytesMin: 256 * kib,
    journalKeptCount: 3,
    checkpointRoundFactor: 48,
    checkpointLingerMs: 1000,
    tableLingerMs: 250,
    uncheckpointedBytesMax: settings['queued.max.bytes'] / directoryCount,
    tailCacheBytes: settings['log.tail.cache.bytes'] / directoryCount,
    flushIntervalMs: settings['log.flush.interval.ms'],
    reserveBytes: settings['log.dir.reserve.bytes'],
    scrubIntervalMs: settings['log.scrub.interval.ms'],
    ballastBytes: settings['log.dir.ballast.bytes'],
    topicWriterCount: 64,
    sharedFileBytes: 64 * mib,
    // With two descriptors per file, this is half of the quarter that the listeners leave.
    openFilesMax: Math.min(2048, Math.max(8, Math.floor(descriptorCountMax / 16 / directoryCount))),
  }
}

/**
 * Returns the policy of the metadata log. Its segments are no larger than the data between two snapshots, because only
 * entire segments can be dropped when the log start advances.
 */
export function metadataPolicy(settings: Settings): LogPolicy {
  const between = settings['metadata.log.max.record.bytes.between.snapshots']
  return sizeOnlyPolicy('ack', Math.min(settings['log.segment.bytes'], Math.max(64 * kib, between)))
}

/** Returns the settings of the metadata directory, which holds a single low-traffic log. */
export function metadataStorageSettings(settings: Settings): StorageSettings {
  return {
    ...dataStorageSettings(settings),
    journalBytes: 4 * mib,
    extentBytesMin: 0,
    journalKeptCount: 2,
    journalFirstBytes: mib / 4,
    uncheckpointedBytesMax: 16 * mib,
    tailCacheBytes: 4 * mib,
    reserveBytes: 0,
    scrubIntervalMs: 0,
    ballastBytes: 0,
    sharedFileBytes: 16 * mib,
    openFilesMax: 16,
  }
}
