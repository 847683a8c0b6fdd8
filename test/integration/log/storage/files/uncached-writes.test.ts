/** Tests which segment writes bypass the page cache, and that their padding keeps every record readable. */
import { describe, expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { type CacheMode, pageBytes } from '../../../../../src/ports/file-store.ts'
import { type LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import { type StorageSettings } from '../../../../../src/log/storage/storage-settings.ts'
import {
  createBatch,
  type StorageFixture,
  topicOf,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { noCheckpoint, sleepOutside, withFixture } from '../../../../sim/crash-matrix.ts'
import { openWithSegments } from '../open-with-segments.ts'

const kib = 1024
const roomy = {
  journalBytes: 1024 * kib,
  journalFirstBytes: 1024 * kib,
  sharedFileBytes: 4096 * kib,
  uncheckpointedBytesMax: 4096 * kib,
  tailCacheBytes: 4096 * kib,
  directSyncBytesMin: 16 * kib,
  openFilesMax: 64,
}
const destinations: Record<string, Partial<StorageSettings>> = {
  'dedicated files': { ...noCheckpoint, ...roomy, directBytesMin: kib, ownFileBytesMin: kib },
  'a shared file': { ...noCheckpoint, ...roomy, directBytesMin: kib, ownFileBytesMin: 1e9 },
  checkpoints: { ...roomy, directBytesMin: 1e9, ownFileBytesMin: 1e9, checkpointBytes: 4 * kib },
}
const roundCount = 20

interface SegmentWrite {
  readonly isAligned: boolean
  readonly cacheMode: CacheMode
  readonly tags: readonly string[]
}

/** Opens the directory, and records its writes of batches to segment files. Each takes `delayMs` longer. */
async function openRecording(
  world: StorageFixture,
  writes: SegmentWrite[],
  delayMs = 0,
): Promise<LogDirectory> {
  return openWithSegments(world, (file) => {
    const submit = file.submit.bind(file)
    const recording: typeof submit = (write, listener) => {
      const { position, slices, cacheMode = 'cached' } = write
      const bytes = Buffer.concat(slices)
      const isAligned = position % pageBytes === 0 && bytes.length % pageBytes === 0
      const tags = ['follower', 'leader'].filter((tag) => bytes.includes(tag))
      if (tags.length > 0) writes.push({ isAligned, cacheMode, tags })
      if (delayMs === 0) submit(write, listener)
      else
        world.scheduler.after(delayMs, () => {
          submit(write, listener)
        })
    }
    return Object.assign(file, { submit: recording })
  })
}

/** Six logs of one topic, of which every second is rarely read. */
async function createLogs(directory: LogDirectory, flush: 'ack' | 'interval') {
  const policy = sizeOnlyPolicy(flush, 4096 * kib)
  return Promise.all(
    [0, 1, 2, 3, 4, 5].map(async (index) => {
      const partition = partitionIndex(index)
      const log = await directory.createLog({ topicId: topicOf(0), partition, policy })
      log.setRarelyRead(index % 2 === 1)
      return log
    }),
  )
}

function batchOf(index: number, base: number): Uint8Array {
  const tag = `${index % 2 === 1 ? 'follower' : 'leader'} ${index} ${base} `
  return createBatch({ base, tag, bytes: 5000 + 37 * base + index, epoch: 1 })
}

async function appendRounds(world: StorageFixture, logs: readonly PartitionLog[]): Promise<void> {
  for (let base = 0; base < roundCount; base++) {
    await Promise.all(logs.map(async (log, index) => log.append(batchOf(index, base))))
    await sleepOutside(world, 2)
  }
}

describe.each(Object.entries(destinations))('with writes to %s', (name, settings) => {
  test('only rarely read logs bypass the page cache, and all records survive a power loss', async () => {
    await withFixture(
      name,
      async (world) => {
        const writes: SegmentWrite[] = []
        await appendRounds(world, await createLogs(await openRecording(world, writes), 'ack'))
        const uncached = writes.filter(({ cacheMode }) => cacheMode === 'uncached')
        expect(uncached.length).toBeGreaterThan(2)
        for (const write of uncached)
          expect(write).toEqual({ isAligned: true, cacheMode: 'uncached', tags: ['follower'] })
        // The logs of one cache mode share a write, although their appends alternate.
        if (name !== 'dedicated files') expect(writes.length).toBeLessThanOrEqual(2 * roundCount)
        world.powerOff()
        for (const [index, log] of (await createLogs(await world.open(), 'ack')).entries())
          for (let base = 0; base < roundCount; base++) {
            const query = { from: offset(base), bytesMax: 1, verifiesBodies: true }
            const { slices } = await log.read(query)
            expect(Buffer.concat(slices).equals(batchOf(index, base))).toBe(true)
          }
      },
      { settings },
    )
  })

  test('records that bypassed the page cache also leave the tail cache', async () => {
    await withFixture(
      name,
      async (world) => {
        const logs = await createLogs(await world.open(), 'ack')
        await appendRounds(world, logs)
        const query = { from: offset(roundCount / 2), bytesMax: 1, isMemoryOnly: true }
        const inMemory = await Promise.all(
          logs.map(async (log) => (await log.read(query)).bytes > 0),
        )
        expect(inMemory).toEqual([true, false, true, false, true, false])
      },
      { settings },
    )
  })

  test.each([
    ['flush=interval', 'interval', true],
    ['log.direct.io.enable=false', 'ack', false],
  ] as const)('with %s, every write uses the page cache', async (_, flush, usesDirectIo) => {
    await withFixture(
      name,
      async (world) => {
        const writes: SegmentWrite[] = []
        await appendRounds(world, await createLogs(await openRecording(world, writes), flush))
        expect(new Set(writes.map(({ cacheMode }) => cacheMode))).toEqual(new Set(['cached']))
      },
      { settings: { ...settings, usesDirectIo } },
    )
  })
})

test('a steady load on rarely read logs does not postpone the urgent checkpoint of another log', async () => {
  await withFixture(
    'urgent',
    async (world) => {
      const writes: SegmentWrite[] = []
      const logs = await createLogs(await openRecording(world, writes, 20), 'ack')
      const [leader] = logs
      const followers = logs.filter((_, index) => index % 2 === 1)
      let writeCountBefore = 0
      const load = followers.map(async (log) => {
        for (let base = 0; base < 60; base++) {
          if (log === followers[0] && base === 10) {
            await leader.append(batchOf(0, 0))
            writeCountBefore = writes.length
            leader.checkpointSoon()
          }
          await log.append(createBatch({ base, tag: 'follower', bytes: 20 * kib, epoch: 1 }))
          await sleepOutside(world, 4)
        }
      })
      await Promise.all(load)
      const wait = writes.slice(writeCountBefore).findIndex(({ tags }) => tags.includes('leader'))
      expect([0, 1, 2]).toContain(wait)
    },
    { settings: destinations['checkpoints'] },
  )
})
