/** Tests how the controller validates and stores dynamic configs and quotas, and their order of precedence. */
import { expect, test } from 'vitest'
import { type ConfigResource } from '../../../../../src/protocol/core/api/cluster-admin.ts'
import { describeQuotas, effectiveQuota } from '../../../../../src/config/client-quotas.ts'
import { describeTopicConfig, topicConfig } from '../../../../../src/config/effective-config.ts'
import {
  ControllerHarness,
  settingsWith,
} from '../../../../golden/controller/controller-harness.ts'

const topic: ConfigResource = { type: 'topic', name: 't' }
const broker: ConfigResource = { type: 'broker', name: '1' }
const cluster: ConfigResource = { type: 'cluster', name: '' }

function withTopic(): ControllerHarness {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  harness.create('t')
  return harness
}

function codeOf(
  harness: ControllerHarness,
  resource: ConfigResource,
  key: string,
  value?: string,
): string {
  const outcome = harness.configure(resource, key, value)
  return outcome.ok ? (outcome.value.resources[0]?.error?.code ?? 'ok') : outcome.code
}

test('config precedence is topic, then broker, then cluster, then the configuration file', () => {
  const harness = withTopic()
  const nodeConfig = { nodeId: 1, settings: settingsWith({ 'message.max.bytes': 2000 }) }
  const value = (): number => topicConfig(harness.image(), nodeConfig, 't')['max.message.bytes']
  expect(value()).toBe(2000)
  harness.configure(cluster, 'message.max.bytes', '3000')
  expect(value()).toBe(3000)
  harness.configure(broker, 'message.max.bytes', '4000')
  expect(value()).toBe(4000)
  harness.configure(topic, 'max.message.bytes', '5000')
  expect(value()).toBe(5000)
  const described = describeTopicConfig(harness.image(), nodeConfig, { name: 't', replicaCount: 1 })
  expect(described.find(({ key }) => key === 'max.message.bytes')).toMatchObject({
    value: '5000',
    source: 'topic',
  })
  harness.configure(topic, 'max.message.bytes')
  expect(value()).toBe(4000)
})

test('a client uses its own quotas and falls back to the default client quotas', () => {
  const harness = withTopic()
  const client: ConfigResource = { type: 'client', name: 'billing/eu' }
  expect(codeOf(harness, client, 'producer_byte_rate', '1000')).toBe('ok')
  expect(codeOf(harness, { type: 'client', name: '' }, 'producer_byte_rate', '50')).toBe('ok')
  expect(codeOf(harness, { type: 'client', name: '' }, 'consumer_byte_rate', '70')).toBe('ok')
  expect(codeOf(harness, client, 'consumer_byte_rate', '0')).toBe('INVALID_CONFIG')
  expect(codeOf(harness, client, 'connection_creation_rate', '10')).toBe('INVALID_CONFIG')
  const rateOf = (clientId: string): number | undefined =>
    effectiveQuota(harness.image(), { user: 'ann', clientId }, 'producer_byte_rate')?.value
  expect(rateOf('billing/eu')).toBe(1000)
  expect(rateOf('other')).toBe(50)
  expect(describeQuotas(harness.image(), { type: 'client', name: 'billing/eu' })).toMatchObject([
    { key: 'producer_byte_rate', value: '1000', source: 'client' },
    { key: 'consumer_byte_rate', value: '70', source: 'cluster' },
  ])
})

test('users, user and client ID pairs, and IP addresses accept the same quotas as in Kafka', () => {
  const harness = withTopic()
  const ann: ConfigResource = { type: 'user', name: 'ann' }
  const address: ConfigResource = { type: 'ip', name: '10.0.0.1' }
  expect(codeOf(harness, ann, 'request_percentage', '12.5')).toBe('ok')
  expect(codeOf(harness, { ...ann, clientId: '' }, 'controller_mutation_rate', '0.5')).toBe('ok')
  expect(codeOf(harness, address, 'connection_creation_rate', '10')).toBe('ok')
  expect(codeOf(harness, address, 'connection_creation_rate', '0.5')).toBe('INVALID_CONFIG')
  expect(codeOf(harness, address, 'producer_byte_rate', '10')).toBe('INVALID_CONFIG')
  const invalid: readonly ConfigResource[] = [
    { type: 'ip', name: 'example.org' },
    { type: 'ip', name: '0:0:0:0:0:0:0:1' },
    { type: 'client', name: 'a', clientId: 'b' },
    { type: 'topic', name: 't', clientId: 'b' },
    { type: 'user', name: 'a'.repeat(40_000) },
  ]
  for (const resource of invalid)
    expect(codeOf(harness, resource, 'producer_byte_rate', '10')).toBe('INVALID_REQUEST')
  expect(describeQuotas(harness.image(), { type: 'user', name: 'ann' })).toMatchObject([
    { key: 'request_percentage', value: '12.5', source: 'user' },
  ])
  expect([...harness.image().quotas.keys()].toSorted()).toEqual([
    'ip/10.0.0.1',
    'user/ann',
    'user/ann/client/',
  ])
  expect(codeOf(harness, address, 'connection_creation_rate')).toBe('ok')
  expect(harness.image().quotas.has('ip/10.0.0.1')).toBe(false)
})

