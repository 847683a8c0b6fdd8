/** Tests how Kafka's tools describe and alter configs. */
import { expect, test } from 'vitest'
import { type ConfigResource } from '../../../../../src/protocol/core/api/cluster-admin.ts'
import {
  describeNodeConfig,
  describeTopicConfig,
} from '../../../../../src/config/effective-config.ts'
import { checkConfig } from '../../../../../src/cluster/controller/core/config/check.ts'
import { createdConfigs } from '../../../../../src/protocol/kafka/core/apis/admin/topics.ts'
import { fromKafka } from '../../../../../src/config/kafka-names.ts'
import {
  describeConfigs,
  incrementalAlterConfigs,
  listConfigResources,
} from '../../../../../src/protocol/kafka/core/apis/admin/configs.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { type TopicNames } from '../../../../../src/protocol/core/api/topic-names.ts'
import { settingsWith } from '../../../../golden/controller/controller-harness.ts'
import { runPlan } from './run-plan.ts'

const [boolean, text, int, long, double, list] = [1, 2, 3, 5, 6, 7]
const longMax = '9223372036854775807'

/** Every topic setting of any Kafka release, with its type and default. */
const kafkaSettings: Readonly<Record<string, readonly [number | undefined, string]>> = {
  'cleanup.policy': [list, 'delete'],
  'compression.gzip.level': [int, '-1'],
  'compression.lz4.level': [int, '9'],
  'compression.type': [text, 'producer'],
  'compression.zstd.level': [int, '3'],
  'delete.retention.ms': [long, '86400000'],
  'errors.deadletterqueue.group.enable': [boolean, 'false'],
  'file.delete.delay.ms': [long, '60000'],
  'flush.messages': [long, longMax],
  'flush.ms': [long, longMax],
  'follower.replication.throttled.replicas': [list, ''],
  'index.interval.bytes': [int, '4096'],
  'leader.replication.throttled.replicas': [list, ''],
  'local.retention.bytes': [long, '-2'],
  'local.retention.ms': [long, '-2'],
  'max.compaction.lag.ms': [long, longMax],
  'max.message.bytes': [int, '1048588'],
  'message.downconversion.enable': [boolean, 'true'],
  'message.format.version': [text, '3.0-IV1'],
  'message.timestamp.after.max.ms': [long, '3600000'],
  'message.timestamp.before.max.ms': [long, longMax],
  'message.timestamp.difference.max.ms': [long, longMax],
  'message.timestamp.type': [text, 'CreateTime'],
  'min.cleanable.dirty.ratio': [double, '0.5'],
  'min.compaction.lag.ms': [long, '0'],
  'min.insync.replicas': [int, '1'],
  preallocate: [boolean, 'false'],
  'remote.log.copy.disable': [boolean, 'false'],
  'remote.log.delete.on.disable': [boolean, 'false'],
  'remote.storage.enable': [boolean, 'false'],
  'retention.bytes': [long, '-1'],
  'retention.ms': [long, '604800000'],
  'segment.bytes': [int, '1073741824'],
  'segment.index.bytes': [int, '10485760'],
  'segment.jitter.ms': [long, '0'],
  'segment.ms': [long, '604800000'],
  'unclean.leader.election.enable': [boolean, 'false'],
}

/** Defaults that deliberately differ from Kafka's. */
const sluiceDefaults = {
  'flush.messages': '1', // Records are fsynced before they are acknowledged.
  'min.insync.replicas': '2', // With three replicas.
}

const topic: ConfigResource = { type: 'topic', name: 't' }
const nodeConfig = { nodeId: 1, settings: settingsWith() }

interface Described {
  readonly name: string
  readonly value: string
  readonly configType: number
  readonly synonyms: readonly {
    readonly name: string
    readonly value: string
    readonly source: number
  }[]
}

/** Returns the configs that DescribeConfigs reports for a topic with three replicas, or for broker 1. */
function described(
  configs: Readonly<Record<string, Readonly<Record<string, string>>>>,
  { resource = topic, keys = null as readonly string[] | null } = {},
): readonly Described[] {
  const layers = { configs: new Map(Object.entries(configs)) }
  const entries =
    resource.type === 'topic'
      ? describeTopicConfig(layers, nodeConfig, { name: 't', replicaCount: 3 })
      : describeNodeConfig(layers, nodeConfig)
  const resources = [
    {
      resourceType: resource.type === 'topic' ? 2 : 4,
      resourceName: resource.name,
      configurationKeys: keys,
    },
  ]
  const request = { resources, includeSynonyms: true, includeDocumentation: false }
  const outcome = { ok: true, value: { resources: [{ resource, entries }] } } as const
  const [, last] = runPlan(describeConfigs, request, outcome)
  const { response } = last as {
    readonly response: { readonly results: readonly { readonly configs: readonly Described[] }[] }
  }
  return response.results[0]?.configs ?? []
}

test('every Kafka topic setting is accepted, and described with its type and value', () => {
  const stored = Object.entries(kafkaSettings).map(([kafkaName, [, kafkaValue]]) => {
    const { name, value } = fromKafka('topic', { name: kafkaName, value: kafkaValue })
    const checked = checkConfig(topic, name, value)
    return [name, checked.ok ? checked.value : checked.message]
  })
  const shown = described({ 'topic/t': Object.fromEntries(stored) as Record<string, string> })
  const rows = shown.map(({ name, value, configType }) => [name, [configType, value]])
  // The topic has three replicas.
  expect(Object.fromEntries(rows)).toEqual({ ...kafkaSettings, 'min.insync.replicas': [int, '1'] })
})

