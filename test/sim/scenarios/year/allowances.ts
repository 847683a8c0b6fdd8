/**
 * What may be larger after the year than before it, and why. Nearly everything here has a fixed limit that the scenario's
 * small amount of data does not reach. A table that grows with the number of names ever used does not belong here.
 */

const kib = 1024
const mib = 1024 * kib

/** The classes and tables that the census leaves out. */
export const boundedTables: ReadonlySet<string> = new Set([
  // Caches that evict by count or by size.
  'RecentMap',
  'TailCache',
  'LogTail',
  'ReadCache',
  'ExtentCache',
  'MetadataPublisher.#steps',
  'SharedWriters.#usedTopicWriters',
  'HeartbeatManager.#incarnations',
  // Emptied by a checkpoint, or when a journal file is reused.
  'MutableLogState.#held',
  'SegmentTable.#dropped',
  // What recovery found when the directory was opened.
  'Object.sharedFiles',
  'Object.obsolete',
  'Object.dropped',
  // These two are not bounded. As in Kafka, a compacted log keeps an entry for each leader epoch in which it was written.
  'EpochHistory',
  'LogTable.segments',
  // Two entries for each segment of a log, and the latest few.
  'AppendTimes',
  // Swept at the next rejection.
  'RejectionMonitor.#streaks',
  // Observers of the quorum that have stopped fetching are swept when the next one joins.
  'Leader.#replicas',
  // The newest few snapshots of each log.
  'ProducersSnapshots',
  // One per replica: its last term as the leader without tiered storage, which it keeps while it follows.
  'Object.untiered',
  // One entry per API.
  'NodeCounters.#received',
  // The copy of a compacted log starts again once it has 1 MiB of superseded records.
  'PartitionCopier',
])

const allowances: readonly (readonly [RegExp, number])[] = [
  // Journal files are preallocated. The active one and the spare one each grow to 32 MiB, and a third would be a leak.
  [/\.journal bytes$/, 64 * mib],
  // A shared segment file is rewritten once it has 4 MiB of deleted records. The live bytes are measured separately.
  [/\.segment bytes$/, 4 * mib],
  [/^bucket .*\/backups\/.*\.records bytes$/, mib],
  // The segment table keeps a row for each of its last 16,384 batches.
  [/table \(b\) rows$/, 16_384],
  [/table \(b\) bytes$/, mib],
  [/ bytes$/, kib],
]

/** Requests in flight and the most recently used objects account for a few entries. A leak adds one or more per tenant. */
const countAllowance = 8

export function allowanceOf(name: string, start: number): number {
  // A compacted log keeps its active segment and its last tombstones, which vary in size. The rows are their extents.
  if (/ log bytes$|table \(x\)/.test(name))
    return start + (name.endsWith('bytes') ? kib : countAllowance)
  return allowances.find(([pattern]) => pattern.test(name))?.[1] ?? countAllowance
}
