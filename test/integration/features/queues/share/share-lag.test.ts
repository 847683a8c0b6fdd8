/** Tests the lag of a share group whose records were deleted before it consumed them. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { TransportFault } from '../../../../../src/ports/fault.ts'
import { type Interceptor, interceptedTransport } from '../../../client/start-cluster.ts'
import { type BrokerFixture, withBrokers } from '../../../log/broker/broker-fixture.ts'

const groupId = 'g'
const partition = partitionIndex(0)

test('the lag excludes deleted records, and is absent if the log start offset is unavailable', async () => {
  let failsEarliest = false
  const interceptor: Interceptor = async (api, forward, request) => {
    if (failsEarliest && api === 'list-offsets' && JSON.stringify(request).includes('earliest'))
      throw new TransportFault('disconnected', 'the connection is reset')
    return forward()
  }
  const scenario = async (fixture: BrokerFixture): Promise<void> => {
    await fixture.request(1, 'find-coordinator', { type: 'group', keys: [groupId] })
    await fixture.sleep(500)
    const coordinator = await fixture.leaderOf('__consumer_offsets')
    const leader = 3 - coordinator
    const topicId = await fixture.topic('jobs', [leader])
    await fixture.produce(leader, topicId, { values: ['0', '1', '2'] })
    const partitions = [{ topicId, partition, startOffset: offset(0) }]
    expect(
      await fixture.request(coordinator, 'alter-share-offsets', { groupId, partitions }),
    ).toMatchObject({ ok: true })
    await fixture.request(leader, 'delete-records', {
      partitions: [{ topicId, partition, before: offset(2) }],
      waitMsMax: 5000,
    })
    const lags = async () => {
      const described = await fixture.request(coordinator, 'describe-share-offsets', { groupId })
      return described.ok ? described.value.partitions.map(({ lag }) => lag) : described
    }
    expect(await lags()).toEqual([1])
    failsEarliest = true
    expect(await lags()).toEqual([undefined])
  }
  const settings = {
    'offsets.topic.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
  }
  await withBrokers(2, scenario, settings, (_, __, ports) => ({
    ...ports,
    transport: interceptedTransport(ports.transport, interceptor),
  }))
})
