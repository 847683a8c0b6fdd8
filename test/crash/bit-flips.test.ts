/**
 * Flips single bits in every file of a real log directory. Reads must then return the written bytes or fail with a
 * `StorageFault`, and must never return other bytes. A read that leaves the bodies to the consumer, as one from the page
 * cache does, must return the written headers, so that the consumer's CRC check finds any other change.
 */
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, test } from 'vitest'
import { storagePorts } from '../../src/app/server/storage-ports.ts'
import { clusterId, directoryId, epoch, nodeId } from '../../src/base/id.ts'
import { compareBytes, concatBytes } from '../../src/base/bytes.ts'
import { type FileStore } from '../../src/ports/file-store.ts'
import { batchHeaderBytes } from '../../src/protocol/core/record/batch-header.ts'
import { bodiesAreValid } from '../../src/log/storage/log/run.ts'
import { hasCachedReads } from '../unit/host/system/cached-reads.ts'
import { StorageFault } from '../../src/ports/fault.ts'
import { ElectionStore } from '../../src/log/storage/election-store.ts'
import { LogDirectory } from '../../src/log/storage/log-directory.ts'
import { type PartitionLog } from '../../src/log/storage/partition-log.ts'
import {
  createBatch,
  createLog,
  smallStorage,
  topicOf,
} from '../sim/scenarios/storage/storage-fixture.ts'

const settings = { ...smallStorage, tailCacheBytes: 0 }
const logCount = 3
const flipsPerFile = 3
const leaderEpochAt = 12

/** Reads every readable batch of a log, and skips those that fail with a `StorageFault`. */
async function readableBatches(
  log: PartitionLog,
  ends: readonly number[],
  verifiesBodies: boolean,
): Promise<Map<number, Uint8Array>> {
  const found = new Map<number, Uint8Array>()
  for (let from = log.startOffset(); from < log.endOffset();) {
    try {
      const read = await log.read({ from, bytesMax: 1, verifiesBodies })
      found.set(from, concatBytes(read.slices))
      from = read.nextOffset
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      from = (ends.find((end) => end > from) ?? log.endOffset()) as typeof from
    }
  }
  return found
}

interface Reader {
  readonly verifiesBodies: boolean
  /** The reads that the page cache has served. */
  cachedCount: number
}

function countingCachedReads(files: FileStore, reader: Reader): FileStore {
  return {
    ...files,
    open: async (name, options) => {
      const file = await files.open(name, options)
      const readCached = file.readCached?.bind(file)
      const counting: typeof readCached = (ranges) => {
        const bytes = readCached?.(ranges)
        if (bytes !== undefined) reader.cachedCount += 1
        return bytes
      }
      return Object.assign(file, { readCached: counting })
    },
  }
}

/** Opens a directory with a flipped bit, reads all its logs, and reports whether they are complete. */
async function openFlipped(
  directory: string,
  written: readonly (readonly Uint8Array[])[],
  flipped: string,
  reader: Reader,
): Promise<'whole' | 'partly' | 'refused'> {
  const identity = { path: directory, clusterId: clusterId('C'.repeat(22)), nodeId: nodeId(1) }
  let opened: LogDirectory
  try {
    const ports = storagePorts()
    const files = countingCachedReads(ports.files, reader)
    opened = await LogDirectory.open({ ...identity, settings, ports: { ...ports, files } })
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    expect(cause.message).toContain(directory)
    return 'refused'
  }
  let isComplete = true
  for (const [index, batches] of written.entries()) {
    const log = opened.logs().find(({ topicId }) => topicId === topicOf(index))
    const ends = batches.map((_, at) => at + 1)
    const found =
      log === undefined
        ? new Map<number, Uint8Array>()
        : await readableBatches(log, ends, reader.verifiesBodies)
    for (const [from, bytes] of found) {
      const isLeftToConsumer = !reader.verifiesBodies && !bodiesAreValid(bytes)
      const end = isLeftToConsumer ? batchHeaderBytes : undefined
      expect(
        compareBytes(bytes.subarray(0, end), (batches[from] ?? new Uint8Array(0)).subarray(0, end)),
        `${flipped}: log ${index} at ${from}`,
      ).toBe(0)
    }
    const { uncleanLogs, mayMissLogs } = opened.report
    const isUnclean = mayMissLogs || uncleanLogs.some(({ topicId }) => topicId === topicOf(index))
    const isCorrupt = log?.corruptFrom() !== undefined
    if (found.size < batches.length) {
      expect(
        isUnclean || isCorrupt,
        `${flipped}: log ${index} does not report its missing records`,
      ).toBe(true)
      isComplete = false
    }
  }
  await opened.close()
  return isComplete ? 'whole' : 'partly'
}

