/** Tests that a config is validated the same way whether it arrives through the SDK or the Kafka protocol. */
import { expect, test } from 'vitest'
import {
  type ConfigResource,
  type CreateTopicsRequest,
} from '../../../../../src/protocol/core/api/cluster-admin.ts'
import { settings } from '../../../../../src/config/settings.ts'
import {
  isList,
  toController,
  typeOf,
} from '../../../../../src/protocol/kafka/core/apis/admin/config-names.ts'
import { createTopics } from '../../../../../src/protocol/kafka/core/apis/admin/topics.ts'
import { ControllerHarness } from '../../../../golden/controller/controller-harness.ts'
import { runPlan } from '../../../protocol/kafka/core/run-plan.ts'

/** The controller gives every new topic this config. */
const keyOrder = { 'sluice.json.key.order': 'sorted' }

const protocols = ['the SDK', 'the Kafka protocol'] as const
type Protocol = (typeof protocols)[number]

const names: Readonly<Record<ConfigResource['type'], string>> = {
  topic: 't',
  broker: '1',
  cluster: '',
  group: 'g',
  client: 'c',
  user: 'ann',
  ip: '10.0.0.1',
}
const types = Object.keys(names) as ConfigResource['type'][]

function withTopic(): ControllerHarness {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  harness.create('t')
  return harness
}

/** Creates the topic `new` with one config, and returns the error code or `ok`. */
function create(
  harness: ControllerHarness,
  protocol: Protocol,
  name: string,
  value: string,
): string {
  const topic = { name: 'new', numPartitions: 1, replicationFactor: 1, assignments: [] }
  const requested = { topics: [{ ...topic, configs: [{ name, value }] }], validateOnly: false }
  const [request] = runPlan(createTopics, requested, {
    ok: true,
    value: { topics: [{ name: 'new' }] },
  })
  const configs =
    protocol === 'the SDK' ? { [name]: value } : (request as CreateTopicsRequest).topics[0]?.configs
  const outcome = harness.create('new', { configs: configs ?? {} })
  return outcome.ok ? (outcome.value.topics[0]?.error?.code ?? 'ok') : outcome.code
}

function alter(
  harness: ControllerHarness,
  protocol: Protocol,
  type: ConfigResource['type'],
  config: { readonly name: string; readonly value: string | null },
): string {
  const { name, value } = protocol === 'the SDK' ? config : toController(type, config)
  const outcome = harness.configure({ type, name: names[type] }, name, value ?? undefined)
  return outcome.ok ? (outcome.value.resources[0]?.error?.code ?? 'ok') : outcome.code
}

const inherited = ['constructor', '__proto__', 'toString', 'hasOwnProperty']

test.each(protocols)(
  'Object.prototype members are not valid config keys through %s',
  (protocol) => {
    const harness = withTopic()
    for (const name of [...inherited, 'listener.name.client.constructor']) {
      expect(create(harness, protocol, name, '1'), name).toBe('INVALID_CONFIG')
      for (const type of types) {
        for (const value of ['1', null])
          expect(alter(harness, protocol, type, { name, value }), `${type} ${name}`).toBe(
            'INVALID_CONFIG',
          )
        expect([typeOf(type, name), isList(type, name)]).toEqual([0, false])
      }
    }
  },
)

test.each(inherited)('a topic may be named %s', (name) => {
  const harness = withTopic()
  harness.create(name, { configs: { 'retention.ms': '5' } })
  expect(harness.image().configs.get(`topic/${name}`)).toEqual({ 'retention.ms': '5', ...keyOrder })
})

test.each([
  ['flush.messages', '1', { flush: 'ack' }],
  ['flush.messages', '9223372036854775807', { flush: 'interval' }],
  ['flush.messages', '10000', { flush: 'interval', 'flush.messages': '10000' }],
  ['flush', 'ack', { flush: 'ack' }],
  ['flush.ms', '1000', { 'flush.ms': '1000' }],
  ['segment.bytes', '14', { 'segment.bytes': String(settings['log.segment.bytes'].min) }],
  [
    'max.message.bytes',
    '2147483647',
    { 'max.message.bytes': String(settings['message.max.bytes'].max) },
  ],
])('a topic accepts %s=%s through every protocol', (name, value, stored) => {
  for (const protocol of protocols) {
    const harness = withTopic()
    expect(create(harness, protocol, name, value)).toBe('ok')
    expect(alter(harness, protocol, 'topic', { name, value })).toBe('ok')
    expect(harness.image().configs.get('topic/new')).toEqual({ ...stored, ...keyOrder })
    expect(harness.image().configs.get('topic/t')).toEqual({ ...stored, ...keyOrder })
    expect(alter(harness, protocol, 'topic', { name, value: null })).toBe('ok')
    expect(harness.image().configs.get('topic/t') ?? {}).toEqual(keyOrder)
  }
})

test.each([
  ['flush', 'ack', { flush: 'ack' }],
  ['flush', 'interval', { flush: 'interval' }],
  ['flush', null, {}],
  ['flush.messages', '1', { flush: 'ack' }],
  ['flush.messages', '7', { flush: 'interval', 'flush.messages': '7' }],
])('setting %s to %s leaves no earlier flush.messages behind', (name, value, stored) => {
  const harness = withTopic()
  alter(harness, 'the Kafka protocol', 'topic', { name: 'flush.messages', value: '10000' })
  expect(alter(harness, 'the SDK', 'topic', { name, value })).toBe('ok')
  expect(harness.image().configs.get('topic/t') ?? {}).toEqual({ ...stored, ...keyOrder })
})

test.each(protocols)(
  'an invalid flush.messages value is rejected through %s instead of disabling fsync',
  (protocol) => {
    expect(create(withTopic(), protocol, 'flush.messages', 'always')).toBe('INVALID_CONFIG')
  },
)
