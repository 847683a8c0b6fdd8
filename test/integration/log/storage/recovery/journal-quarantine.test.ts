/** Tests that recovery quarantines a corrupt append of a durable journal group, and keeps the records around it. */
import { describe, expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { offset } from '../../../../../src/base/id.ts'
import { type KeyValueStore } from '../../../../../src/ports/key-value-store.ts'
import { sizeOnlyPolicy } from '../../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import {
  appendTo,
  createBatch,
  createLog,
  partition,
  type StorageFixture,
  topicOf,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { noCheckpoint, withFixture } from '../../../../sim/crash-matrix.ts'

const inJournal = { settings: noCheckpoint }

/** The position of a bit to flip, relative to the value of a batch's only record. */
const places = { body: 1, 'batch header': -58 } as const

function flip(world: StorageFixture, text: string, shift: number = places.body): void {
  for (const [name, bytes] of world.rawContents().journals) {
    const at = Buffer.from(bytes).indexOf(text)
    if (at < 0) continue
    world.machine.disk.flipBit(`${world.path}/journal/${name}`, at + shift)
    return
  }
  throw new Error(`no journal has ${text}`)
}

function batchAt(base: number): Uint8Array {
  return createBatch({ base, tag: `<${base}>` })
}

async function appendUpTo(log: PartitionLog, end: number): Promise<void> {
  while (log.endOffset() < end) await log.append(batchAt(log.endOffset()))
}

/** Returns the tag of each record, or the error code of its read. */
async function contentsOf(log: PartitionLog): Promise<string> {
  const found: string[] = []
  for (let from: number = log.startOffset(); from < log.endOffset(); from++)
    try {
      const { slices } = await log.read({ from: offset(from), bytesMax: 1 })
      found.push(/<(\w+)><\1>/.exec(Buffer.concat(slices).toString('latin1'))?.[1] ?? 'garbage')
    } catch (cause) {
      found.push((cause as { code: string }).code)
    }
  return found.join(' ')
}

/** Opens the directory twice, with a power loss in between, and expects the same clean log both times. */
async function expectRecovered(world: StorageFixture, contents: string): Promise<void> {
  for (let count = 0; count < 2; count++) {
    const directory = await world.open()
    expect(directory.report.uncleanLogs).toEqual([])
    expect(await contentsOf(await createLog(directory, 0))).toBe(contents)
    world.powerOff()
  }
}

describe.each(['body', 'batch header'] as const)('a flipped bit in a %s', (place) => {
  test.each(['ack', 'interval'] as const)('costs only its append, with flush=%s', async (flush) => {
    const work = async (world: StorageFixture): Promise<void> => {
      await appendUpTo(await createLog(await world.open(), 0, flush), 6)
      await world.sleep(200)
      world.kill()
      for (const at of [1, 2, 5]) flip(world, `<${at}>`, places[place])
      const directory = await world.open()
      expect(directory.report.uncleanLogs).toEqual([])
      const log = await createLog(directory, 0, flush)
      expect(log.corruptRanges().map(({ first }) => first)).toEqual([1, 2, 5])
      await appendUpTo(log, 7)
      expect(await contentsOf(log)).toBe('0 corrupt corrupt 3 4 corrupt 6')
      const stored = present(await log.inspect(offset(2)), 'a stored range')
      const parts = [{ first: offset(2), next: offset(3), batches: [batchAt(2)] }]
      expect(await log.replace(stored, { parts })).toBe(true)
      world.kill()
      const again = await createLog(await world.open(), 0, flush)
      expect(await contentsOf(again)).toBe('0 corrupt 2 3 4 corrupt 6')
    }
    await withFixture('quarantined', work, inJournal)
  })

  test.each([
    { end: 1, contents: '0 new' },
    { end: 3, contents: '0 corrupt corrupt new' },
    { end: 5, contents: '0 corrupt corrupt corrupt 4 new' },
  ])('does not stop the replay of a truncation at $end', async ({ end, contents }) => {
    const work = async (world: StorageFixture): Promise<void> => {
      const log = await createLog(await world.open(), 0)
      await appendUpTo(log, 1)
      await log.append(Buffer.concat([1, 2, 3].map(batchAt)))
      await appendUpTo(log, 6)
      await log.truncateTo(offset(end))
      await appendTo(log, '<new>', { epoch: 2 })
      world.kill()
      flip(world, '<1>', places[place])
      await expectRecovered(world, contents)
    }
    await withFixture('truncated', work, { settings: { ...noCheckpoint, tableLingerMs: 60_000 } })
  })

  test('is not in the log if a direct write has stored the append again', async () => {
    const work = async (world: StorageFixture): Promise<void> => {
      const log = await createLog(await world.open(), 0)
      await appendTo(log, '<a>', { bytes: 5000 })
      await world.sleep(200)
      await appendUpTo(log, 3)
      await appendTo(log, '<b>', { bytes: 5000 })
      await appendUpTo(log, 5)
      world.kill()
      flip(world, '<1>', places[place])
      await expectRecovered(world, 'a 1 2 b 4')
    }
    await withFixture('absorbed', work, inJournal)
  })

  test('is not in the log if its append is below the start offset', async () => {
    const work = async (world: StorageFixture): Promise<void> => {
      const log = await createLog(await world.open(), 0)
      await appendUpTo(log, 4)
      await log.startAt(offset(2))
      world.kill()
      flip(world, '<1>', places[place])
      await expectRecovered(world, '2 3')
    }
    await withFixture('deleted', work, inJournal)
  })
})

test.each([0, 1, 2, 3])(
  'a recovery that crashes at table batch %i keeps every append of a group with a corrupt one',
  async (batchCount) => {
    const work = async (world: StorageFixture): Promise<void> => {
      const log = await createLog(await world.open(), 0)
      await Promise.all([0, 1, 2, 3, 4].map(async (base) => log.append(batchAt(base))))
      await world.sleep(200)
      world.kill()
      flip(world, '<2>')
      let left = batchCount
      const crashing = (store: KeyValueStore): KeyValueStore => {
        const write = store.batch.bind(store)
        const batch: KeyValueStore['batch'] = async (...all) =>
          left-- > 0 ? write(...all) : Promise.reject(new Error('the process ends'))
        return Object.assign(store, { batch })
      }
      await world
        .open(undefined, ({ files, stores }) => ({
          files,
          stores: { ...stores, open: async (...all) => crashing(await stores.open(...all)) },
        }))
        .catch(() => undefined)
      world.powerOff()
      await expectRecovered(world, '0 1 corrupt 3 4')
    }
    await withFixture('crashed', work, inJournal)
  },
)

test('a flipped bit in the header of a durable group costs nothing, but the last group may be torn', async () => {
  const work = async (world: StorageFixture): Promise<void> => {
    await appendUpTo(await createLog(await world.open(), 0), 5)
    world.kill()
    for (const [at, shift] of [
      [1, -100],
      [2, -170],
      [4, -100],
    ] as const)
      flip(world, `<${at}>`, shift)
    await expectRecovered(world, '0 1 2 3')
  }
  await withFixture('header', work, inJournal)
})

test('a corrupt last group that nothing proves durable is discarded as a torn write', async () => {
  const work = async (world: StorageFixture): Promise<void> => {
    await appendUpTo(await createLog(await world.open(), 0), 4)
    world.kill()
    flip(world, '<3>')
    await expectRecovered(world, '0 1 2')
  }
  await withFixture('torn', work, inJournal)
})

test('a directory that reopens after a full disk quarantines a corrupt append, and comes back online', async () => {
  const work = async (world: StorageFixture): Promise<void> => {
    const directory = await world.open()
    const log = await createLog(directory, 0)
    await appendUpTo(log, 3)
    flip(world, '<1>')
    world.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    await expect(appendUpTo(log, 4)).rejects.toMatchObject({ code: 'no-space' })
    await world.sleep(5000)
    expect(directory.state()).toBe('online')
    expect(await contentsOf(log)).toMatch(/^0 corrupt 2( 3)?$/)
  }
  await withFixture('reopened', work, inJournal)
})

test('a log directory move does not resume a copy with a corrupt append', async () => {
  const work = async (world: StorageFixture): Promise<void> => {
    const policy = sizeOnlyPolicy('ack', 65_536)
    const future = { topicId: topicOf(0), partition, policy, role: 'future', copy: 1 } as const
    const directory = await world.open()
    const log = await directory.createLog({ topicId: topicOf(0), partition, policy })
    await appendUpTo(log, 3)
    await directory.setRole(present(directory.copyOf(log), 'a log'), 'future', 1)
    world.kill()
    flip(world, '<1>')
    expect((await (await world.open()).createFutureLog(future)).state.end).toBe(0)
  }
  await withFixture('future', work, inJournal)
})
