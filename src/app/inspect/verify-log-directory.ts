/**
 * Verifies a log directory; the node may be running. It checks:
 * - the marker file;
 * - that the segment table has all its rows, with valid CRCs and no offset gaps within a log;
 * - the header of every segment file that a row refers to;
 * - the batch headers of every extent against its row, and the CRC of every batch;
 * - that no extent is quarantined;
 * - that the journal has every acknowledged group that may still be needed;
 * - the snapshots of a metadata log.
 *
 * The directories of a node's additional broker processes (`broker.processes`) are nested in the node's own, and are
 * verified with it.
 */
import { readdir } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { Defect } from '../../base/assert.ts'
import { equalBytes } from '../../base/bytes.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type FileStore } from '../../ports/file-store.ts'
import { isShared } from '../../log/storage/table/extent.ts'
import { bodiesAreValid, describeRun } from '../../log/storage/log/run.ts'
import {
  segmentFileName,
  segmentHeader,
  segmentHeaderBytes,
  sharedOwner,
  type SegmentOwner,
} from '../../log/storage/files/segment-files.ts'
import { storagePorts } from '../server/storage-ports.ts'
import { tableDirectory } from './directory-copy.ts'
import { type DumpedExtent, lostRows, type LogTables, readLogTables } from './dump-log-directory.ts'
import { type Finding } from './finding.ts'
import { verifySnapshots } from './read-snapshots.ts'
import { metadataBeside, withTopicNames } from './topic-names.ts'
import { type DirectoryId } from '../../base/id.ts'
import { readMark, type MarkState } from '../../log/storage/directory/commit-mark.ts'
import { readMarker } from '../../log/storage/directory/marker.ts'
import { groupBodiesAreValid, readRing } from '../../log/storage/recovery/read-journal.ts'

/** The amount of data that was verified, and the problems found. */
export interface VerifyResult {
  readonly logCount: number
  readonly extentCount: number
  readonly bytes: number
  /** Journal groups whose records are not in extents yet. */
  readonly journalGroupCount: number
  readonly findings: readonly Finding[]
  /** The verified directories of additional broker processes, such as `broker-1007`. The counts include them. */
  readonly additionalDirectories: readonly string[]
}

type DirectoryResult = Omit<VerifyResult, 'additionalDirectories'>
type Progress = (doneBytes: number, allBytes: number) => void

/**
 * Verifies the directory at `path` and those of additional brokers inside it. `progress` receives the verified and
 * total bytes of one directory at a time. `metadata` is the metadata log that resolves topic names.
 */
export async function verifyLogDirectory(
  path: string,
  progress: Progress,
  metadata = metadataBeside(path),
): Promise<VerifyResult> {
  const all = [await verifyOne(path, progress, metadata)]
  const additionalDirectories = (await readdir(path))
    .filter((name) => /^broker-\d+$/.test(name))
    .sort()
  for (const name of additionalDirectories)
    all.push(await verifyAdditional(resolve(path, name), progress, metadata))
  const sum = (key: Exclude<keyof DirectoryResult, 'findings'>): number =>
    all.reduce((total, one) => total + one[key], 0)
  return {
    logCount: sum('logCount'),
    extentCount: sum('extentCount'),
    bytes: sum('bytes'),
    journalGroupCount: sum('journalGroupCount'),
    findings: all.flatMap(({ findings }) => findings),
    additionalDirectories,
  }
}

/**
 * Each finding names the directory. An unreadable directory becomes a finding, so that the others are still verified.
 */
async function verifyAdditional(
  path: string,
  progress: Progress,
  metadata: string,
): Promise<DirectoryResult> {
  try {
    const verified = await verifyOne(path, progress, metadata)
    const findings = verified.findings.map((one) =>
      one.name.includes(path) ? one : { ...one, name: `${one.name} in ${path}` },
    )
    return { ...verified, findings }
  } catch (cause) {
    if (cause instanceof Defect || !(cause instanceof Error)) throw cause
    const findings = [{ what: 'directory', name: path, problem: cause.message }] as const
    return { logCount: 0, extentCount: 0, bytes: 0, journalGroupCount: 0, findings }
  }
}

