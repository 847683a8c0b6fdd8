/**
 * Verifies the journals of a log directory; the node may be running. Every group that the commit mark records as
 * acknowledged, and that may still be needed, must be present with intact batches. A missing commit mark is also
 * reported, because the directory cannot be opened without it.
 */
import { type DirectoryId } from '../../base/id.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type FileStore } from '../../ports/file-store.ts'
import { readMark, type MarkState } from '../../log/storage/directory/commit-mark.ts'
import { readMarker } from '../../log/storage/directory/marker.ts'
import { groupBodiesAreValid, readRing } from '../../log/storage/recovery/read-journal.ts'
import { type Finding } from './finding.ts'

const modes = ['ack', 'interval'] as const

export interface VerifiedJournals {
  /** The number of groups that may still be needed. A group is the records of one journal write. */
  readonly groupCount: number
  readonly findings: readonly Finding[]
}

/** Verifies the journals at `path`. After a clean shutdown none of their groups is needed. */
export async function verifyJournals(files: FileStore, path: string): Promise<VerifiedJournals> {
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