test('defaults match Kafka’s, apart from the listed exceptions', () => {
  const different = described({}).filter(({ name, value }) => kafkaSettings[name]?.[1] !== value)
  expect(Object.fromEntries(different.map(({ name, value }) => [name, value]))).toEqual(
    sluiceDefaults,
  )
})

test('synonyms list the overridden values under Kafka’s names', () => {
  const configs = {
    'topic/t': { 'cleanup.policy': 'compact' },
    'broker/1': { 'log.cleanup.policy': 'delete,compact' },
  }
  const keys = ['cleanup.policy']
  expect(described(configs, { keys })).toMatchObject([
    {
      value: 'compact',
      synonyms: [
        { name: 'cleanup.policy', value: 'compact', source: 1 },
        { name: 'log.cleanup.policy', value: 'delete,compact', source: 2 },
        { name: 'log.cleanup.policy', value: 'delete', source: 5 },
      ],
    },
  ])
  expect(described(configs, { keys: [] })).toEqual(described(configs))
})

test.each([
  ['min.insync.replicas', {}, '2'],
  ['min.insync.replicas', { 'cluster/': { 'min.insync.replicas': '1' } }, '1'],
  ['min.insync.replicas', { 'topic/t': { 'min.insync.replicas': '7' } }, '7'],
])('%s with %j reads back as %s', (name, configs, value) => {
  expect(described(configs, { keys: [name] })[0]?.value).toBe(value)
})

const [appends, subtracts] = [2, 3]

test.each([
  ['cleanup.policy', appends, 'compact', 'delete,compact'],
  ['cleanup.policy', appends, 'delete', 'delete'],
  ['cleanup.policy', subtracts, 'delete', ''],
  ['leader.replication.throttled.replicas', appends, '0:1', '0:1'],
  ['retention.ms', appends, '1', undefined],
])(
  '%s: operation %i with %s applies to the effective value',
  (name, configOperation, value, after) => {
    const entries = describeTopicConfig({ configs: new Map() }, nodeConfig, {
      name: 't',
      replicaCount: 3,
    })
    const resources = [
      { resourceType: 2, resourceName: 't', configs: [{ name, configOperation, value }] },
    ]
    const outcome = { ok: true, value: { resources: [{ resource: topic, entries }] } } as const
    const [, next] = runPlan(incrementalAlterConfigs, { resources, validateOnly: false }, outcome)
    const { request } = next as { readonly request: { readonly resources: readonly unknown[] } }
    const edit = configOperation === appends ? { append: value } : { subtract: value }
    const inherited = name === 'cleanup.policy' ? 'delete' : ''
    const changes = [{ key: name, value: after, inherited, ...edit }]
    expect(request.resources).toEqual(after === undefined ? [] : [{ resource: topic, changes }])
  },
)

test('CreateTopics returns the same configs as DescribeConfigs', () => {
  const configs = { 'cluster/': { 'log.retention.ms': '5' }, 'topic/t': { 'segment.ms': '7' } }
  const entries = describeNodeConfig({ configs: new Map(Object.entries(configs)) }, nodeConfig)
  const brokerConfigs = {
    ok: true,
    value: { resources: [{ resource: { type: 'broker', name: '1' }, entries }] },
  } as const
  const newTopic = { name: 't', configs: configs['topic/t'] }
  const returned =
    createdConfigs(newTopic, { name: 't', replicationFactor: 3 }, brokerConfigs).configs ?? []
  const row = ({ name, value }: { readonly name: string; readonly value: string | null }) => [
    name,
    value,
  ]
  expect(returned.map(row)).toEqual(described(configs).map(row))
  const rejected = { ok: false, code: 'CLUSTER_AUTHORIZATION_FAILED', message: '' } as const
  expect(createdConfigs(newTopic, { name: 't' }, rejected)).toEqual({
    configs: null,
    topicConfigErrorCode: 29,
  })
})

test.each([
  ['loggers', 8, 0],
  ['client metrics', 16, 0],
  ['groups', 32, 0],
  ['unknown resource types', 3, 42],
])('%s (%i) have no configs, and describing them returns error %i', (_, type, code) => {
  const resources = [{ resourceType: type, resourceName: 'x', configurationKeys: null }]
  const request = { resources, includeSynonyms: false, includeDocumentation: false }
  const emptyOutcome = { ok: true, value: { resources: [] } } as const
  expect(runPlan(describeConfigs, request, emptyOutcome).at(-1)).toMatchObject({
    response: { results: [{ resourceType: type, errorCode: code, configs: [] }] },
  })
})

test('ListConfigResources lists the groups whose configs the caller may describe', () => {
  const topics: TopicNames = {
    idOf: () => undefined,
    nameOf: () => undefined,
    configuredGroups: () => ['billing', 'secret'],
    rejectionTo: (_, { name }) =>
      name === 'secret' ? reject('GROUP_AUTHORIZATION_FAILED', 'denied') : undefined,
  }
  const metadata = { ok: true, value: { topics: [], brokers: [{ id: 1 }] } } as const
  const [, step] = runPlan(listConfigResources, { resourceTypes: [32] }, metadata, { topics })
  expect(step).toEqual({
    response: { errorCode: 0, configResources: [{ resourceName: 'billing', resourceType: 32 }] },
  })
})
