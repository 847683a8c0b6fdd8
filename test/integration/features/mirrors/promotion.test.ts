/** Tests the promotion of mirror topics: producer state, open transactions, committed offsets and forced promotions. */
import { expect, test } from 'vitest'
import { promotionLines } from '../../../../src/features/mirrors/cli/mirror.ts'
import { present } from '../../../../src/base/assert.ts'
import { offset } from '../../../../src/base/id.ts'
import { type CommitOffsetsRequest } from '../../../../src/protocol/core/api/group-offsets.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { decodeProducers } from '../../../../src/log/partitions/core/producers/producer-snapshot.ts'
import { replicasOf } from '../../../sim/scenarios/mirror/mirror-checker.ts'
import { storeSettings, tiered } from '../tiered-storage/tiered/tiered-fixture.ts'
import { withKafkaSource } from './mirror-fixture.ts'

test('a new producer that reuses a source producer ID loses no record, under any leader and after a restart', async () => {
  await withKafkaSource(3, async (fixture) => {
    const { brokers } = fixture
    const ids = [0, 1, 2]
    for (const id of ids)
      fixture
        .log()
        .write({ values: ['a', 'b'], timestampMs: 1, producer: { id, epoch: id === 2 ? 3 : 0 } })
    await fixture.start()
    await fixture.mirrors.promote()
    const baseOffsets: unknown[] = []
    for (const id of ids) {
      const leader = await fixture.eventually(async () => {
        const { leader: found, isr } = await brokers.describe('orders')
        return isr.length === 3 && found
      })
      const hosted = brokers.replica(leader, 'orders')
      if (hosted === undefined) throw new Error('no replica')
      const producer = { id, epoch: 0, baseSequence: 0 }
      const { leaderEpoch } = await brokers.describe('orders')
      const bytes = encodeBatch({
        records: [{ timestampMs: 1 }],
        baseOffset: offset(0),
        leaderEpoch,
        producer,
      })
      const produced = await brokers.produce(leader, hosted.topicId, { bytes })
      baseOffsets.push(
        'baseOffset' in produced && produced.error === undefined
          ? produced.baseOffset
          : produced.error,
      )
      brokers.cluster.stop(brokers.node(leader), 'power-loss')
      await brokers.sleep(4000)
      brokers.cluster.start(brokers.node(leader))
      await brokers.sleep(6000)
    }
    expect(baseOffsets).toEqual([7, 8, 9])
  })
})

test('a promotion waits for open transactions, active producers and pending transactional offsets', async () => {
  await withKafkaSource(1, async (fixture) => {
    const log = fixture.log()
    const producer = { id: 7, epoch: 0 }
    log.write({ values: ['paid'], timestampMs: 1, producer, isTransactional: true })
    fixture.kafka.commit('billing', 'orders-0', 'unstable')
    await fixture.start()
    await fixture.awaitState('caught-up')
    await expect(fixture.mirrors.promote({ timeoutMs: 3000 })).rejects.toThrow(
      /transactions are open in orders-0/,
    )
    log.writeMarker(producer, true, 2)
    let waitCount = 0
    const promoted = await fixture.mirrors.promote({
      onWaiting: (reason) => {
        if (log.endOffset < 5) fixture.fill(log, 1)
        if (reason.includes('final group offsets') && ++waitCount === 10)
          fixture.kafka.commit('billing', 'orders-0', 2)
      },
    })
    expect(promotionLines(promoted).isComplete).toBe(true)
    expect(promoted).toMatchObject({
      phase: 'stopped',
      topics: [{ partitions: [{ endOffset: 5, sourceEndOffset: 5 }] }],
    })
    expect(await fixture.committed('billing')).toMatchObject({ offset: 2 })
    expect(await fixture.read()).toEqual(['0:paid', '2:2', '3:3', '4:4'])
  })
})