test('replication throttles are accepted in the format of Kafka’s tools', () => {
  const harness = withTopic()
  for (const end of ['leader', 'follower']) {
    const [rate, replicas] = ['rate', 'replicas'].map(
      (one) => `${end}.replication.throttled.${one}`,
    )
    const of = (resource: ConfigResource, key = '', value?: string): string =>
      codeOf(harness, resource, key, value)
    expect(of(broker, rate)).toBe('ok')
    expect(of(broker, rate, '9223372036854775807')).toBe('ok')
    expect(of(cluster, rate, '50000000')).toBe('ok')
    expect(of(broker, rate, '0')).toBe('INVALID_CONFIG')
    expect(of(topic, rate, '1000')).toBe('INVALID_CONFIG')
    for (const value of ['*', '0:1,0:2,12:1001', '']) expect(of(topic, replicas, value)).toBe('ok')
    for (const value of ['0', '0:1;0:2', 'all', '0:-1'])
      expect(of(topic, replicas, value)).toBe('INVALID_CONFIG')
    expect(of(topic, replicas)).toBe('ok')
  }
})

test('an unknown key, an invalid value, a static key and an unknown resource are rejected', () => {
  const harness = withTopic()
  expect(codeOf(harness, topic, 'nonsense', '1')).toBe('INVALID_CONFIG')
  expect(codeOf(harness, topic, 'nonsense')).toBe('INVALID_CONFIG')
  expect(codeOf(harness, topic, 'flush', 'never')).toBe('INVALID_CONFIG')
  expect(codeOf(harness, topic, 'segment.bytes', '12')).toBe('INVALID_CONFIG')
  expect(codeOf(harness, broker, 'node.id', '7')).toBe('INVALID_CONFIG')
  expect(codeOf(harness, broker, 'min.insync.replicas', '1')).toBe('INVALID_CONFIG')
  expect(codeOf(harness, { type: 'topic', name: 'x' }, 'flush', 'ack')).toBe(
    'UNKNOWN_TOPIC_OR_PARTITION',
  )
  expect(codeOf(harness, { type: 'broker', name: '9' }, 'fetch.max.bytes', '4096')).toBe(
    'BROKER_ID_NOT_REGISTERED',
  )
  expect(codeOf(harness, { type: 'cluster', name: 'x' }, 'fetch.max.bytes', '4096')).toBe(
    'INVALID_REQUEST',
  )
  expect([...harness.image().configs.values()]).toEqual([{ 'sluice.json.key.order': 'sorted' }])
})

test('a minimum compaction lag above the maximum is rejected on create and on alter', () => {
  const harness = withTopic()
  const created = harness.create('lags', {
    configs: { 'min.compaction.lag.ms': '10', 'max.compaction.lag.ms': '5' },
  })
  expect(JSON.stringify(created)).toContain('min.compaction.lag.ms (10) must not exceed')
  expect(harness.image().topicIds.has('lags')).toBe(false)
  expect(codeOf(harness, topic, 'max.compaction.lag.ms', '5')).toBe('ok')
  expect(codeOf(harness, topic, 'min.compaction.lag.ms', '6')).toBe('INVALID_CONFIG')
  expect(codeOf(harness, topic, 'max.compaction.lag.ms')).toBe('ok')
  expect(codeOf(harness, topic, 'min.compaction.lag.ms', '6')).toBe('ok')
})

test('a config set at the wrong level gets its synonym as a suggestion', () => {
  const harness = withTopic()
  const responseOf = (resource: ConfigResource, key: string): string =>
    JSON.stringify(harness.configure(resource, key, '5000'))
  expect(responseOf(topic, 'message.max.bytes')).toContain('did you mean max.message.bytes?')
  expect(responseOf(cluster, 'max.message.bytes')).toContain('did you mean message.max.bytes?')
  expect(responseOf(cluster, 'segment.ms')).toContain('did you mean log.roll.ms?')
})

test('an unchanged value writes no record', () => {
  const harness = withTopic()
  expect(codeOf(harness, topic, 'flush', 'interval')).toBe('ok')
  expect(codeOf(harness, topic, 'flush', ' interval ')).toBe('ok')
  expect(harness.records()).toEqual([])
})

test('one invalid key rejects all changes to the resource', () => {
  const harness = withTopic()
  harness.request('alter-configs', {
    validateOnly: false,
    resources: [
      {
        resource: topic,
        changes: [
          { key: 'flush', value: 'interval' },
          { key: 'nonsense', value: '1' },
        ],
      },
    ],
  })
  expect([...harness.image().configs.values()]).toEqual([{ 'sluice.json.key.order': 'sorted' }])
})

test.each([cluster, broker])(
  'max.connections.per.ip=0 needs overrides, for a $type',
  (resource) => {
    const harness = withTopic()
    const [limit, overrides] = ['max.connections.per.ip', 'max.connections.per.ip.overrides']
    expect(codeOf(harness, resource, limit, '0')).toBe('INVALID_CONFIG')
    expect(codeOf(harness, resource, overrides, '10.0.0.5:100')).toBe('ok')
    expect(codeOf(harness, resource, limit, '0')).toBe('ok')
    expect(codeOf(harness, resource, overrides)).toBe('INVALID_CONFIG')
    expect(codeOf(harness, resource, limit)).toBe('ok')
    expect(codeOf(harness, resource, overrides)).toBe('ok')
  },
)
