/**
 * Persistent task state: the database, plus the changelog from its checkpoint onward, always contains every committed
 * row.
 */
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import { topicId } from '../../../../src/base/id.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { tableStore } from '../../../../src/features/streams/core/topology/stores/table-store.ts'
import { levelStores } from '../../../../src/host/leveldb/level-stores.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'
import { serde } from '../../../../src/client/serde.ts'
import { StorageFault } from '../../../../src/ports/fault.ts'
import { type KeyValueStores } from '../../../../src/ports/key-value-store.ts'
import { openDiskState } from '../../../../src/features/streams/client/state/disk-state.ts'
import { type TaskState } from '../../../../src/features/streams/client/state/task-state.ts'
import { sample } from '../../../sample.ts'

const store = tableStore('s', serde.string, serde.string)
const id = topicId('AAAAAAAAAAAAAAAAAAAAAA')
const at = (offset: number) => new Map([[store, offset]])

/** Creates a directory for one task's database. Its disk fails after `batchesLeft` more batches. */
async function newDirectory() {
  const parent = await mkdtemp(join(tmpdir(), 'sluice-disk-state-'))
  const path = join(parent, 'task')
  const disk = { batchesLeft: Infinity, rowCount: 0, events: [] as string[] }
  const stores: KeyValueStores = {
    open: async (...args) => {
      const database = await levelStores().open(...args)
      const batch = database.batch.bind(database)
      const counted: typeof batch = async (operations, options) => {
        if (disk.batchesLeft-- <= 0) throw new StorageFault('no-space', 'the disk is full')
        disk.rowCount += operations.filter(({ key }) => key[0] === 1).length
        await batch(operations, options)
      }
      return Object.assign(database, { batch: counted })
    },
  }
  const open = async (endOffset: number, bytesMax = 1e9): Promise<TaskState> =>
    openDiskState(stores, path, {
      changelogs: new Map([[store, { topicId: id, endOffset }]]),
      memory: { bytesMax, taskCount: 0 },
      clock: { ...systemClock(), wallMs: () => 0 },
      telemetry: { log: (_, event) => disk.events.push(event) },
    })
  const remove = async (): Promise<void> => rm(parent, { recursive: true })
  return { path, disk, open, [Symbol.asyncDispose]: remove }
}

function put(state: TaskState, key: string, value: string | undefined): void {
  state.rows(store).put(utf8(key), value === undefined ? undefined : utf8(value))
}

function get(state: TaskState, key: string): string | undefined {
  const value = state.rows(store).get(utf8(key))
  return value && textOf(value)
}

async function all(state: TaskState): Promise<ReadonlyMap<string, string | undefined>> {
  const rows = new Map<string, string>()
  await state.visit(store, (key, value) => rows.set(textOf(key), textOf(value)))
  return rows
}

test.each(sample([3000, 12_000, 1e9]))(
  'with %d bytes of memory, the rows match a Map model, including after failed writes',
  async (bytesMax) => {
    await using directory = await newDirectory()
    const random = seededRandom(bytesMax)
    const changelog: (readonly [string, string | undefined])[] = []
    const committed = () =>
      new Map([...new Map(changelog)].filter(([, text]) => text !== undefined))
    const work = async (state: TaskState): Promise<void> => {
      const changes = new Map<string, string | undefined>()
      const before = committed()
      for (let step = random.below(30); step > 0; step--) {
        const key = String(random.below(200))
        expect(get(state, key)).toBe((changes.has(key) ? changes : before).get(key))
        changes.set(key, random.chance(0.3) ? undefined : 'x'.repeat(random.below(4)))
        put(state, key, changes.get(key))
      }
      if (random.chance(0.05)) expect(await all(state)).toEqual(before)
      if (random.chance(0.05)) throw new StorageFault('closed', 'the task is lost')
      changelog.push(...changes)
      await state.save(random.chance(0.2) ? at(changelog.length) : undefined)
      expect(state.isFull()).toBe(false)
    }
    for (let incarnation = 0; incarnation < 8; incarnation++) {
      directory.disk.batchesLeft = Infinity
      const state = await directory.open(changelog.length, bytesMax)
      for (const [key, value] of changelog.slice(state.checkpoint(store))) put(state, key, value)
      await state.save(at(changelog.length))
      await state.prepare()
      expect(await all(state)).toEqual(committed())
      directory.disk.batchesLeft = random.below(40)
      const runUntilFault = async (): Promise<never> => {
        for (;;) await work(state)
      }
      await expect(runUntilFault()).rejects.toBeInstanceOf(StorageFault)
      await state.close()
    }
  },
)