test.each([true, false])(
  'a flipped bit in any file never yields wrong bytes or an unreported loss (verifiesBodies: %s)',
  async (verifiesBodies) => {
    const reader = { verifiesBodies, cachedCount: 0 }
    const root = mkdtempSync(path.join(tmpdir(), 'sluice-flip-'))
    try {
      const directory = path.join(root, 'data')
      const identity = { path: directory, clusterId: clusterId('C'.repeat(22)), nodeId: nodeId(1) }
      const ports = storagePorts()
      await LogDirectory.format({ ...ports, ...identity })
      const opened = await LogDirectory.open({ ...identity, settings, ports })
      const written: Uint8Array[][] = []
      for (let index = 0; index < logCount; index++) {
        const log = await createLog(opened, index)
        const batches: Uint8Array[] = []
        for (let count = 0; count < 12; count++) {
          const bytes = count % 3 === 0 ? 6000 : 700
          batches.push(createBatch({ base: count, tag: `${index}.${count} `, bytes }))
          await log.append(batches.at(-1) ?? new Uint8Array(0))
        }
        written.push(batches)
      }
      // Copy the open directory to emulate a killed process, with much data still in the journal and no lock held.
      await createLog(opened, logCount) // The commit mark now covers this log's row, and so all earlier writes.
      const killed = path.join(root, 'killed')
      cpSync(directory, killed, { recursive: true })
      await opened.close()
      const outcomes = new Map<string, number>()
      for (const source of [directory, killed])
        for (const flip of flipsIn(source, written[0]?.[3] ?? new Uint8Array(0))) {
          const copy = path.join(root, 'copy')
          cpSync(source, copy, { recursive: true })
          const bytes = readFileSync(path.join(copy, flip.name))
          bytes[flip.at] = (bytes[flip.at] ?? 0) ^ (1 << flip.bit)
          writeFileSync(path.join(copy, flip.name), bytes)
          const outcome = await openFlipped(copy, written, `${flip.name} at ${flip.at}`, reader)
          outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
          rmSync(copy, { recursive: true })
        }
      expect(outcomes.get('whole')).toBeGreaterThan(5)
      expect(outcomes.get('partly')).toBeGreaterThan(2)
      if (hasCachedReads && !verifiesBodies) expect(reader.cachedCount).toBeGreaterThan(0)
    } finally {
      rmSync(root, { recursive: true, force: true })
    }
  },
)

test('a flipped bit in the election state never restores an older vote, and corruption of both slots is reported', async () => {
  const root = mkdtempSync(path.join(tmpdir(), 'sluice-vote-'))
  const file = path.join(root, 'election')
  const { files } = storagePorts()
  const votedFor = { nodeId: nodeId(3), directoryId: directoryId('d'.repeat(22)) }
  const slotBytes = 4096
  try {
    const store = await ElectionStore.open({ files, path: file })
    await store.save({ epoch: epoch(4), leaderId: nodeId(2) })
    await store.save({ epoch: epoch(5), votedFor })
    await store.close()
    const original = readFileSync(file)
    const flipped = (...positions: readonly number[]): void => {
      const bytes = Buffer.from(original)
      for (const at of positions) bytes[at] = (bytes[at] ?? 0) ^ (1 << (at % 8))
      writeFileSync(file, bytes)
    }
    for (let at = 0; at < 2 * slotBytes; at += at % slotBytes < 80 ? 1 : 500) {
      flipped(at)
      const reopened = await ElectionStore.open({ files, path: file })
      expect(reopened.load(), `bit flipped at ${at}`).toEqual({ epoch: 5, votedFor })
      await reopened.close()
    }
    flipped(20, slotBytes + 20)
    await expect(ElectionStore.open({ files, path: file })).rejects.toMatchObject({
      code: 'corrupt',
      message: expect.stringContaining(file) as string,
    })
  } finally {
    rmSync(root, { recursive: true, force: true })
  }
})

interface Flip {
  readonly name: string
  readonly at: number
  readonly bit: number
}

/** Chooses a few bits to flip in each file, and one in the leader epoch of `batch`, which its CRC does not cover. */
function flipsIn(source: string, batch: Uint8Array): readonly Flip[] {
  return readdirSync(source, { recursive: true, encoding: 'utf8' }).flatMap((name) => {
    const stat = statSync(path.join(source, name))
    if (!stat.isFile() || stat.size === 0 || /LOCK|LOG|lock/.test(name)) return []
    const used = name.endsWith('.journal') ? Math.min(stat.size, 24 * 4096) : stat.size
    const batchAt = readFileSync(path.join(source, name)).indexOf(batch)
    const inHeader = batchAt === -1 ? [] : [{ name, at: batchAt + leaderEpochAt + 3, bit: 2 }]
    return Array.from({ length: flipsPerFile }, (_, flip) => ({
      name,
      at: Math.floor(((flip + 0.37) * used) / flipsPerFile),
      bit: flip % 8,
    })).concat(inHeader)
  })
}