test('a forced promotion aborts open transactions, lists torn ones, and reports where keys may be missing', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { kafka } = fixture
    kafka.create('orders', 1, { 'cleanup.policy': 'compact' })
    kafka.create('audit', 1)
    const [orders, audit] = [fixture.log('orders'), fixture.log('audit')]
    const write = { timestampMs: 100, isTransactional: true }
    const [torn, open, old] = [
      { id: 7, epoch: 4 },
      { id: 8, epoch: 1 },
      { id: 9, epoch: 0 },
    ]
    audit.writeMarker(open, true, 50)
    for (const producer of [torn, open, old])
      for (const log of [orders, audit])
        log.write({ ...write, values: [`of ${producer.id}`], producer })
    audit.writeMarker({ ...torn, epoch: 5 }, true, 200)
    audit.writeMarker(old, true, 200)
    await fixture.start()
    await fixture.awaitState('caught-up', 'audit')
    await fixture.awaitState('caught-up')
    kafka.outages.set(1, 'down').set(2, 'down')
    const { lines, isComplete } = promotionLines(await fixture.mirrors.promote({ now: true }))
    expect(isComplete).toBe(false)
    expect(lines).toEqual([
      'Promoted: audit, orders. These differ from the source or could not be compared:',
      'audit-0 ends at 6, and the end offset of the source is unknown.',
      'audit-0: 1 open transaction was aborted.',
      'Committed offsets for audit may be stale: their final synchronization failed.',
      'The settings, ACLs and committed offsets of audit were not compared with the source.',
      'orders-0 ends at 3, and the end offset of the source is unknown. Keys may be missing: the source may have compacted away their older records.',
      'orders-0: 3 open transactions were aborted.',
      'Committed offsets for orders may be stale: their final synchronization failed.',
      'The settings, ACLs and committed offsets of orders were not compared with the source.',
      'Partial commit: the transaction of producer 7 from offset 0 of orders-0 is aborted there, and committed in audit-0.',
      'Possibly partial commit: the transaction of producer 9 from offset 2 of orders-0 is aborted there, and committed in audit-0.',
      'Before the promotion: Cannot query the source: kafka-1:9092 refuses connections; kafka-2:9092 refuses connections.',
    ])
    await fixture.client.producer().send('orders', { key: 'k', value: 'new' })
    expect(await fixture.read()).toEqual(['7:new'])
  })
})

test('a torn transaction is listed even if its commit marker is only in tiered storage', async () => {
  await withKafkaSource(
    1,
    async (fixture) => {
      const [orders, audit] = [fixture.log('orders'), fixture.log('audit')]
      const producer = { id: 7, epoch: 4 }
      const write = {
        timestampMs: fixture.wallMs(),
        isTransactional: true,
        values: ['x'],
        producer,
      }
      for (const log of [orders, audit]) log.write(write)
      audit.writeMarker({ ...producer, epoch: 5 }, true, fixture.wallMs())
      await fixture.start()
      await fixture.awaitState('caught-up')
      await fixture.client.admin.alterConfig({ type: 'topic', name: 'audit' }, tiered)
      await fixture.brokers.until(() =>
        replicasOf(fixture.brokers.cluster, 'audit', 0).some(({ log }) => log.startOffset() === 2),
      )
      const { lines } = promotionLines(await fixture.mirrors.promote({ now: true }))
      expect(lines.at(-1)).toMatch(
        /^Partial commit: .* of orders-0 is aborted there, and committed in audit-0/,
      )
    },
    storeSettings,
  )
})

test('a lagging compacted topic is promoted only by force, and the missing offsets are reported', async () => {
  await withKafkaSource(1, async (fixture) => {
    fixture.kafka.create('orders', 1, { 'cleanup.policy': 'compact' })
    fixture.fill(fixture.log(), 50)
    fixture.kafka.commit('billing', 'orders-0', 50)
    await fixture.start({ bytesPerSecondMax: 1 })
    await fixture.eventually(async () => (await fixture.awaitState('behind')).endOffset === 1)
    await expect(fixture.mirrors.promote({ timeoutMs: 5000 })).rejects.toThrow(
      /not all records of orders-0/,
    )
    const { lines } = promotionLines(await fixture.mirrors.promote({ now: true }))
    expect(lines[1]).toMatch(/orders-0 lacks offsets 1 to 49 of the source. Keys may be missing/)
    expect(await fixture.committed('billing')).toEqual({ offset: 1, metadata: 'of billing' })
  })
})

