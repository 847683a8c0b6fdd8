/** Settings of topics and their logs: directories, durability, retention and compaction. */
import { boolean, choice, int, list, number } from '../define.ts'

const kib = 1024
const mib = 1024 * 1024
const gib = 1024 * 1024 * 1024
const minute = 60_000
const day = 86_400_000

export const logSettings = {
  'log.dirs': list(
    'static',
    ['.sluice/data'],
    'Log directories that store partitions. Use one directory per disk: each can fail independently.',
    { isRequired: true },
  ),
  'cordoned.log.dirs': choice(
    'dynamic',
    'none',
    ['none', '*', ''],
    'Log directories that receive no new replicas: none, or * for all. Set at run time by sluice broker drain.',
  ),
  'num.partitions': int('dynamic', 1, 'Default number of partitions of a new topic.', {
    min: 1,
    max: 100_000,
  }),
  'auto.create.topics.enable': boolean(
    'dynamic',
    false,
    'Whether a metadata request for an unknown topic creates the topic with default settings.',
  ),
  'delete.topic.enable': boolean(
    'static',
    true,
    'Whether topics can be deleted. The value on the active controller applies.',
  ),
  'message.max.bytes': int('topic', mib + 12, 'Maximum size of a record batch, in bytes.', {
    min: 1024,
    max: 64 * mib,
  }),
  'log.segment.bytes': int(
    'topic',
    gib,
    'Size at which a new log segment is started, in bytes. A segment can exceed it, because an extent (64 KiB or more of batches) is never split.',
    {
      min: 16 * kib,
      max: 2 * gib,
    },
  ),
  'log.roll.ms': int('topic', 7 * day, 'Age at which a new log segment is started, in ms.', {
    min: 1,
  }),
  'log.flush': choice(
    'topic',
    'ack',
    ['ack', 'interval'],
    'When records are synced to disk. ack: before they are acknowledged. interval: every log.flush.interval.ms, so a power loss on all replicas can lose acknowledged records.',
  ),
  'log.flush.interval.ms': int(
    'static',
    1000,
    'Maximum time that a record stays unsynced with log.flush=interval, in ms.',
    { min: 10 },
  ),
  'log.direct.io.enable': boolean(
    'static',
    true,
    'Whether journal writes and large writes of follower replicas bypass the page cache (O_DIRECT), on Linux file systems that support it. That saves CPU time and leaves the cache to leaders.',
  ),
  'log.erasure.delay.ms': int(
    'static',
    day,
    'Time within which deleted records leave every file of a running broker, in ms. The broker starts an erasure pass twice in this time.',
    { min: 1000 },
  ),
  'log.journal.bypass.bytes': int(
    'static',
    32 * kib,
    'A partition with this many bytes in one group commit writes them only to a segment file, instead of to the journal first. A lower value saves disk bandwidth under load, but a replay then needs more disk reads.',
    { min: 4 * kib, max: 64 * kib },
  ),
  'log.scrub.interval.ms': int(
    'static',
    7 * day,
    'Period in which the scrubber reads all data in a log directory and verifies its checksums, in ms. 0 or -1 disables the scrubber.',
    { min: 0, also: -1 },
  ),
  'log.message.timestamp.type': choice(
    'topic',
    'CreateTime',
    ['CreateTime', 'LogAppendTime'],
    'Whether records keep the producer’s timestamp (CreateTime) or get the broker’s (LogAppendTime).',
  ),
  'log.message.timestamp.after.max.ms': int(
    'topic',
    60 * minute,
    'Maximum time that a record’s timestamp may be ahead of the broker’s clock, in ms. Ignored with LogAppendTime.',
    { min: 0 },
  ),
  'log.message.timestamp.before.max.ms': int(
    'topic',
    -1,
    'Maximum time that a record’s timestamp may be behind the broker’s clock, in ms. -1 disables the check; any other value makes the broker decode every batch.',
    { min: 0, also: -1 },
  ),
  'compression.type': choice(
    'topic',
    'producer',
    ['producer', 'none', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'],
    'Compression codec of stored batches. producer keeps the producer’s codec; uncompressed is an alias of none.',
  ),
  'sluice.record.validation': choice(
    'topic',
    'full',
    ['uncompressed', 'full'],
    'Which produced batches have their records validated. With full, the broker decompresses every compressed batch off the event loop, as Kafka does. uncompressed saves that CPU time, but lets a faulty producer store a batch that consumers cannot decode.',
  ),
  'log.dir.reserve.bytes': int(
    'static',
    -1,
    'Free disk space, in bytes, below which a log directory rejects produce requests. -1 means the larger of 1 GiB and 5 % of the disk; 0 disables the reserve.',
    { min: 0, also: -1 },
  ),
  'replica.alter.log.dirs.io.max.bytes.per.second': int(
    'dynamic',
    -1,
    'Maximum rate at which a broker moves replicas between its log directories, in bytes per second. -1 disables the limit.',
    { min: 1024, also: -1 },
  ),
  'log.dir.ballast.bytes': int(
    'static',
    16 * mib,
    'Size of a placeholder file in each log directory, in bytes. The broker removes it when the disk is full, to have space for deleting records. 0 disables it.',
    { min: 0, max: gib },
  ),
  'log.retention.ms': int(
    'topic',
    7 * day,
    'Time for which records are retained, in ms. A segment is deleted this long after the later of its newest timestamp and its last append. -1 retains records indefinitely.',
    {
      min: -1,
    },
  ),
  'log.retention.bytes': int(
    'topic',
    -1,
    'Size of a partition, in bytes, above which its oldest segments are deleted. -1 disables size-based retention.',
    { min: -1 },
  ),
  'log.retention.check.interval.ms': int(
    'static',
    5 * minute,
    'Interval between checks for segments to delete, in ms.',
    { min: 1 },
  ),
  'log.cleanup.policy': choice(
    'topic',
    'delete',
    ['delete', 'compact', 'compact,delete', 'delete,compact', ''],
    'Cleanup policy. delete removes segments by age and size; compact keeps the latest record of each key; an empty value disables both.',
  ),
  'log.cleaner.min.cleanable.ratio': number(
    'topic',
    0.5,
    'Fraction of a compacted log that must be uncompacted (dirty) before it is compacted again.',
    { min: 0, max: 1 },
  ),
  'log.cleaner.min.compaction.lag.ms': int(
    'topic',
    0,
    'Minimum age of a record before compaction may remove it, in ms.',
  ),
  'log.cleaner.max.compaction.lag.ms': int(
    'topic',
    -1,
    'Age, in ms, at which an uncompacted record triggers compaction regardless of the dirty ratio. -1 disables the limit.',
    { min: 1, also: -1 },
  ),
  'log.cleaner.delete.retention.ms': int(
    'topic',
    day,
    'Time for which a tombstone is retained after its first compaction, in ms. It stays longer until every group has read it, unless the topic sets less than a day. A consumer without a group must read it within this time.',
  ),
  'log.cleaner.backoff.ms': int(
    'dynamic',
    15_000,
    'Interval between checks for logs to compact, in ms.',
    { min: 10 },
  ),
  'log.cleaner.io.max.bytes.per.second': int(
    'dynamic',
    64 * mib,
    'Maximum I/O rate of compaction across all log directories, in bytes per second. -1 disables the limit.',
    { min: 1024, also: -1 },
  ),
  'log.cleaner.dedupe.buffer.size': int(
    'dynamic',
    128 * mib,
    'Memory for compaction’s key maps, in bytes, divided among the log directories. A log whose keys do not fit is compacted in several passes.',
    { min: mib, max: 2 * gib },
  ),
  'file.delete.delay.ms': int(
    'topic',
    minute,
    'Time for which the files of a deleted segment or log stay on disk, in ms.',
  ),
} as const
