/** The on-disk state of Streams tasks, tested on both the real and the simulated key-value store. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { expect, onTestFinished, test } from 'vitest'
import { type TopicId } from '../../src/base/id.ts'
import { type StoreSpec } from '../../src/features/streams/core/topology/stores/store.ts'
import { levelStores } from '../../src/host/leveldb/level-stores.ts'
import { systemClock } from '../../src/host/system/system-clock.ts'
import { openDiskState } from '../../src/features/streams/client/state/disk-state.ts'
import { lockStateDirectory } from '../../src/features/streams/client/state/state-directory.ts'
import { type TaskState } from '../../src/features/streams/client/state/task-state.ts'
import { bytes, storageImplementations, text } from './storage-implementations.ts'

const store: StoreSpec = {
  name: 'counts',
  isOrdered: true,
  retentionMs: undefined,
  open: () => ({ flush: () => undefined, readRow: () => [] }),
}

function hostAt(wallMs: number) {
  return {
    memory: { bytesMax: 1e9, taskCount: 0 },
    clock: { ...systemClock(), nowMs: () => 0, wallMs: () => wallMs },
    telemetry: { log: () => undefined },
  }
}

test.each(storageImplementations)(
  "a task's rows survive a restart on $name, but are discarded if the changelog topic was recreated",
  async ({ use }) => {
    await use(async ({ stores, root }) => {
      const open = async (topicId: string): Promise<TaskState> => {
        const changelogs = new Map([[store, { topicId: topicId as TopicId, endOffset: 10 }]])
        const state = await openDiskState(stores, `${root}/task`, { changelogs, ...hostAt(0) })
        await state.prepare()
        return state
      }
      const first = await open('one')
      const rows = first.rows(store)
      for (const key of ['a', 'b', 'c', 'd']) rows.put(bytes(key), bytes(key.toUpperCase()))
      rows.put(Uint8Array.of(1, 7), bytes('page'))
      await first.save(new Map([[store, 5]]))
      rows.put(bytes('a'), undefined)
      const { keys } = await first.findKeys(store, { from: bytes('b'), to: bytes('d') }, 10)
      for (const key of keys) rows.put(key, undefined)
      await first.save(new Map([[store, 10]]))
      await first.close()
      const again = await open('one')
      expect(again.checkpoint(store)).toBe(10)
      const found = ['a', 'b', 'c', 'd'].map((key) => text(again.rows(store).get(bytes(key))))
      expect(found).toEqual(['(absent)', '(absent)', '(absent)', 'D'])
      expect([...again.rows(store).pageKeys()].map((key) => [...key])).toEqual([[1, 7]])
      await again.close()
      const other = await open('two')
      const left: Uint8Array[] = []
      await other.visit(store, (key) => left.push(key))
      expect([other.checkpoint(store), left]).toEqual([undefined, []])
      await other.close()
    })
  },
)

test.each(storageImplementations)(
  'a checkpoint is valid only while no later tombstone can have been compacted away, even if the clock jumps, on $name',
  async ({ use }) => {
    await use(async ({ stores, root }) => {
      const hourMs = 3_600_000
      const isKept = async (savedAtMs: number, wallMs: number): Promise<boolean> => {
        const changelogs = new Map([[store, { topicId: 'one' as TopicId, endOffset: 10 }]])
        const openAt = async (nowMs: number): Promise<TaskState> =>
          openDiskState(stores, `${root}/task`, { changelogs, ...hostAt(nowMs) })
        const first = await openAt(savedAtMs)
        await first.save(new Map([[store, 10]]))
        await first.close()
        const again = await openAt(wallMs)
        await again.close()
        return again.checkpoint(store) === 10
      }
      const cases = [
        { savedHour: 100, hour: 111, kept: true },
        { savedHour: 100, hour: 113, kept: false },
        { savedHour: 100, hour: 99, kept: true },
        { savedHour: 100, hour: 87, kept: false },
      ]
      for (const { savedHour, hour, kept } of cases)
        expect(await isKept(savedHour * hourMs, hour * hourMs)).toBe(kept)
    })
  },
)

test.each(storageImplementations)(
  "an application's state directory belongs to one process at a time and to one cluster, on $name",
  async ({ use }) => {
    await use(async ({ stores, root }) => {
      const path = `${root}/billing`
      const claim = async (clusterId: string) => lockStateDirectory(stores, path, clusterId)
      const owner = await claim('one')
      await expect(claim('one')).rejects.toThrow(
        `${path} is in use by another process of the application: use a separate stateDir for each process on a host`,
      )
      await owner.close()
      await expect(claim('two')).rejects.toThrow(
        `${path} contains stores from cluster one, but this is cluster two: use another stateDir, or delete the directory`,
      )
      await (await claim('one')).close()
    })
  },
)

test("a checkpoint is discarded if an earlier page of LevelDB's log never reached the disk", async () => {
  const path = mkdtempSync(`${tmpdir()}/sluice-state-`)
  onTestFinished(() => {
    rmSync(path, { recursive: true })
  })
  const changelogs = new Map([[store, { topicId: 'one' as TopicId, endOffset: 10 }]])
  const first = await openDiskState(levelStores(), path, { changelogs, ...hostAt(0) })
  for (let end = 1; end <= 10; end++) {
    first.rows(store).put(bytes(`key ${end}`), new Uint8Array(20_000).fill(1))
    await first.save(new Map([[store, end]]))
  }
  await first.close()
  const log = `${path}/${readdirSync(path).find((name) => name.endsWith('.log')) ?? ''}`
  writeFileSync(log, readFileSync(log).fill(0, 20 * 4096, 21 * 4096))
  const again = await openDiskState(levelStores(), path, { changelogs, ...hostAt(0) })
  await again.close()
  expect(again.checkpoint(store)).toBeUndefined()
})