async function verifyOne(
  path: string,
  progress: Progress,
  metadata: string,
): Promise<DirectoryResult> {
  const { files } = storagePorts()
  const tables = await readLogTables(path)
  const { extents, brokenRows, owners } = tables
  const findings: ExtentFinding[] = brokenRows.map((name) => ({
    what: 'row',
    name,
    problem: 'its CRC is wrong',
  }))
  findings.push(...gapsIn(tables), ...(await lostRowFindings(path)))
  const allBytes = extents.reduce((sum, { length }) => sum + length, 0)
  const directory = join(resolve(path), 'segments')
  const seen = new Set<number>()
  let bytes = 0
  for (const extent of extents) {
    const key = keyOf(extent)
    const { fileId, logId } = extent
    if (!seen.has(fileId)) {
      const problem = await headerProblem(files, directory, { tables, extent })
      const name = join(directory, segmentFileName(fileId))
      if (problem !== undefined) findings.push({ what: 'file', name, problem, key })
    }
    seen.add(fileId)
    const problem = withQuarantine(extent, await extentProblem(files, directory, extent))
    const name = `${nameOf(owners, logId)} offsets ${extent.first} to ${extent.next - 1}, file ${fileId} at ${extent.position}`
    if (problem !== undefined) findings.push({ what: 'extent', name, problem, key })
    bytes += extent.length
    progress(bytes, allBytes)
  }
  const tableFindings = findings.length === 0 ? [] : await dropObsolete(path, findings)
  const journals = await verifyJournals(files, resolve(path))
  return {
    logCount: owners.size,
    extentCount: extents.length,
    bytes,
    journalGroupCount: journals.groupCount,
    findings: [
      ...(await withTopicNames(metadata, [...tableFindings, ...journals.findings])),
      ...(await verifySnapshots(path)),
    ],
  }
}

/** Without the commit mark, lost rows cannot be detected. The journal check reports the missing mark. */
async function lostRowFindings(path: string): Promise<readonly ExtentFinding[]> {
  try {
    const { hasGap, truncatedLogs } = await lostRows(path)
    if (!hasGap)
      return truncatedLogs.map(({ topicId, partition }) => ({
        what: 'log' as const,
        name: `${topicId}-${partition}`,
        problem:
          'its rows in the segment table are missing or corrupt: a node would truncate the log there',
      }))
    const problem =
      'rows are missing, and maybe whole logs: segment files may hold acknowledged records that no row names. ' +
      'Keep a copy of the directory, and let another replica lead, if there is one'
    return [{ what: 'table', name: join(resolve(path), tableDirectory), problem }]
  } catch (cause) {
    if (cause instanceof StorageFault) return []
    throw cause
  }
}

/** Drops findings whose rows no longer exist: a running node may have truncated or deleted the log in the meantime. */
async function dropObsolete(
  path: string,
  findings: readonly ExtentFinding[],
): Promise<readonly Finding[]> {
  const { extents } = await readLogTables(path)
  const keys = new Set(extents.map(keyOf))
  return findings
    .filter(({ key }) => key === undefined || keys.has(key))
    .map(({ what, name, problem }) => ({ what, name, problem }))
}

interface ExtentFinding extends Finding {
  readonly key?: string
}

function keyOf({ logId, fileId, position, length }: DumpedExtent): string {
  return `${logId}/${fileId}/${position}/${length}`
}

function nameOf(owners: LogTables['owners'], logId: number): string {
  const owner: SegmentOwner | undefined = owners.get(logId)
  return owner === undefined ? `log ${logId}` : `${owner.topicId}-${owner.partition}`
}

/** The extents of a log must be contiguous. Offsets that compaction removed belong to the following extent. */
function gapsIn({ extents, owners }: LogTables): readonly ExtentFinding[] {
  const ends = new Map<number, number>()
  const findings: ExtentFinding[] = []
  for (const extent of extents) {
    const { logId, first, next } = extent
    const end = ends.get(logId) ?? first
    const name = nameOf(owners, logId)
    const key = keyOf(extent)
    if (first < end)
      findings.push({ what: 'log', name, problem: `two rows hold offset ${first}`, key })
    if (first > end)
      findings.push({
        what: 'log',
        name,
        problem: `no row holds offsets ${end} to ${first - 1}`,
        key,
      })
    ends.set(logId, next)
  }
  return findings
}

async function headerProblem(
  files: FileStore,
  directory: string,
  { tables, extent }: { readonly tables: LogTables; readonly extent: DumpedExtent },
): Promise<string | undefined> {
  const { fileId, logId } = extent
  const owner = isShared(extent) ? sharedOwner : tables.owners.get(logId)
  const bytes = await readRange(
    files,
    `${directory}/${segmentFileName(fileId)}`,
    0,
    segmentHeaderBytes,
  )
  if (typeof bytes === 'string') return bytes
  const expected = owner && segmentHeader(tables.directoryId, fileId, owner)
  const isMatch = expected !== undefined && equalBytes(bytes, expected)
  const whose = isShared(extent)
    ? 'a file that logs share'
    : `the segment of ${nameOf(tables.owners, logId)}`
  return isMatch ? undefined : `it is not ${whose}`
}

