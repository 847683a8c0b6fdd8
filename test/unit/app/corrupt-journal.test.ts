/**
 * Truncates, swaps or replaces the journal of a log directory on real files. A log that may have lost records is
 * reported as unclean, and no reader gets wrong bytes.
 */
import {
  copyFileSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  truncateSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { clusterId, nodeId, offset, partitionIndex, topicId } from '../../../src/base/id.ts'
import { verifyLogDirectory } from '../../../src/app/inspect/verify-log-directory.ts'
import { storagePorts } from '../../../src/app/server/storage-ports.ts'
import { readMark } from '../../../src/log/storage/directory/commit-mark.ts'
import { LogDirectory } from '../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../src/log/storage/log-policy.ts'
import { createBatch, smallStorage } from '../../sim/scenarios/storage/storage-fixture.ts'

const ports = storagePorts()
const owner = { clusterId: clusterId('C'.repeat(22)), nodeId: nodeId(1) }
const topics = ['a', 'b'] as const
const batchCount = 20
/** All records fit in two journal files, so no checkpoint runs before the directory is closed. */
const journalBytes = 128 * 1024
const settings = {
  ...smallStorage,
  journalBytes,
  journalFirstBytes: journalBytes,
  checkpointBytes: 2 ** 20,
}
let root = ''

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'sluice-journal-'))
})

afterEach(() => {
  rmSync(root, { recursive: true, force: true })
})

/**
 * Creates a directory as a crash would leave it, plus a copy of its journal taken halfway. `nonce` goes into the
 * payload of every batch.
 */
async function crashImage(name: string, nonce = ''): Promise<{ path: string; stale: string }> {
  const path = join(root, `${name}-running`)
  await LogDirectory.format({ ...ports, ...owner, path })
  const directory = await LogDirectory.open({ ports, path, ...owner, settings })
  const stale = join(root, `${name}-stale`)
  const logs = await Promise.all(
    topics.map(async (topic) => {
      const what = { topicId: topicId(topic.repeat(22)), partition: partitionIndex(0) }
      return directory.createLog({ ...what, policy: sizeOnlyPolicy('ack', 2 ** 20) })
    }),
  )
  for (let base = 0; base < batchCount; base++) {
    for (const [index, log] of logs.entries())
      await log.append(createBatch({ base, tag: `${topics[index] ?? ''}${nonce}`, bytes: 300 }))
    if (base === batchCount / 2) cpSync(join(path, 'journal'), stale, { recursive: true })
  }
  await vi.waitFor(async () => {
    expect((await readMark(ports.files, path)).rings.ack.acknowledged).toBeGreaterThanOrEqual(
      2 * batchCount,
    )
  }, 10_000)
  const image = join(root, name)
  cpSync(path, image, { recursive: true })
  await directory.close()
  rmSync(join(image, 'LOCK'), { recursive: true })
  return { path: image, stale }
}

function journals(path: string): readonly string[] {
  return readdirSync(join(path, 'journal')).map((name) => join(path, 'journal', name))
}

interface Opened {
  readonly unclean: readonly string[]
  readonly ends: readonly number[]
}

/**
 * Opens the directory and reads every log. Checks that the bytes match what was appended, and that each log accepts a
 * new batch.
 */
async function openAndRead(path: string): Promise<Opened> {
  const directory = await LogDirectory.open({ ports, path, ...owner, settings })
  const ends: number[] = []
  try {
    for (const topic of topics) {
      const log = directory.find(topicId(topic.repeat(22)), partitionIndex(0))
      let at = offset(0)
      const end = log?.endOffset() ?? 0
      ends.push(end)
      while (log !== undefined && at < end) {
        const { slices, nextOffset } = await log.read({ from: at, bytesMax: 1 })
        expect(Buffer.concat(slices)).toEqual(
          Buffer.from(createBatch({ base: at, tag: topic, bytes: 300 })),
        )
        at = nextOffset
      }
      await log?.append(createBatch({ base: end, tag: topic, bytes: 300 }))
    }
  } finally {
    await directory.close()
  }
  const unclean = directory.report.uncleanLogs.map(
    ({ topicId, reason }) => `${topicId.slice(0, 1)} ${reason}`,
  )
  return { unclean: unclean.toSorted(), ends }
}

async function findings(path: string): Promise<string> {
  const verified = await verifyLogDirectory(path, () => undefined)
  return verified.findings.map(({ what, problem }) => `${what}: ${problem}`).join()
}

const missing = 'journal: acknowledged groups are missing'
const allUnclean = ['a corrupt', 'b corrupt']

test('the journal of a killed node is intact, and all records are recovered', async () => {
  const { path } = await crashImage('whole')
  expect(await findings(path)).toBe('')
  const { journalGroupCount } = await verifyLogDirectory(path, () => undefined)
  expect(journalGroupCount).toBeGreaterThan(0)
  expect(await openAndRead(path)).toEqual({ unclean: [], ends: [batchCount, batchCount] })
})

test('a truncated journal is detected, and every log is reported unclean', async () => {
  const { path } = await crashImage('cut')
  for (const file of journals(path)) truncateSync(file, 8192)
  expect(await findings(path)).toBe(missing)
  expect((await openAndRead(path)).unclean).toEqual(allUnclean)
})

test('a truncated journal is not taken for intact when the commit mark is empty or missing', async () => {
  const { path } = await crashImage('unmarked')
  for (const file of journals(path)) truncateSync(file, 8192)
  const mark = join(path, 'mark')
  truncateSync(mark, 0)
  expect(await findings(path)).toMatch(/^directory: .*mark is empty/)
  await expect(openAndRead(path)).rejects.toMatchObject({ code: 'corrupt' })
  rmSync(mark)
  expect(await findings(path)).toMatch(/^directory: .*mark: ENOENT/)
})

test('swapping the names of journal files does not affect recovery', async () => {
  const { path } = await crashImage('swapped')
  const [one = '', two = ''] = journals(path)
  renameSync(one, join(root, 'aside'))
  renameSync(two, one)
  renameSync(join(root, 'aside'), two)
  expect(await findings(path)).toBe('')
  expect(await openAndRead(path)).toEqual({ unclean: [], ends: [batchCount, batchCount] })
})

test('a stale copy of the journal is detected, and every log is reported unclean', async () => {
  const { path, stale } = await crashImage('stale')
  for (const file of journals(path)) rmSync(file)
  cpSync(stale, join(path, 'journal'), { recursive: true })
  expect(await findings(path)).toBe(missing)
  expect((await openAndRead(path)).unclean).toEqual(allUnclean)
})

test('records from the journal of another node are never served', async () => {
  const { path } = await crashImage('ours')
  const other = await crashImage('theirs', ' of another')
  for (const file of journals(path)) rmSync(file)
  cpSync(join(other.path, 'journal'), join(path, 'journal'), { recursive: true })
  expect(await findings(path)).toBe(missing)
  expect((await openAndRead(path)).unclean).toEqual(allUnclean)
})

test('records from the segments of another node are never served', async () => {
  const { path } = await crashImage('mine')
  await openAndRead(path)
  const other = await crashImage('foreign', ' of another')
  await LogDirectory.open({ ports, path: other.path, ...owner, settings }).then(async (directory) =>
    directory.close(),
  )
  for (const name of readdirSync(join(path, 'segments')))
    copyFileSync(join(other.path, 'segments', name), join(path, 'segments', name))
  expect(await findings(path)).toMatch(/file: it is not a file that logs share/)
  await expect(openAndRead(path)).rejects.toMatchObject({ code: 'corrupt' })
})
