/**
 * A log in a failed directory rejects appends immediately, and its end offset stays at committed records. These tests
 * check that such an append is not mistaken for a committed one.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { incarnationId, nodeId, offset, partitionIndex } from '../../../../../src/base/id.ts'
import { restoreKey } from '../../../../../src/config/record-origins.ts'
import { batchOf, withBrokers, type BrokerFixture } from '../broker-fixture.ts'

const partition = partitionIndex(0)

/**
 * Runs a test on a broker that leads topic `t` in a failed directory. The broker is partitioned from the others, so it
 * cannot report the failure and remains the leader.
 */
async function onFailedLeader(
  configs: Readonly<Record<string, string>>,
  work: (fixture: BrokerFixture) => Promise<void>,
  beforeFailure?: (fixture: BrokerFixture) => Promise<void>,
): Promise<void> {
  await withBrokers(
    3,
    async (fixture) => {
      await fixture.topic('t', [1], configs)
      await fixture.topic('spare', [1]) // Lands in the other directory.
      const neighbour = await fixture.topic('neighbour', [1])
      await beforeFailure?.(fixture)
      const home = present(fixture.replica(1, 't'), 'a replica').log.directory()
      for (const other of ['node-2', 'node-3']) {
        fixture.cluster.network.links.cut('node-1', other)
        fixture.cluster.network.links.cut(other, 'node-1')
      }
      const fault = { on: 'write', code: 'io', afterCount: 0, isPersistent: true } as const
      fixture.node(1).machine.disk.faults.inject({ ...fault, pathPrefix: `${home.path}/` })
      await fixture.produce(1, neighbour)
      expect(home.state()).toBe('offline')
      expect(fixture.replica(1, 't')?.state.leader()).toBeDefined()
      await work(fixture)
    },
    { 'log.dirs': '/data,/more' },
  )
}

// Simulator seed 179828781393931, scenario `transactions`.
test('a marker that the log rejected is not reported as written', async () => {
  await onFailedLeader({}, async (fixture) => {
    const topics = [{ topic: 't', partitions: [partition] }]
    const marker = { producerId: 7, producerEpoch: 1, isCommit: true, coordinatorEpoch: 0, topics }
    const broker = {
      brokerId: nodeId(2),
      incarnationId: incarnationId('A'.repeat(22)),
      directoryIds: [],
    }
    const hello = { protocolMin: 1, protocolMax: 1, clientId: 'coordinator', features: [], broker }
    expect(
      await fixture.request(1, 'write-transaction-markers', { markers: [marker] }, { hello }),
    ).toMatchObject({ value: { failed: [{ topic: 't', error: { code: 'REQUEST_TIMED_OUT' } }] } })
  })
})

test.each([
  ['records', { records: [batchOf(['old'])] }],
  ['the final request', { records: [], finalStart: offset(0) }],
  ['records with the final request', { records: [batchOf(['old'])], finalStart: offset(0) }],
])('a restore gets an unknown outcome when the log rejects %s', async (_, what) => {
  const restore = async (fixture: BrokerFixture, fields: typeof what): Promise<unknown> => {
    const { topicId } = present(fixture.replica(1, 't'), 'a replica')
    const request = { topicId, partition, reached: offset(0), ...fields }
    return fixture.request(1, 'restore-records', request)
  }
  await onFailedLeader(
    { [restoreKey]: 'backup' },
    async (fixture) => {
      expect(await restore(fixture, what)).toMatchObject({ code: 'UNKNOWN_OUTCOME' })
    },
    // The final request appends nothing to an empty log.
    async (fixture) => {
      if (what.records.length > 0) return
      expect(await restore(fixture, { records: [batchOf(['old'])] })).toMatchObject({ ok: true })
    },
  )
})
