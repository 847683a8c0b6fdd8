/** Tests which replicas write past the page cache, and that a follower that did so can lead. */
import { expect, test } from 'vitest'
import { rackAwareSelector } from '../../../../../src/config/settings/replication-settings.ts'
import { pageBytes } from '../../../../../src/ports/file-store.ts'
import { keyedBatch } from '../../../../sim/scenarios/storage/keyed-log.ts'
import { type BrokerFixture, offsetsOf, withBrokers } from '../broker-fixture.ts'

const batchCount = 8
const largeBatch = (): Uint8Array => keyedBatch(0, [['key', 'x'.repeat(300_001)]])

/** An uncached write is padded, so it leaves a file of whole pages. */
function hasPaddedSegment(fixture: BrokerFixture, id: number): boolean {
  const { disk } = fixture.node(id).machine
  return disk.filePaths().some((path) => {
    const entry = /^\/data\/segments\/.*\.segment$/.test(path) ? disk.find(path) : undefined
    return entry?.type === 'file' && entry.inode.size % pageBytes === 0
  })
}

const appendTime = { 'message.timestamp.type': 'LogAppendTime' }

test.each([
  ['the defaults', {}, {}, true],
  ['a compacted topic', { 'cleanup.policy': 'compact' }, {}, false],
  ['flush=interval', { flush: 'interval' }, {}, false],
  ['fetch from follower', {}, { 'replica.selector.class': rackAwareSelector }, false],
  ['log.direct.io.enable=false', {}, { 'log.direct.io.enable': 'false' }, false],
])('with %s, a follower bypasses the page cache: $3', async (_, configs, settings, bypasses) => {
  await withBrokers(
    2,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2], { ...appendTime, ...configs })
      for (let count = 0; count < batchCount; count++)
        expect(await fixture.produce(1, id, { bytes: largeBatch() })).not.toHaveProperty('error')
      expect([1, 2].map((node) => hasPaddedSegment(fixture, node))).toEqual([false, bypasses])
    },
    settings,
  )
})

test('a follower serves its uncached records after a failover, and then keeps new ones in memory', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3], appendTime)
    for (let count = 0; count < batchCount; count++)
      await fixture.produce(1, id, { bytes: largeBatch() })
    fixture.cluster.stop(fixture.node(1), 'kill')
    await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
    expect(await fixture.produce(2, id, { bytes: largeBatch() })).toMatchObject({
      baseOffset: batchCount,
    })
    for (let from = 0; from <= batchCount; from++)
      expect(offsetsOf(await fixture.fetch(2, id, { from }))[0]).toBe(from)
    const log = fixture.replica(2, 't')?.log
    expect(log?.read({ from: log.endOffset() - 1, bytesMax: 1 } as never)).not.toBeInstanceOf(
      Promise,
    )
    expect(log?.read({ from: 0, bytesMax: 1, isMemoryOnly: true } as never)).toMatchObject({
      bytes: 0,
    })
  })
})
