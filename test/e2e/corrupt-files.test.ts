/**
 * Corrupts the files of a log directory while its node is down. The node starts and serves the intact data. Reads of
 * corrupt data fail with an error that names the partition, and no consumer gets the records of another topic.
 */
import {
  closeSync,
  cpSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { readLogTables } from '../../src/app/inspect/dump-log-directory.ts'
import { metadataBeside, topicNamesIn } from '../../src/app/inspect/topic-names.ts'
import { nodeDirOf } from '../../src/app/local-cluster/cluster-dir.ts'
import { present } from '../../src/base/assert.ts'
import { type Extent } from '../../src/log/storage/table/extent.ts'
import { segmentFileName } from '../../src/log/storage/files/segment-files.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const topics = ['whole', 'one', 'two', 'cut'] as const
let running: TemporaryCluster

function linesOf(topic: string): string {
  const line = `of ${topic} `.repeat(4)
  return `${Array.from({ length: 400 }, (_, index) => `${index} ${line}`).join('\n')}\n`
}

beforeAll(async () => {
  running = await startTemporaryCluster({ nodeCount: 1 })
  for (const topic of topics) {
    await cli(['topic', 'create', topic, '--partitions', '1'])
    expect((await cli(['produce', topic], linesOf(topic))).status).toBe(0)
  }
}, 100_000)

afterAll(async () => {
  await running[Symbol.asyncDispose]()
})

async function cli(args: readonly string[], input = ''): Promise<CommandResult> {
  return sluice([...args, '--bootstrap', running.bootstrap], { input })
}

/** Returns the extent that holds the records of each topic. Small logs share a segment file. */
async function extentsIn(directory: string): Promise<ReadonlyMap<string, Extent>> {
  const { owners, extents } = await readLogTables(directory)
  const names = await topicNamesIn(metadataBeside(directory))
  return new Map(
    extents.map((extent) => [names.get(owners.get(extent.logId)?.topicId ?? '') ?? '', extent]),
  )
}

test('truncated or swapped records are reported as corrupt, and never served for another topic', async () => {
  await running.cluster.stop(1)
  const directory = join(nodeDirOf(running.dir, 1), 'data')
  const extents = await extentsIn(directory)
  const extentOf = (topic: string): Extent => present(extents.get(topic), `the extent of ${topic}`)
  const file = join(directory, 'segments', segmentFileName(extentOf('cut').fileId))
  const [one, two] = [extentOf('one'), extentOf('two')]
  const handle = openSync(file, 'r+')
  const length = Math.min(one.length, two.length) // the lengths differ if batching did
  const bytes = [one, two].map(({ position }) => {
    const read = new Uint8Array(length)
    readSync(handle, read, 0, length, position)
    return read
  })
  for (const [index, { position }] of [two, one].entries())
    writeSync(handle, present(bytes[index], 'the bytes that were read'), 0, length, position)
  closeSync(handle)
  truncateSync(file, extentOf('cut').position + 10_000)
  const found = (await sluice(['log', 'verify', directory])).stdout
  for (const topic of ['one', 'two'])
    expect(found).toMatch(new RegExp(`${topic}-0 offsets .* its batch headers do not match`))
  expect(found).toMatch(/cut-0 offsets .* ends after/)
  expect(found).toMatch(/\n4 logs, .* problems found: 3\n$/)

  await running.cluster.start(1)
  expect((await cli(['consume', 'whole'])).stdout).toBe(linesOf('whole'))
  for (const topic of ['one', 'two', 'cut']) {
    const rejected = await cli(['consume', topic])
    expect(rejected).toMatchObject({ status: 1, stdout: '' })
    expect(rejected.stderr).toContain(`sluice: Reading ${topic}-0: offset 0 is corrupt on disk`)
  }
  expect((await cli(['produce', 'cut'], 'after\n')).status).toBe(0)
  expect((await cli(['consume', 'cut', '--from', '400'])).stdout).toBe('after\n')
})

test(
  'a corrupt journal header leaves a single-replica partition leaderless, and the CLI shows how to recover',
  { tags: 'release' },
  async () => {
    await cli(['topic', 'create', 'held', '--partitions', '1'])
    for (const line of ['first', 'second', 'third', 'fourth'])
      await cli(['produce', 'held'], `${line}\n`)
    await running.cluster.kill(1)
    const journals = join(nodeDirOf(running.dir, 1), 'data', 'journal')
    const corrupted = readdirSync(journals).filter((name) => {
      const bytes = readFileSync(join(journals, name))
      const at = bytes.indexOf('third')
      if (at < 0) return false
      bytes.write('lost', at - (at % 4096))
      writeFileSync(join(journals, name), bytes)
      return true
    })
    expect(corrupted).toHaveLength(1)
    await running.cluster.start(1)
    const waiting = await cli(['consume', 'held', '--timeout', '8s'])
    expect(waiting.stderr).toContain(
      'held-0 has no leader, so its records are missing from the output: sluice topic describe held',
    )
    const described = await cli(['topic', 'describe', 'held'])
    const [, recovery = ''] = /most complete one: sluice (.*)$/m.exec(described.stderr) ?? []
    expect(recovery).toBe('elect unclean --topic held')
    expect((await cli([...recovery.split(' '), '--yes'])).status).toBe(0)
    expect((await cli(['produce', 'held'], 'fifth\n')).status).toBe(0)
    expect((await cli(['consume', 'held'])).stdout).toBe('first\nsecond\nfifth\n')
  },
)

test(
  'log verify detects lost rows in the segment table, even if the remaining rows are consistent',
  { tags: 'release' },
  async () => {
    await running.cluster.kill(1)
    const data = join(nodeDirOf(running.dir, 1), 'data')
    const copy = join(running.dir, 'damaged-copy')
    cpSync(data, copy, { recursive: true })
    const before = await sluice(['log', 'verify', copy])
    expect(before.stdout + before.stderr).not.toContain('rows are missing')
    const table = join(copy, 'table')
    const logs = readdirSync(table).filter((name) => name.endsWith('.log'))
    for (const name of logs) {
      const bytes = readFileSync(join(table, name))
      bytes.write('QQQQ', Math.floor(bytes.length / 2))
      writeFileSync(join(table, name), bytes)
    }
    const after = await sluice(['log', 'verify', copy])
    expect(after.status).toBe(1)
    expect(after.stdout + after.stderr).toContain(
      `${table}: rows are missing, and maybe whole logs`,
    )
    await running.cluster.start(1)
  },
)
