/** Tests scanning a journal file for groups, and reading their bodies in few disk reads. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../../src/base/id.ts'
import {
  encodeGroup,
  groupHeadBytes,
} from '../../../../../src/log/storage/journal/journal-group.ts'
import { type File } from '../../../../../src/ports/file-store.ts'
import { BodyReader, scanGroups } from '../../../../../src/log/storage/recovery/scan-journal.ts'

const mib = 1024 * 1024
const seed = 7

interface GroupSpec {
  readonly at: number
  readonly number: number
  readonly entryCount: number
  readonly bodiesBytes: number
}

/** Builds a journal file with these groups. Each group's bodies are filled with its number. */
function journal(capacity: number, groups: readonly GroupSpec[]): Uint8Array {
  const bytes = new Uint8Array(capacity)
  for (const { at, number, entryCount, bodiesBytes } of groups) {
    const run = {
      first: offset(0),
      next: offset(1),
      epoch: epoch(0),
      batchCount: 1,
      maxTimestampMs: 0,
      headersCrc: 0,
      length: bodiesBytes,
    }
    const entry = { kind: 'held', logId: 1, run, position: 0 } as const
    const header = {
      generation: 1,
      number,
      acknowledged: 0,
      previousGeneration: 0,
      keptThrough: 0,
      previousCrc: 0,
    }
    const entries = Array.from({ length: entryCount }, () => entry)
    const group = encodeGroup(header, entries, { bodiesBytes, seed })
    const end = at + groupHeadBytes(entryCount) + bodiesBytes
    bytes.set(group.bytes.subarray(0, capacity - at), at)
    bytes.fill(number, Math.min(at + groupHeadBytes(entryCount), capacity), Math.min(end, capacity))
  }
  return bytes
}

function fileOf(bytes: Uint8Array): {
  readonly path: string
  readonly file: File
  readonly capacity: number
  readonly reads: number[]
} {
  const reads: number[] = []
  const file: File = {
    read: async (position, length) => {
      reads.push(length)
      return Promise.resolve(bytes.slice(position, position + length))
    },
    submit: () => {
      throw new Error('nothing is written')
    },
    sync: async () => Promise.resolve(),
    size: async () => Promise.resolve(bytes.length),
    allocate: async () => Promise.resolve(),
    close: async () => Promise.resolve(),
  }
  return { path: 'journal', file, capacity: bytes.length, reads }
}

const small = { entryCount: 1, bodiesBytes: 100 }

test('groups are found after corruption, after empty space, and with tables of any size', async () => {
  const bytes = journal(8 * mib, [
    { at: 0, number: 1, ...small },
    { at: 4096, number: 2, entryCount: 20_000, bodiesBytes: 4096 },
    { at: 2 * mib, number: 3, ...small },
    { at: 2 * mib + 4096, number: 4, ...small },
    { at: 2 * mib + 8192, number: 5, entryCount: 3, bodiesBytes: mib },
    { at: 7 * mib, number: 6, ...small },
    { at: 8 * mib - 4096, number: 7, ...small },
  ])
  bytes[2 * mib + 20] = 3
  const groups = await scanGroups(fileOf(bytes), 2, seed)
  expect(groups.map(({ number }) => number)).toEqual([2, 4, 5, 6, 7])
  expect(groups[0]?.entries).toHaveLength(20_000)
  expect(groups[2]?.bodiesPosition).toBe(2 * mib + 8192 + groupHeadBytes(3))
})

test('any one flipped bit of a header or its entries is corrected, and two are not', async () => {
  const bytes = journal(12_288, [
    { at: 0, number: 1, entryCount: 5, bodiesBytes: 100 },
    { at: 8192, number: 2, ...small },
  ])
  const flip = (bit: number): void => {
    bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) ^ (1 << (bit & 7))
  }
  const file = fileOf(bytes)
  const [first, second] = await scanGroups(file, 0, seed)
  const bitCount = 8 * groupHeadBytes(5)
  for (let bit = 0; bit < bitCount; bit += bit < 8 * groupHeadBytes(0) ? 1 : 7) {
    flip(bit)
    expect(await scanGroups(file, 0, seed)).toEqual([second, { ...first, isCorrected: true }])
    if (bit % 16 === 0) {
      flip((bit + 333) % bitCount)
      expect(await scanGroups(file, 0, seed)).toEqual([second])
      flip((bit + 333) % bitCount)
    }
    flip(bit)
  }
})

test('a group whose table or bodies extend past the end of the file is ignored', async () => {
  const from = mib - 8192
  const truncatedBody = journal(mib, [{ at: from, number: 1, entryCount: 1, bodiesBytes: 8192 }])
  expect(await scanGroups(fileOf(truncatedBody), 0, seed)).toEqual([])
  const truncatedTable = journal(mib, [{ at: from, number: 1, entryCount: 200, bodiesBytes: 0 }])
  expect(await scanGroups(fileOf(truncatedTable), 0, seed)).toEqual([])
})

test('the header scan skips bodies, and the bodies of small groups are read together', async () => {
  const large = Array.from({ length: 7 }, (_, index) => ({
    at: index * mib,
    number: index + 1,
    entryCount: 2,
    bodiesBytes: mib - 4096,
  }))
  const tiny = Array.from({ length: 32 }, (_, index) => ({
    at: 7 * mib + index * 4096,
    number: index + 8,
    ...small,
  }))
  const file = fileOf(journal(8 * mib, [...large, ...tiny]))
  const groups = await scanGroups(file, 0, seed)
  expect(groups).toHaveLength(39)
  expect(file.reads.reduce((sum, length) => sum + length, 0)).toBeLessThan(2.5 * mib)

  file.reads.length = 0
  const reader = new BodyReader(groups)
  for (const group of groups) {
    if (group.number % 5 === 0) continue
    const bodies = await reader.read(group)
    expect(bodies).toHaveLength(group.bodiesBytes)
    expect(bodies.every((byte) => byte === group.number)).toBe(true)
  }
  expect(file.reads.length).toBeLessThan(9)
})