async function extentProblem(
  files: FileStore,
  directory: string,
  { fileId, position, length, headersCrc, first }: DumpedExtent,
): Promise<string | undefined> {
  const path = `${directory}/${segmentFileName(fileId)}`
  const bytes = await readRange(files, path, position, length)
  if (typeof bytes === 'string') return bytes
  if (bytes.length < length) return `${path} ends after ${position + bytes.length} bytes`
  if (describeRun([bytes], first)?.headersCrc !== headersCrc)
    return 'its batch headers do not match its row'
  return bodiesAreValid(bytes) ? undefined : 'the CRC of a batch is wrong'
}

function withQuarantine(
  { isQuarantined }: DumpedExtent,
  problem: string | undefined,
): string | undefined {
  if (!isQuarantined) return problem
  return problem === undefined
    ? 'it is quarantined, but intact: restart the node to serve it again'
    : `${problem} (quarantined)`
}

/** Reads a byte range of a file, or returns the error message. */
async function readRange(
  files: FileStore,
  path: string,
  position: number,
  length: number,
): Promise<Uint8Array | string> {
  try {
    const file = await files.open(path, { mode: 'read' })
    try {
      return await file.read(position, length)
    } finally {
      await file.close()
    }
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return cause.message
  }
}

// Verifies the journals of a log directory; the node may be running. Every group that the commit mark records as
// acknowledged, and that may still be needed, must be present with intact batches. A missing commit mark is also
// reported, because the directory cannot be opened without it.

const modes = ['ack', 'interval'] as const

interface VerifiedJournals {
  /** The number of groups that may still be needed. A group is the records of one journal write. */
  readonly groupCount: number
  readonly findings: readonly Finding[]
}

/** Verifies the journals at `path`. After a clean shutdown none of their groups is needed. */
async function verifyJournals(files: FileStore, path: string): Promise<VerifiedJournals> {
  try {
    return await verify(files, path)
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    const finding: Finding = { what: 'directory', name: path, problem: cause.message }
    return { groupCount: 0, findings: [finding] }
  }
}

async function verify(files: FileStore, path: string): Promise<VerifiedJournals> {
  for (;;) {
    const { directoryId, state } = await readMarker(files, path)
    const mark = await readMark(files, path)
    if (state.type === 'stopped') return { groupCount: 0, findings: [] }
    const findings: Finding[] = []
    let groupCount = 0
    for (const mode of modes) {
      const ring = await verifyRing(files, path, { mode, mark, directoryId })
      groupCount += ring.groupCount
      findings.push(...ring.findings)
    }
    const verified = { groupCount, findings }
    if (findings.length === 0) return verified
    // A running node reuses a journal file once both commit mark slots have a floor above its groups. Retry if a floor
    // moved.
    const { rings } = await readMark(files, path)
    if (modes.every((mode) => rings[mode].floor === mark.rings[mode].floor)) return verified
  }
}

async function verifyRing(
  files: FileStore,
  path: string,
  options: {
    readonly mode: (typeof modes)[number]
    readonly mark: MarkState
    readonly directoryId: DirectoryId
  },
): Promise<VerifiedJournals> {
  const { mode, directoryId } = options
  const mark = options.mark.rings[mode]
  const directory = `${path}/journal`
  const { groups, ring, hasGap } = await readRing(
    files,
    { directory, directoryId, mode, isWritable: false },
    {
      mark,
      wasClean: false,
      mayHaveHoles: false,
      trustsOnlyMark: true,
      // Groups that are also in the table may be missing. The others are checked when the directory is opened.
      rangesAreValid: async () => Promise.resolve(true),
      lastCheckpointed: 0,
    },
  )
  const broken: Finding[] = []
  for (const group of groups) {
    const name = `${group.file.path} group ${group.number}`
    if (group.isCorrected)
      broken.push({ what: 'journal', name, problem: 'its header has a flipped bit' })
    if (!(await groupBodiesAreValid(group)))
      broken.push({ what: 'journal', name, problem: 'the CRC of a batch is wrong' })
  }
  for (const { file } of [...ring.generations, ...ring.freeFiles.map((file) => ({ file }))])
    await file.file.close()
  const groupCount = groups.length
  if (!hasGap) return { groupCount, findings: broken }
  const name = `${directory}/${mode}-* groups ${mark.floor} to ${mark.acknowledged}`
  const missing: Finding = { what: 'journal', name, problem: 'acknowledged groups are missing' }
  return { groupCount, findings: [missing, ...broken] }
}
