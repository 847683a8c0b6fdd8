/**
 * Corrupts a log directory on real files, and checks what offline verification reports and which logs stay readable.
 */
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { spawnSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { clusterId, nodeId, offset, partitionIndex, topicId } from '../../../src/base/id.ts'
import {
  verifyLogDirectory,
  type VerifyResult,
} from '../../../src/app/inspect/verify-log-directory.ts'
import { storagePorts } from '../../../src/app/server/storage-ports.ts'
import { LogDirectory } from '../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../src/log/storage/log-policy.ts'
import { createBatch, smallStorage } from '../../sim/scenarios/storage/storage-fixture.ts'

const owner = { clusterId: clusterId('C'.repeat(22)), nodeId: nodeId(1) }
const ports = storagePorts()
const batchCount = 40
/** Batches of this size are large enough that each log gets a dedicated segment file. */
const batchBytes = 5000
let path = ''

async function open(of = owner): Promise<LogDirectory> {
  return LogDirectory.open({ ports, path, ...of, settings: smallStorage })
}

beforeEach(async () => {
  path = join(mkdtempSync(join(tmpdir(), 'sluice-damaged-')), 'data')
  await LogDirectory.format({ ...ports, ...owner, path })
  const directory = await open()
  for (const topic of ['a', 'b']) {
    const name = { topicId: topicId(topic.repeat(22)), partition: partitionIndex(0) }
    const log = await directory.createLog({ ...name, policy: sizeOnlyPolicy('ack', 2 ** 20) })
    for (let base = 0; base < batchCount; base++)
      await log.append(createBatch({ base, tag: topic, bytes: batchBytes }))
  }
  await directory.close()
})

afterEach(() => {
  rmSync(join(path, '..'), { recursive: true, force: true })
})

async function verify(): Promise<VerifyResult> {
  return verifyLogDirectory(path, () => undefined)
}

/** Returns the segment files of the two logs. */
function segments(): readonly string[] {
  return readdirSync(join(path, 'segments'))
    .map((name) => join(path, 'segments', name))
    .filter((file) => statSync(file).size > (batchCount * batchBytes) / 2)
}

/** Returns, for each log, whether it can be read to the end. A read that fails must fail as corrupt. */
async function readable(): Promise<readonly boolean[]> {
  const directory = await open()
  const logs = directory.logs()
  const found = await Promise.all(
    logs.map(async (log) => {
      try {
        let at = offset(0)
        while (at < log.endOffset())
          at = (await log.read({ from: at, bytesMax: 2 ** 20, verifiesBodies: true })).nextOffset
        return log.endOffset() === batchCount
      } catch (cause) {
        expect(cause).toMatchObject({ code: 'corrupt' })
        return false
      }
    }),
  )
  await directory.close()
  return found
}

test('an intact directory verifies without findings, and its logs and bytes are counted', async () => {
  const { findings, logCount, bytes } = await verify()
  expect({ findings, logCount }).toEqual({ findings: [], logCount: 2 })
  expect(bytes).toBeGreaterThan(2 * batchCount * batchBytes)
  expect(await readable()).toEqual([true, true])
})

test('a copy of a closed directory has the records of that time, at another path', async () => {
  const copy = join(path, '..', 'copy')
  cpSync(path, copy, { recursive: true })
  const original = await open()
  for (const log of original.logs())
    await log.append(createBatch({ base: batchCount, tag: 'later', bytes: batchBytes }))
  await original.close()
  rmSync(path, { recursive: true })
  path = copy
  expect(await readable()).toEqual([true, true])
  expect((await verify()).findings).toEqual([])
})

test('a flipped bit in a segment is located, and affects only that log', async () => {
  const [file = ''] = segments()
  const bytes = readFileSync(file)
  bytes[5000] = (bytes[5000] ?? 0) ^ 1
  writeFileSync(file, bytes)
  const { findings } = await verify()
  expect(findings).toHaveLength(1)
  expect(findings[0]?.name).toMatch(/^(a{22}|b{22})-0 offsets \d+ to \d+, file \d+ at \d+$/)
  expect(findings[0]?.problem).toBe('the CRC of a batch is wrong')
  expect((await readable()).toSorted()).toEqual([false, true])
})

test('nested directories of additional brokers are verified too, and named in findings', async () => {
  const [copy, additional] = [join(path, '..', 'copy'), join(path, 'broker-1001')]
  cpSync(path, copy, { recursive: true })
  renameSync(copy, additional)
  expect(await verify()).toMatchObject({ findings: [], logCount: 4 })

  const [file = ''] = segments()
  truncateSync(file.replace(path, additional), 10_000)
  const unformatted = join(path, 'broker-2001')
  mkdirSync(unformatted)
  const { findings } = await verify()
  expect(findings[0]?.name).toMatch(/^(a{22}|b{22})-0 offsets .* in .*broker-1001$/)
  expect(findings.at(-1)).toMatchObject({ what: 'directory', name: unformatted })
})

test('a truncated segment is detected, and reads of its log fail', async () => {
  const [file = ''] = segments()
  truncateSync(file, 10_000)
  const { findings } = await verify()
  expect(findings.map(({ problem }) => problem).join()).toContain('ends after')
  expect((await readable()).toSorted()).toEqual([false, true])
})

test('swapped segment files are detected, and neither log serves the records of the other', async () => {
  const [one = '', two = ''] = segments()
  const first = readFileSync(one)
  writeFileSync(one, readFileSync(two))
  writeFileSync(two, first)
  expect((await readable()).toSorted()).toEqual([false, false])
  const { findings } = await verify()
  expect(findings.filter(({ what }) => what === 'file')).toHaveLength(2)
  expect(findings[0]).toMatchObject({ what: 'file', name: one })
  expect(findings[0]?.problem).toMatch(/^it is not the segment of [ab]{22}-0$/)
})

test('a stale copy of a segment is detected, and reads of its log fail', async () => {
  const [file = ''] = segments()
  const stale = readFileSync(file).subarray(0, 30_000)
  writeFileSync(file, stale)
  expect((await verify()).findings.map(({ problem }) => problem).join()).toContain('ends after')
  expect((await readable()).toSorted()).toEqual([false, true])
})

test('a directory of another node, or in a newer or older format, is rejected with the reason', async () => {
  await expect(open({ ...owner, nodeId: nodeId(2) })).rejects.toThrow('belongs to node 1')
  const marker = join(path, 'sluice.properties')
  const text = readFileSync(marker, 'utf8')
  const ours = Number(/^format=(\d+)\n/.exec(text)?.[1])
  for (const format of [ours + 1, ours - 1]) {
    writeFileSync(marker, text.replace(`format=${ours}`, `format=${format}`))
    const rejection = `${marker} has format ${format}, this version reads format ${ours}`
    await expect(open()).rejects.toThrow(rejection)
    await expect(verify()).rejects.toThrow(rejection)
  }
})

const isRoot = process.getuid?.() === 0

/**
 * Makes the directory read-only: with a bind mount for root, which ignores file modes, and with `chmod` for other
 * users.
 */
function makeReadOnly(): boolean {
  if (!isRoot) {
    chmodSync(path, 0o500)
    return true
  }
  const bind = spawnSync('mount', ['--bind', path, path])
  return bind.status === 0 && spawnSync('mount', ['-o', 'remount,ro,bind', path]).status === 0
}

function makeWritable(): void {
  if (isRoot) spawnSync('umount', ['-l', path])
  else chmodSync(path, 0o700)
}

test('a read-only directory is rejected with its path, and opens once it is writable', async ({
  skip,
}) => {
  try {
    skip(!makeReadOnly(), 'root may not mount here')
    await expect(open()).rejects.toThrow(path)
  } finally {
    makeWritable()
  }
  expect(await readable()).toEqual([true, true])
})

test('a directory with a missing table is rejected with recovery advice', async () => {
  rmSync(join(path, 'table', 'CURRENT'))
  const rejection = /CURRENT is missing. Restore it, or move the whole/
  await expect(verify()).rejects.toThrow(rejection)
  // This is corruption, not an operator error: if other directories open, the node starts without this one.
  await expect(open()).rejects.toMatchObject({
    code: 'corrupt',
    message: expect.stringMatching(rejection) as unknown,
  })
})

test('verify lists a quarantined range, which is served again once it is intact', async () => {
  const [file = ''] = segments()
  renameSync(file, `${path}.away`)
  expect(await readable()).toContain(false)
  renameSync(`${path}.away`, file)
  expect((await verify()).findings).toContainEqual(
    expect.objectContaining({
      problem: 'it is quarantined, but intact: restart the node to serve it again',
    }),
  )
  expect(await readable()).toEqual([true, true])
  expect((await verify()).findings).toEqual([])
})
