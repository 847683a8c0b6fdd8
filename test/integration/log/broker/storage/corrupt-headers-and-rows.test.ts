/** Tests that a corrupt batch header or table row costs none of the intact records around it. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { keyedBatch, valuesByKey } from '../../../../sim/scenarios/storage/keyed-log.ts'
import { copyOf, inSync, start, stop } from '../../../node/rollback-fixture.ts'
import { type BrokerFixture, withBrokers } from '../broker-fixture.ts'
import { corruptRecord, corruptRow, readableRecords } from '../corrupt-segments.ts'
import {
  allOffsets,
  consume,
  fill,
  offsetsOn,
  settings,
  valueOf,
  without,
} from './corrupt-ranges-fixture.ts'

const scrubbing = { ...settings, 'log.scrub.interval.ms': '3000' }

test('several flipped bits in a header cost a single replica only that batch', async () => {
  const play = async (on: BrokerFixture): Promise<void> => {
    const id = await on.topic('t', [1])
    await fill(on, id)
    corruptRecord(on, 1, 'record-14-', 'header bits')
    expect(await consume(on, id)).toEqual({ read: without(14), lost: [14] })
  }
  await withBrokers(1, play, settings)
})

test.each(['body', 'header bits', 'header'] as const)(
  'a destroyed header loses no record if the other replica has a corrupt %s in the same extent',
  async (part) => {
    const play = async (on: BrokerFixture): Promise<void> => {
      await fill(on, await on.topic('t', [1, 2]))
      corruptRecord(on, 1, 'record-14-', 'header')
      corruptRecord(on, 2, 'record-12-', part)
      await on.sleep(10_000)
      for (const broker of [1, 2]) expect(await offsetsOn(on, broker)).toEqual(allOffsets)
    }
    await withBrokers(3, play, scrubbing)
  },
)

test.each([
  { bitCount: 2, other: 7, isRestarted: false },
  { bitCount: 2, other: 7, isRestarted: true },
  { bitCount: 5, other: 22, isRestarted: true },
])(
  '$bitCount flipped bits in a row lose no record if the other replica lacks record $other (restarted: $isRestarted)',
  async ({ bitCount, other, isRestarted }) => {
    const play = async (on: BrokerFixture): Promise<void> => {
      const id = await on.topic('t', [1, 2])
      for (const n of allOffsets) {
        await on.produce(1, id, { bytes: keyedBatch(0, [[`k${n}`, valueOf(n)]]) })
        if (n % 5 === 4)
          for (const broker of [1, 2]) await on.replica(broker, 't')?.log.checkpoint()
      }
      if (isRestarted) await stop(on, [1], 'shutdown')
      corruptRow(on, 1, 7, bitCount)
      corruptRecord(on, 2, `record-${other}-`)
      await start(on, [1])
      await on.sleep(15_000)
      await stop(on, [1], 'power-loss')
      await start(on, [1])
      await inSync(on, 't', [1, 2])
      for (const broker of [1, 2]) expect(await offsetsOn(on, broker)).toEqual(allOffsets)
    }
    await withBrokers(3, play, scrubbing)
  },
)

test('a repair waits for a replica that has seen the tombstones, and brings back no deleted key', async () => {
  const play = async (on: BrokerFixture): Promise<void> => {
    const id = await on.topic('t', [1, 2, 3], {
      'cleanup.policy': 'compact',
      'segment.bytes': '16384',
      'min.cleanable.dirty.ratio': '0',
      'delete.retention.ms': '1000',
    })
    const put = async (...records: [string, string | undefined][]) =>
      on.produce(1, id, { bytes: keyedBatch(0, records) })
    const valuesOn = async (broker: number) => valuesByKey(await readableRecords(on, broker))
    await put(['secret', 'old'], ['first', 'record-1-'.padEnd(200, 'y')])
    await on.sleep(4000)
    const copy = copyOf(on, 3)
    await put(['secret', undefined])
    for (let n = 0; n < 80; n++) {
      await put([`k${n % 5}`, 'x'.repeat(5000)])
      await on.sleep(100)
    }
    expect((await readableRecords(on, 1)).map(({ key }) => key)).not.toContain('secret')
    await stop(on, [2, 3])
    copy.restore()
    corruptRecord(on, 1, 'record-1-')
    await on.sleep(5000)
    expect(present(on.replica(1, 't'), 'a replica').log.corruptFrom()).toBeDefined()
    await start(on, [3])
    await on.sleep(10_000)
    await start(on, [2])
    await inSync(on, 't', [1, 2, 3])
    await on.sleep(3000)
    for (const broker of [1, 2, 3]) {
      const values = await valuesOn(broker)
      expect([values.has('first'), values.has('secret')]).toEqual([true, false])
    }
  }
  await withBrokers(5, play, { ...scrubbing, 'log.cleaner.backoff.ms': '200' })
})
