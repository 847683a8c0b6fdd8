/** Tests the precedence of topic, broker, cluster and static configs. */
import { expect, test } from 'vitest'
import {
  describeNodeConfig,
  describeTopicConfig,
  dynamicSetting,
  minInsyncReplicas,
  topicConfig,
} from '../../../src/config/effective-config.ts'
import { settingsWith } from '../../golden/controller/controller-harness.ts'

function layers(configs: Readonly<Record<string, Readonly<Record<string, string>>>>): {
  readonly configs: ReadonlyMap<string, Readonly<Record<string, string>>>
} {
  return { configs: new Map(Object.entries(configs)) }
}

test('without dynamic configs the static settings apply, and each value reports its source', () => {
  const node = { nodeId: 1, settings: settingsWith({ 'fetch.max.bytes': 4096 }) }
  expect(dynamicSetting(layers({}), node, 'fetch.max.bytes')).toBe(4096)
  const described = describeNodeConfig(layers({ 'broker/1': { 'num.partitions': '3' } }), node)
  const entry = (key: string): unknown => described.find((candidate) => candidate.key === key)
  expect(entry('fetch.max.bytes')).toMatchObject({ value: '4096', source: 'static' })
  expect(entry('num.partitions')).toMatchObject({ value: '3', source: 'broker' })
  expect(entry('node.id')).toMatchObject({ source: 'default', isReadOnly: true })
})

test('a broker config applies only to that broker', () => {
  const two = layers({ 'broker/2': { 'fetch.max.bytes': '9000' } })
  const of = (nodeId: number): number =>
    dynamicSetting(two, { nodeId, settings: settingsWith() }, 'fetch.max.bytes')
  expect(of(2)).toBe(9000)
  expect(of(1)).toBe(settingsWith()['fetch.max.bytes'])
})

test('min.insync.replicas never comes from a node’s config file, so all nodes agree on it', () => {
  const node = { nodeId: 1, settings: settingsWith({ 'min.insync.replicas': 1 }) }
  expect(minInsyncReplicas(layers({}), { name: 't', replicaCount: 3 })).toBe(2)
  expect(topicConfig(layers({}), node, 't')['min.insync.replicas']).toBe(-1)
  const inCluster = layers({ 'cluster/': { 'min.insync.replicas': '3' } })
  expect(minInsyncReplicas(inCluster, { name: 't', replicaCount: 3 })).toBe(3)
  const described = describeTopicConfig(inCluster, node, { name: 't', replicaCount: 3 })
  expect(described.find(({ key }) => key === 'min.insync.replicas')).toMatchObject({
    value: '3',
    source: 'cluster',
  })
})

test('a stored value that this release rejects falls back to the default', () => {
  const odd = layers({ 'topic/t': { 'segment.bytes': 'many' } })
  const node = { nodeId: 1, settings: settingsWith() }
  expect(topicConfig(odd, node, 't')['segment.bytes']).toBe(settingsWith()['log.segment.bytes'])
})
