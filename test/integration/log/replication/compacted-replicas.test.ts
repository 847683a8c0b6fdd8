/**
 * Tests replicas of compacted topics that repair or refetch their log: deleted keys stay deleted, and producers that the replica
 * no longer knows can resume.
 */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { present } from '../../../../src/base/assert.ts'
import { BatchWriter } from '../../../../src/protocol/core/record/batch-writer.ts'
import {
  keyedBatch,
  keyedRecordsOf,
  valuesByKey,
} from '../../../sim/scenarios/storage/keyed-log.ts'
import { alter, withBrokers } from '../broker/broker-fixture.ts'

test('a deleted key stays deleted on a follower that repairs a corrupt range', async () => {
  await withBrokers(
    2,
    async (fixture) => {
      // The follower compacts more slowly than its leader.
      await alter(fixture, 1, '2', {
        key: 'log.cleaner.io.max.bytes.per.second',
        value: '1024',
        type: 'broker',
      })
      const id = await fixture.topic('t', [1, 2], {
        'cleanup.policy': 'compact',
        'message.timestamp.type': 'LogAppendTime',
        'min.insync.replicas': '1',
        'segment.bytes': '16384',
        'min.cleanable.dirty.ratio': '0',
        'delete.retention.ms': '1000',
      })
      const put = async (key: string, value?: string) =>
        fixture.produce(1, id, { bytes: keyedBatch(0, [[key, value]]) })
      const more = async (): Promise<void> => {
        for (let n = 0; n < 12; n++) await put(`k${n % 5}`, 'x'.repeat(5000))
        await fixture.sleep(1500)
      }
      const valueAt = async (on: number): Promise<string | undefined> => {
        const log = present(fixture.replica(on, 't'), 'a replica').log
        const slices: Uint8Array[] = []
        for (let from = log.startOffset(); from < log.endOffset();) {
          const read = await log.read({ from, bytesMax: 65_536 })
          slices.push(...read.slices)
          from = read.nextOffset
        }
        return valuesByKey(keyedRecordsOf(slices)).get('secret')
      }
      await put('secret', 'old')
      await more()
      await more()
      await put('secret')
      for (let round = 0; round < 5; round++) await more()
      expect([await valueAt(1), await valueAt(2)]).toEqual([undefined, undefined])
      // Corrupt the log between the value and its tombstone.
      const { disk } = fixture.node(2).machine
      disk.flipBit(
        disk.filePaths().find((path) => /^\/data\/.*\.segment$/.test(path)) ?? '',
        64 + 90_000,
      )
      const corruptFrom = () => fixture.replica(2, 't')?.log.corruptFrom()
      await fixture.until(() =>
        fixture.cluster.telemetry.lines().some(({ event }) => event === 'range-repaired'),
      )
      await fixture.until(() => corruptFrom() === undefined)
      await fixture.until(() => fixture.replica(1, 't')?.state.registration()?.isr.length === 2)
      expect([await valueAt(1), await valueAt(2)]).toEqual([undefined, undefined])
    },
    {
      'log.tail.cache.bytes': '0',
      'log.cleaner.backoff.ms': '200',
      'log.scrub.interval.ms': '3000',
    },
  )
})

function numbered(baseSequence: number, id: number): Uint8Array {
  const writer = new BatchWriter(new Uint8Array(9000), 0, 9000)
  writer.append(utf8('a'), utf8('x'.repeat(5000)), 1)
  return writer.bytes.slice(0, writer.seal({ producer: { id, epoch: 0, baseSequence } }))
}

test.each(['delete', 'compact'])(
  'a long-idle producer can resume after a failover, with cleanup.policy=%s',
  async (policy) => {
    await withBrokers(
      3,
      async (fixture) => {
        const id = await fixture.topic('t', [1, 2], {
          'cleanup.policy': policy,
          'segment.bytes': '16384',
          'min.cleanable.dirty.ratio': '0',
          'min.insync.replicas': '1',
        })
        fixture.cluster.stop(fixture.node(2), 'kill')
        while ((await fixture.describe('t')).isr.length > 1) await fixture.sleep(10)
        for (let n = 0; n < 3; n++) await fixture.produce(1, id, { bytes: numbered(n, 5) })
        await fixture.sleep(75_000) // Longer than `producer.id.expiration.ms`.
        for (let n = 0; n < 40; n++) await fixture.produce(1, id, { bytes: numbered(n, 6) })
        await fixture.sleep(5000)
        fixture.cluster.start(fixture.node(2))
        await fixture.until(() => fixture.replica(1, 't')?.state.registration()?.isr.length === 2)
        fixture.cluster.stop(fixture.node(1), 'kill')
        await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
        expect((await fixture.produce(2, id, { bytes: numbered(3, 5) })).error).toBeUndefined()
      },
      {
        'log.cleaner.backoff.ms': '200',
        'producer.id.expiration.ms': '60000',
        'log.tail.cache.bytes': '0',
      },
    )
  },
)
