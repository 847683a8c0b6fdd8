/** Tests mirrors of sources with older defaults, tiered storage, a replica selector or OAuth. */
import { expect, test } from 'vitest'
import { textOf } from '../../../../src/base/bytes.ts'
import { planConfigs } from '../../../../src/features/mirrors/core/configs.ts'
import { errorNumbers } from '../../../../src/protocol/kafka/core/error-numbers.ts'
import { sourceErrorMessage } from '../../../../src/features/mirrors/broker/compare-histories.ts'
import { withKafkaSource } from './mirror-fixture.ts'

const long = '9223372036854775807'
const unlimited = String(Number.MAX_SAFE_INTEGER)

test.each<[string, Record<string, string>, Record<string, string>, object]>([
  ['2.8', { difference: long }, {}, { after: unlimited }],
  ['2.8 with a limit', {}, { difference: '9' }, { after: '9', before: '9' }],
  ['3.9', { difference: long, after: long, before: long }, {}, { after: unlimited }],
  ['3.9 with both', { before: long }, { difference: '9', after: '5' }, { after: '5', before: '9' }],
  ['4.0', { after: '3600000', before: long }, {}, { after: '3600000' }],
])('a mirror topic accepts the timestamps that Kafka %s accepts', (_, defaults, own, expected) => {
  const described = Object.entries({ ...defaults, ...own }).map(([key, value]) => ({
    name: `message.timestamp.${key}.max.ms`,
    value,
    configSource: key in own ? 1 : 5,
  }))
  const { configs, skipped } = planConfigs('orders', described)
  const limits = configs
    .map(({ key, value }) => [key.split('.')[2], value])
    .filter(([key]) => key !== 'difference')
  expect([Object.fromEntries(limits), skipped]).toEqual([expected, []])
})

test.each([
  ['CLUSTER_AUTHORIZATION_FAILED', 2, /needs the ClusterAction permission/],
  ['TOPIC_AUTHORIZATION_FAILED', 3, /needs the Read permission/],
  ['FENCED_LEADER_EPOCH', 8, /until a reassignment/],
  ['FENCED_LEADER_EPOCH', 9, /FENCED_LEADER_EPOCH$/],
] as const)('%s from a source with API version %i is explained', (name, version, message) => {
  expect(sourceErrorMessage(errorNumbers[name], { maxVersion: () => version })).toMatch(message)
})

test('a partition says why it waits when the source sends no records or redirects fetches', async () => {
  await withKafkaSource(1, async (fixture) => {
    fixture.fill(fixture.log(), 3)
    fixture.kafka.partitionBytesMax = 0
    await fixture.start({ syncMs: 10_000 })
    const awaitReason = async (reason: string): Promise<unknown> =>
      fixture.eventually(async () => {
        const { topics } = await fixture.mirrors.describe()
        return topics[0]?.partitions[0]?.message?.includes(reason)
      })
    await fixture.brokers.sleep(30_000)
    await awaitReason('remote.fetch.max.wait.ms')
    fixture.kafka.partitionBytesMax = Infinity
    fixture.kafka.preferredReadReplica = 2
    await awaitReason('replica.selector.class')
    fixture.kafka.preferredReadReplica = undefined
    await fixture.awaitState('caught-up')
    expect(await fixture.differences()).toEqual([])
  })
})

test('SASL extensions reach the source', async () => {
  await withKafkaSource(1, async (fixture) => {
    const extensions = [{ name: 'logicalCluster', value: 'lkc-1' }]
    const login = { mechanism: 'OAUTHBEARER', username: 'a', password: 'b', extensions } as const
    const sent = (): string => textOf(fixture.kafka.lastAuthBytes)
    fixture.fill(fixture.log(), 1)
    await expect(fixture.start({ credentials: { ...login, mechanism: 'PLAIN' } })).rejects.toThrow(
      /needs the mechanism OAUTHBEARER/,
    )
    await expect(fixture.start({ login } as object)).rejects.toThrow(/login.*credentials/)
    expect((await fixture.start({ credentials: login })).problems).toEqual([])
    // A status request connects with the stored settings.
    fixture.kafka.lastAuthBytes = new Uint8Array(0)
    await fixture.awaitState('caught-up')
    expect(sent()).toContain('\u0001logicalCluster=lkc-1\u0001')
  })
})
