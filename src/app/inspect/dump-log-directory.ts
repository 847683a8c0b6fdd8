/**
 * Reads the segment table of a log directory from a copy of its LevelDB files, so the node may be running. The newest
 * records may be only in the journal and not yet in the table.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { type DirectoryId } from '../../base/id.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type KeyValueEntry, type KeyValueStore } from '../../ports/key-value-store.ts'
import { decodeExtent, type Extent } from '../../log/storage/table/extent.ts'
import { withAdvice } from '../../log/storage/directory/open-advice.ts'
import { rangeOfKind, type RowKind } from '../../log/storage/table/keys.ts'
import { readMark } from '../../log/storage/directory/commit-mark.ts'
import { readTable } from '../../log/storage/recovery/read-table.ts'
import {
  decodeLogRow,
  decodeSegmentRow,
  decodeSharedRow,
  decodeTailRow,
} from '../../log/storage/table/rows.ts'
import { type SegmentOwner } from '../../log/storage/files/segment-files.ts'
import { storagePorts } from '../server/storage-ports.ts'
import { copyTable, markerAt, tableDirectory } from './directory-copy.ts'

/** A decoded table row. A `broken` row failed its CRC check. */
export interface DumpedRow {
  readonly row:
    | 'directory'
    | 'log'
    | 'tail'
    | 'segment'
    | 'extent'
    | 'quarantine'
    | 'shared'
    | 'broken'
  readonly [field: string]: unknown
}

const scanCount = 1000

/** All rows of the directory at `path`, logs first. Rejects if it is not a log directory. */
export async function dumpLogDirectory(path: string): Promise<readonly DumpedRow[]> {
  const marker = await markerAt(path)
  return [{ row: 'directory', ...marker }, ...(await onTableCopy(path, dump))]
}

/** The logs of a directory and their extents, according to the segment table. */
export interface LogTables {
  readonly directoryId: DirectoryId
  /** The topic-partition of each log that has not been dropped, by log ID. */
  readonly owners: ReadonlyMap<number, SegmentOwner>
  /** The extents of those logs, ordered by log and offset. */
  readonly extents: readonly DumpedExtent[]
  readonly brokenRows: readonly string[]
}

export interface DumpedExtent extends Extent {
  readonly logId: number
  readonly isQuarantined: boolean
}

/** Reads the segment table of the directory at `path`. */
export async function readLogTables(path: string): Promise<LogTables> {
  const { directoryId } = await markerAt(path)
  return onTableCopy(path, async (store) => {
    const owners = new Map<number, SegmentOwner>()
    const brokenRows: string[] = []
    const extents: DumpedExtent[] = []
    const broken = (kind: RowKind, { key }: KeyValueEntry): void => {
      brokenRows.push(`${kind} row ${key.toHex()}`)
    }
    for (const entry of await entriesOf(store, 'log')) {
      const log = decodeLogRow(entry)
      if (log === undefined) broken('log', entry)
      else if (log.droppedBy === undefined) owners.set(log.logId, log)
    }
    for (const kind of ['tail', 'segment', 'shared'] as const)
      for (const entry of await entriesOf(store, kind))
        if (decode(kind, entry) === undefined) broken(kind, entry)
    // A quarantine row has the value of its extent's row.
    const hexOf = ({ value }: KeyValueEntry): string => value.toHex()
    const quarantined = new Set((await entriesOf(store, 'quarantine')).map(hexOf))
    for (const entry of await entriesOf(store, 'extent')) {
      const extent = decodeExtent(entry)
      const logId = Buffer.from(entry.key).readUInt32BE(1)
      if (extent === undefined) broken('extent', entry)
      else if (owners.has(logId))
        extents.push({ logId, ...extent, isQuarantined: quarantined.has(hexOf(entry)) })
    }
    return { directoryId, owners, extents, brokenRows }
  })
}

/**
 * Detects rows that the segment table has lost. Its write batches are numbered, and the commit mark records the number
 * of the last one.
 */
export async function lostRows(
  path: string,
): Promise<{ readonly hasGap: boolean; readonly truncatedLogs: readonly SegmentOwner[] }> {
  const { tableNumber } = await readMark(storagePorts().files, resolve(path))
  const where = { path, lastNumberMin: tableNumber }
  const { hasGap, logs } = await onTableCopy(path, async (store) => readTable(store, where))
  return { hasGap, truncatedLogs: logs.filter(({ isDamaged }) => isDamaged).map(({ row }) => row) }
}

async function onTableCopy<T>(
  path: string,
  work: (store: KeyValueStore) => Promise<T>,
): Promise<T> {
  const ports = storagePorts()
  const copy = await mkdtemp(join(tmpdir(), 'sluice-dump-'))
  try {
    await copyTable(join(path, tableDirectory), copy)
    const store = await ports.stores.open(copy, { create: false })
    try {
      return await work(store)
    } finally {
      await store.close()
    }
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    const message = cause.message.replaceAll(copy, join(path, tableDirectory))
    throw withAdvice(path, new StorageFault(cause.code, message))
  } finally {
    await rm(copy, { recursive: true, force: true })
  }
}

async function dump(store: KeyValueStore): Promise<readonly DumpedRow[]> {
  const rows: DumpedRow[] = []
  const kinds = ['log', 'tail', 'segment', 'extent', 'quarantine', 'shared'] as const
  for (const kind of kinds) {
    for (const entry of await entriesOf(store, kind)) {
      const decoded = decode(kind, entry)
      rows.push(
        decoded === undefined
          ? { row: 'broken', kind, key: entry.key.toHex() }
          : { row: kind, ...decoded },
      )
    }
  }
  return rows
}

function decode(kind: RowKind, entry: KeyValueEntry): object | undefined {
  const logId = entry.key.length < 5 ? undefined : Buffer.from(entry.key).readUInt32BE(1)
  switch (kind) {
    case 'log':
      return decodeLogRow(entry)
    case 'tail':
      return decodeTailRow(entry)
    case 'segment': {
      const row = decodeSegmentRow(entry)
      if (row === undefined) return undefined
      const { fileId, base, ...sums } = row.segment
      const soFar = sums.extentCount > 0 && { soFar: sums }
      return { logId, fileId, base, ...(row.isSealed ? { sealed: sums } : soFar) }
    }
    case 'shared': {
      const use = decodeSharedRow(entry)
      return use && { fileId: logId, ...use }
    }
    default: {
      const extent = decodeExtent(entry)
      return extent === undefined ? undefined : { logId, ...extent }
    }
  }
}

async function entriesOf(store: KeyValueStore, kind: RowKind): Promise<readonly KeyValueEntry[]> {
  const cursor = store.cursor(rangeOfKind(kind))
  const entries: KeyValueEntry[] = []
  try {
    for (;;) {
      const some = await cursor.next(scanCount)
      if (some.length === 0) return entries
      entries.push(...some)
    }
  } finally {
    await cursor.close()
  }
}