test('committed offsets follow the source without their epoch, also backwards, except for a group that has migrated', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { kafka, client } = fixture
    const at = async (group: string, expected: number): Promise<unknown> =>
      fixture.eventually(
        async () =>
          JSON.stringify(await fixture.committed(group)) ===
          `{"offset":${expected},"metadata":"of ${group}"}`,
      )
    fixture.fill(fixture.log(), 10)
    for (const group of ['billing', 'moved', 'left-out']) kafka.commit(group, 'orders-0', 6)
    await fixture.start({ groups: 'billing,moved' })
    await at('moved', 6)
    kafka.commit('billing', 'orders-0', 2)
    await at('billing', 2)
    const member = client.consumer({ group: 'moved' })
    const seen: number[] = []
    const running = member.run('orders', (record) => {
      seen.push(record.offset)
    })
    await fixture.brokers.until(() => seen.length === 4)
    fixture.fill(fixture.log(), 2)
    await fixture.brokers.until(() => seen.length === 6)
    kafka.commit('moved', 'orders-0', 11)
    await fixture.brokers.sleep(1000)
    await member.close()
    await running
    kafka.commit('moved', 'orders-0', 7)
    await fixture.mirrors.promote()
    expect(seen).toEqual([6, 7, 8, 9, 10, 11])
    expect(await fixture.committed('moved')).toMatchObject({ offset: 12 })
    expect(await fixture.committed('left-out')).toBeUndefined()
  })
})

test('a mirror commit that arrives after the promotion does not rewind a group', async () => {
  await withKafkaSource(
    3,
    async (fixture) => {
      const { kafka, brokers, client } = fixture
      // At least one group's coordinator is on a different broker than the mirror coordinator, so its commit crosses
      // the network.
      const groups = ['a', 'b', 'c']
      fixture.fill(fixture.log(), 10)
      for (const group of groups) kafka.commit(group, 'orders-0', 6)
      await fixture.start()
      await fixture.mirrors.promote()
      const { host, request } = present(
        brokers.served.find(({ api, outcome }) => api === 'commit-offsets' && outcome.ok),
        'a commit',
      )
      const late = request as CommitOffsetsRequest
      await client.admin.groups.resetOffsets(late.groupId, { shift: 4 })
      const to = present(
        brokers.cluster.nodes.find((node) => node.host === host),
        host,
      )
      expect(await brokers.request(to.planned.id, 'commit-offsets', late)).toMatchObject({
        ok: true,
      })
      expect((await client.admin.groups.describe(late.groupId)).partitions[0]?.committed).toBe(10)
    },
    { 'offsets.topic.num.partitions': '3' },
  )
})

test('topics can be promoted individually, and a promoted topic that is deleted is not mirrored again', async () => {
  await withKafkaSource(1, async (fixture) => {
    for (const name of ['orders', 'audit']) fixture.fill(fixture.log(name), 1)
    await fixture.start()
    await fixture.mirrors.promote({ topics: 'orders' })
    await expect(fixture.mirrors.restart('orders')).rejects.toThrow(
      /orders is promoted and is no longer a mirror topic/,
    )
    await fixture.client.admin.deleteTopic('orders')
    fixture.fill(fixture.log('audit'), 1)
    await fixture.brokers.sleep(1000)
    expect(await fixture.mirrors.describe()).toMatchObject({
      phase: 'running',
      missing: [],
      topics: [{ name: 'audit', partitions: [{ endOffset: 2 }] }],
    })
  })
})

test('a follower keeps no state for the committed transactions that it has replayed', async () => {
  await withKafkaSource(3, async (fixture) => {
    const producer = { id: 7, epoch: 0 }
    const transact = async (count: number): Promise<void> => {
      for (let left = count; left > 0; left--) {
        fixture.log().write({ values: ['v'], timestampMs: 1, producer, isTransactional: true })
        fixture.log().writeMarker(producer, true, 1)
      }
      await fixture.brokers.sleep(3000)
    }
    fixture.log()
    await fixture.start()
    await transact(100)
    await transact(100)
    const endedCounts = replicasOf(fixture.brokers.cluster, 'orders', 0).map(
      ({ log, producers }) => {
        producers.save()
        const { bytes = new Uint8Array(), endOffset = offset(0) } = log.producersSnapshot() ?? {}
        return decodeProducers(bytes, { endOffset, nowMs: 0 })?.transactions.entries().ended.length
      },
    )
    expect(endedCounts).toEqual([0, 0, 0])
  })
})
