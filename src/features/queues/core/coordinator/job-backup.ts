/**
 * The job statuses of one share-partition as a restore point holds them. Every restore point has a complete copy, so it
 * takes only a group's newest statuses, and the cancellations that must still take effect.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import { offset, type Offset, partitionKey } from '../../../../base/id.ts'
import { isInBackoff, rangesWithin, withoutStatuses } from './evicted-backoffs.ts'
import {
  type JobStatus,
  type JobWindow,
  noBytes,
  readCount,
  readRanges,
  writeRanges,
  readStatus,
  readWindow,
  writeStatus,
  writeWindow,
} from './job-records.ts'
import { isPinned, type JobTable, statusBytes } from './job-table.ts'

interface JobBackup {
  readonly window: JobWindow
  /** Least recently changed first. */
  readonly statuses: { readonly offset: Offset; readonly status: JobStatus }[]
}

/** The memory that the statuses in one group's backup may take. It keeps a restore within the request limits. */
const backupBytesMax = 1024 * 1024
const version = 0

/** Returns the encoded backups of a group, by `partitionKey`. */
export function backUpJobs(table: JobTable, groupId: string): ReadonlyMap<string, Uint8Array> {
  const group = table.groups.get(groupId)
  if (group === undefined) return new Map()
  const backups = new Map<
    string,
    JobBackup & { readonly omitted: Parameters<typeof withoutStatuses>[1][number][] }
  >(Array.from(group.windows, ([key, { window }]) => [key, { window, statuses: [], omitted: [] }]))
  let excessBytes = group.bytes - backupBytesMax
  for (const record of group.statuses.values()) {
    const isOmitted = excessBytes > 0
    excessBytes -= statusBytes(record.status)
    const backup = backups.get(partitionKey(record))
    if (backup === undefined || !table.isCurrent(record)) continue
    // The retry topic gets another ID, and its next worker reports the record again.
    const retry = record.status.outcome === 'retried' ? record.status.retry : undefined
    const status = { ...record.status, generation: '', retry }
    const { omitted, statuses } = backup
    if (!isOmitted) statuses.push({ offset: record.offset, status })
    else if (isPinned(status))
      statuses.push({
        offset: record.offset,
        status: { ...status, lastError: '', progress: noBytes },
      })
    else
      omitted.push({
        offset: record.offset,
        dueAtMs: isInBackoff(status) ? status.retryAtMs : undefined,
      })
  }
  return new Map(
    Array.from(backups, ([key, { window, statuses, omitted }]) => [
      key,
      encodeJobBackup({ window: withoutStatuses(window, omitted), statuses }),
    ]),
  )
}

/** Drops what a backup says about offsets from `end` on, which the restored log uses for other jobs. */
export function truncateJobBackup(bytes: Uint8Array, end: number): Uint8Array | undefined {
  const backup = decodeJobBackup(bytes)
  if (backup === undefined) return undefined
  const { generation, knownFrom, purgedEnd, purged, backoffs } = backup.window
  return encodeJobBackup({
    window: {
      generation,
      knownFrom: Math.min(knownFrom, end),
      purgedEnd: Math.min(purgedEnd, end),
      ...(purged && { purged: rangesWithin(purged, 0, end) }),
      ...(backoffs && { backoffs: { ...backoffs, ranges: rangesWithin(backoffs.ranges, 0, end) } }),
    },
    statuses: backup.statuses.filter((one) => one.offset < end),
  })
}

/** Returns undefined if the bytes are malformed. */
export function decodeJobBackup(bytes: Uint8Array): JobBackup | undefined {
  const reader = new ByteReader(bytes)
  try {
    if (reader.int8() !== version) return undefined
    const window = readWindow(reader)
    const statuses = Array.from({ length: reader.count(1) }, () => ({
      offset: offset(readCount(reader)),
      status: readStatus(reader),
    }))
    return { window: readRanges(reader, window), statuses }
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}

function encodeJobBackup({ window, statuses }: JobBackup): Uint8Array {
  const writer = writeWindow(new ByteWriter().int8(version), window).varint(statuses.length)
  for (const { offset: at, status } of statuses) writeStatus(writer.varint(at), status)
  return writeRanges(writer, window).finish()
}
