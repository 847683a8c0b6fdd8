/**
 * Tests a group ID and a transactional ID that a released version stored although they are too long for Kafka's
 * protocol.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { ByteWriter, concatBytes, utf8 } from '../../../../src/base/bytes.ts'
import { nodeId } from '../../../../src/base/id.ts'
import {
  offsetsTopic,
  transactionsTopic,
} from '../../../../src/protocol/core/api/internal-topics.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { parseBatches } from '../../../../src/protocol/core/record/parsed-batches.ts'
import { listGroups } from '../../../../src/protocol/kafka/core/apis/admin/group-admin.ts'
import {
  withTieredCluster,
  type TieredFixture,
} from '../../features/tiered-storage/tiered/tiered-fixture.ts'

const name = 'x'.repeat(40_000)
/** Released versions wrote the length in 16 bits, where 40,000 is negative. */
const storedName = concatBytes([Uint8Array.of(0x9c, 0x40), utf8(name)])
const expirationMs = 60_000
const settings = {
  'offsets.topic.num.partitions': '1',
  'transactional.id.expiration.ms': String(expirationMs),
}

/** Appends a record to the log of an internal topic, bypassing its coordinator. */
async function store(
  fixture: TieredFixture,
  topic: string,
  keyParts: readonly Uint8Array[],
  value: Uint8Array,
): Promise<void> {
  const replica = present(fixture.replica(1, topic), topic)
  const batch = encodeBatch({
    records: [{ key: concatBytes(keyParts), value, timestampMs: 1 }],
    baseOffset: replica.log.endOffset(),
    leaderEpoch: present(replica.state.leader(), 'a leader').registration().leaderEpoch,
  })
  await new Promise((resolve) => {
    replica.appendAsLeader(parseBatches(batch), fixture.on.nowMs(), resolve)
  })
}

test('a stored group and transactional ID of 40,000 bytes load, hide no others, and can be removed', async () => {
  const scenario = async (fixture: TieredFixture): Promise<void> => {
    const { admin, client, on } = fixture
    await admin.createTopic('t', { partitions: 1 })
    await admin.groups.resetOffsets('billing', 'latest', { topic: 't' })
    await client
      .producer({ transactionalId: 'till' })
      .transaction(async (transaction) => transaction.send('t', { value: 'x' }))
    await on.sleep(1000)
    const wallMs = Math.round(on.cluster.clock.wallMs() + fixture.node(1).machine.wallSkewMs)
    // Version 3: offset, leader epoch, empty metadata, commit time.
    const commit = new ByteWriter().int16(3).int64(1).int32(-1).int16(0).int64(wallMs)
    const partition = new ByteWriter().int16(1).bytes(utf8('t')).int32(0).finish()
    await store(
      fixture,
      offsetsTopic,
      [Uint8Array.of(0, 1), storedName, partition],
      commit.finish(),
    )
    // Version 0: producer ID and epoch, timeout, the state Empty, no partitions, update and start time.
    const empty = new ByteWriter().int16(0).int64(5000).int16(0).int32(60_000)
    empty.bytes(Uint8Array.of(0)).int32(0).int64(wallMs).int64(-1)
    await store(fixture, transactionsTopic, [Uint8Array.of(0, 0), storedName], empty.finish())

    const groupIds = async () => (await admin.groups.list()).map(({ groupId }) => groupId)
    const transactionalIds = async () =>
      (await admin.transactions.list()).map(({ transactionalId }) => transactionalId)
    const restart = async (): Promise<void> => {
      fixture.restart([1])
      await on.until(() => fixture.replica(1, offsetsTopic)?.state.leader() !== undefined)
      await on.sleep(2000)
    }
    await restart()
    expect(await groupIds()).toEqual(['billing', name])
    expect((await admin.groups.describe(name)).partitions).toMatchObject([{ committed: 1 }])
    expect(await transactionalIds()).toEqual(['till', name])
    expect(await admin.transactions.describe(name)).toMatchObject({ producerId: 5000 })
    expect(await admin.transactions.abort(name)).toBe(false)

    const step = listGroups.plan({ statesFilter: [], typesFilter: [] } as never, {} as never)
    if (!('next' in step)) throw new Error('no operation')
    const next: (outcome: never) => unknown = step.next
    const listed = await client
      .connection()
      .request(nodeId(1), 'list-groups', {}, { timeoutMs: 5000 })
    expect(next(listed as never)).toMatchObject({ response: { groups: [{ groupId: 'billing' }] } })

    await admin.groups.delete(name)
    // No request deletes a transactional ID: it expires.
    await on.sleep(2 * expirationMs)
    await restart()
    expect(await groupIds()).toEqual(['billing'])
    expect(await transactionalIds()).toEqual([])
  }
  await withTieredCluster(1, scenario, settings)
})