test('a row that changes in every commit is written once per checkpoint', async () => {
  await using directory = await newDirectory()
  const state = await directory.open(0)
  await state.prepare()
  for (let commit = 1; commit <= 30; commit++) {
    put(state, 'a', String(commit))
    await state.save(commit === 30 ? at(30) : undefined)
  }
  expect(directory.disk.rowCount).toBe(1)
  await state.close()
})

test('the rows of a large checkpoint are written incrementally, and the rest when the task closes', async () => {
  await using directory = await newDirectory()
  const count = 140_000
  const state = await directory.open(0)
  await state.prepare()
  for (let key = 0; key < count; key++) put(state, String(key), 'x')
  await state.save(at(count))
  expect(directory.disk.rowCount).toBeLessThan(count / 2)
  await state.close()
  expect(directory.disk.rowCount).toBe(count)
  const reopened = await directory.open(count)
  expect(reopened.checkpoint(store)).toBe(count)
  await reopened.close()
})

test('a search of a range finds each row once, in the cache or the database', async () => {
  await using directory = await newDirectory()
  const state = await directory.open(0)
  await state.prepare()
  for (const [key, ends] of [['a', at(1)], ['b']] as const) {
    put(state, key, 'old')
    await state.save(ends)
  }
  put(state, 'c', 'old')
  put(state, 'd', 'new')
  await state.save()
  let foundCount = 0
  for (let from: Uint8Array | undefined = utf8('a'); from !== undefined;) {
    const { keys, next } = await state.findKeys(store, { from, to: utf8('d') }, 2)
    for (const key of keys) state.rows(store).put(key, undefined)
    await state.save()
    foundCount += keys.length
    from = next
  }
  expect(foundCount).toBe(3)
  expect(['a', 'b', 'c'].map((key) => get(state, key))).toEqual([undefined, undefined, undefined])
  expect(await all(state)).toEqual(new Map([['d', 'new']]))
  await state.close()
})

test('rows and checkpoints from earlier versions are readable', async () => {
  await using directory = await newDirectory()
  const old = await levelStores().open(directory.path, { create: true })
  const rows = { '\0s': JSON.stringify({ topicId: id, offset: 7, savedAtMs: 0 }), '\x01s\0a': 'x' }
  for (const [key, value] of Object.entries(rows))
    await old.batch([{ type: 'put', key: utf8(key), value: utf8(value) }], { sync: false })
  await old.close()
  const state = await directory.open(7)
  expect([state.checkpoint(store), get(state, 'a')]).toEqual([7, 'x'])
  await state.close()
})

test('a checkpoint beyond the changelog end is permanently discarded with its rows', async () => {
  await using directory = await newDirectory()
  const state = await directory.open(0)
  put(state, 'a', 'x')
  await state.save(at(10))
  await state.close()
  for (const endOffset of [5, 20]) {
    const reopened = await directory.open(endOffset)
    expect([reopened.checkpoint(store), get(reopened, 'a')]).toEqual([undefined, undefined])
    await reopened.close()
  }
})

test.each([
  ['.ldb', ['streams-stores-corrupt']],
  ['CURRENT', []],
])('a database that has lost its %s file is recreated empty', async (ending, events) => {
  await using directory = await newDirectory()
  // Each open moves the rows from LevelDB's log to a table file.
  for (const [offset, key] of ['a', 'b'].entries()) {
    const state = await directory.open(offset)
    put(state, key, 'x')
    await state.save(at(offset + 1))
    await state.close()
  }
  const lost = (await readdir(directory.path)).filter((name) => name.endsWith(ending))
  expect(lost).toHaveLength(1)
  await rm(join(directory.path, lost[0] ?? ''))
  const state = await directory.open(2)
  expect([state.checkpoint(store), get(state, 'b')]).toEqual([undefined, undefined])
  expect(directory.disk.events).toEqual(events)
  await state.close()
})
