/** A config gets one answer, whether the SDK brings it to the controller or Kafka's port does. */
import { expect, test } from 'vitest'
import {
  type ConfigResource,
  type CreateTopicsRequest,
} from '../../../../src/core/api/cluster-admin.ts'
import { fromKafka, isList, typeOf } from '../../../../src/core/wire/apis/config-names.ts'
import { createTopics } from '../../../../src/core/wire/apis/topics.ts'
import { Clerk } from '../../../golden/controller/clerk.ts'
import { planned } from '../wire/planned.ts'

const doors = ['the SDK', 'the port for Kafka'] as const
type Door = (typeof doors)[number]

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

function withTopic(): Clerk {
  const clerk = new Clerk()
  clerk.bringUp(1)
  clerk.create('t')
  return clerk
}

/** Makes the topic `new` with one config; returns the code of the answer. */
function create(clerk: Clerk, door: Door, name: string, value: string): string {
  const topic = { name: 'new', numPartitions: 1, replicationFactor: 1, assignments: [] }
  const asked = { topics: [{ ...topic, configs: [{ name, value }] }], validateOnly: false }
  const [request] = planned(createTopics, asked, { ok: true, value: { topics: [{ name: 'new' }] } })
  const configs =
    door === 'the SDK' ? { [name]: value } : (request as CreateTopicsRequest).topics[0]?.configs
  const outcome = clerk.create('new', { configs: configs ?? {} })
  return outcome.ok ? (outcome.value.topics[0]?.error?.code ?? 'ok') : outcome.code
}

function alter(
  clerk: Clerk,
  door: Door,
  type: ConfigResource['type'],
  config: { readonly name: string; readonly value: string | null },
): string {
  const { name, value } = door === 'the SDK' ? config : fromKafka(type, config)
  const outcome = clerk.configure({ type, name: names[type] }, name, value ?? undefined)
  return outcome.ok ? (outcome.value.resources[0]?.error?.code ?? 'ok') : outcome.code
}

const inherited = ['constructor', '__proto__', 'toString', 'hasOwnProperty']

test.each(doors)('what every object inherits is no config of anything, by %s', (door) => {
  const clerk = withTopic()
  for (const name of [...inherited, 'listener.name.client.constructor']) {
    expect(create(clerk, door, name, '1'), name).toBe('INVALID_CONFIG')
    for (const type of types) {
      for (const value of ['1', null])
        expect(alter(clerk, door, type, { name, value }), `${type} ${name}`).toBe('INVALID_CONFIG')
      expect([typeOf(type, name), isList(type, name)]).toEqual([0, false])
    }
  }
})

test.each(inherited)('a topic may be named %s', (name) => {
  const clerk = withTopic()
  clerk.create(name, { configs: { 'retention.ms': '5' } })
  expect(clerk.image().configs.get(`topic/${name}`)).toEqual({ 'retention.ms': '5' })
})
