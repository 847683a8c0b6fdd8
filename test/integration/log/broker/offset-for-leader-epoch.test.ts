/** Tests OffsetForLeaderEpoch, and the epochs that ListOffsets returns. */
import { expect, test } from 'vitest'
import { epoch, partitionIndex, type TopicId } from '../../../../src/base/id.ts'
import { type LeaderEpochEnd } from '../../../../src/protocol/core/api/offset-for-leader-epoch.ts'
import {
  listOffsets,
  offsetForLeaderEpoch,
} from '../../../../src/protocol/kafka/core/apis/partition-offsets.ts'
import { type KafkaApi } from '../../../../src/protocol/kafka/core/apis/plan.ts'
import { batchOf, withBrokers, type BrokerFixture } from './broker-fixture.ts'

async function endsOf(
  fixture: BrokerFixture,
  of: { readonly on: number; readonly topicId: TopicId; readonly epochs: readonly number[] },
): Promise<readonly (LeaderEpochEnd['end'] | string)[]> {
  const { topicId, epochs } = of
  const partitions = epochs.map((requested) => ({
    topicId,
    partition: partitionIndex(0),
    epoch: epoch(requested),
  }))
  const outcome = await fixture.request(of.on, 'offset-for-leader-epoch', { partitions })
  if (!outcome.ok) throw new Error(outcome.message)
  return outcome.value.partitions.map(({ error, end }) => error?.code ?? end)
}

test('an epoch ends at the first record of a later epoch, and the last one at the log end offset', async () => {
  await withBrokers(3, async (fixture) => {
    const topicId = await fixture.topic('t', [1, 2, 3])
    const first = (await fixture.describe('t')).leaderEpoch
    for (let count = 0; count < 3; count++) await fixture.produce(1, topicId)
    fixture.cluster.stop(fixture.node(1), 'kill')
    await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
    const second = (await fixture.describe('t')).leaderEpoch
    expect(second).toBeGreaterThan(first)
    await fixture.produce(2, topicId)
    expect(await endsOf(fixture, { on: 2, topicId, epochs: [first, second, second + 1] })).toEqual([
      { epoch: first, endOffset: 3 },
      { epoch: second, endOffset: 4 },
      undefined,
    ])
    expect(await endsOf(fixture, { on: 3, topicId, epochs: [first] })).toEqual([
      'NOT_LEADER_OR_FOLLOWER',
    ])
  })
})

test('an offset and the epoch beside it describe the same record', async () => {
  await withBrokers(3, async (fixture) => {
    const topicId = await fixture.topic('t', [1, 2, 3])
    await fixture.produce(1, topicId, { bytes: batchOf(['a', 'b'], 500) })
    fixture.cluster.stop(fixture.node(1), 'kill')
    await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
    await fixture.sleep(500)
    const current = (await fixture.describe('t')).leaderEpoch
    const viaKafka = async (api: KafkaApi, partitions: readonly object[]): Promise<unknown> => {
      const all = partitions.map((one) => ({
        partition: 0,
        partitionIndex: 0,
        currentLeaderEpoch: -1,
        ...one,
      }))
      const request = { topics: [{ name: 't', topic: 't', partitions: all }] }
      const step = api.plan(request as never, { topics: { idOf: () => topicId } } as never)
      if (!('operation' in step)) throw new Error('no operation')
      const next: (outcome: never) => unknown = step.next
      return next((await fixture.request(2, step.operation, step.request)) as never)
    }
    const responseOf = (...partitions: object[]): object => ({
      response: { topics: [{ partitions }] },
    })
    const at = (...timestamps: number[]): object[] => timestamps.map((timestamp) => ({ timestamp }))
    const [latest, earliest, maxTimestamp, earliestLocal] = [-1, -2, -3, -4]
    const old = { offset: 0, leaderEpoch: 0 }

    // One request each, because a request may name a partition only once.
    for (const [timestamp, expected] of [
      [earliest, old],
      [earliestLocal, old],
      [maxTimestamp, old],
      [100, old],
      [latest, { offset: 2, leaderEpoch: current }],
      [600, { offset: -1, leaderEpoch: -1 }],
    ] as const)
      expect(await viaKafka(listOffsets, at(timestamp))).toMatchObject(responseOf(expected))
    expect(
      await viaKafka(offsetForLeaderEpoch, [{ leaderEpoch: current }, { leaderEpoch: -1 }]),
    ).toMatchObject(
      responseOf(
        { leaderEpoch: current, endOffset: 2 },
        { errorCode: 0, leaderEpoch: -1, endOffset: -1 },
      ),
    )
    await fixture.produce(2, topicId, { bytes: batchOf(['c'], 700) })
    expect(await viaKafka(listOffsets, at(600))).toMatchObject(
      responseOf({ offset: 2, leaderEpoch: current }),
    )
  })
})
