/** Tests which evidence makes a topic a feature's, and which topics belong together. */
import { expect, test } from 'vitest'
import { type GroupFacts } from '../../../../../src/cluster/ownership/core/evidence.ts'
import {
  repartitionTopicConfig,
  retryTopicConfigs,
  settledTopicConfigs,
  tasksTopicConfigs,
} from '../../../../../src/cluster/ownership/core/names.ts'
import { TopicOwnership } from '../../../../../src/cluster/ownership/core/topic-ownership.ts'

type Topics = Record<string, Record<string, string>>

const compact = { 'cleanup.policy': 'compact' }
const retry = { ...retryTopicConfigs, 'retention.ms': '1000', 'retention.bytes': '-1' }
const ofJava = { 'message.timestamp.type': 'CreateTime' }
const queue = (id: string, ...topics: string[]): GroupFacts => ({ id, type: 'share', topics })
const consumers = (id: string): GroupFacts => ({ id, type: 'classic' })

function ownershipOf(topics: Topics, groups?: readonly GroupFacts[]): TopicOwnership {
  const facts = Object.entries(topics).map(([name, configs]) => ({ name, configs }))
  return new TopicOwnership({ topics: facts, groups })
}

test.each<[string, Topics, GroupFacts[]]>([
  ['product-changelog', { product: {}, 'product-changelog': compact }, [consumers('product')]],
  ['user-profile-changelog', { 'user-profile-changelog': compact }, []],
  ['app-audit-changelog', { 'app-tasks': tasksTopicConfigs, 'app-audit-changelog': {} }, []],
  ['email-tasks', { 'email-tasks': {} }, [consumers('email')]],
  ['disk-a-repartition', { 'disk-a-repartition': {} }, [consumers('disk')]],
  ['quiz-1-answers', { 'quiz-1-answers': {}, 'quiz-1-subscriptions': {} }, []],
  ['orders.retry', { orders: {}, 'orders.retry': {} }, [queue('work', 'orders')]],
  ['orders.eu.retry', { orders: {}, 'orders.eu.retry': {} }, [consumers('eu')]],
  ['payments.settled', { payments: {}, 'payments.settled': {} }, []],
  ['pixels.dead', { 'pixels.dead': {} }, []],
  ['large', { large: retry }, [queue('work', 'jobs')]],
  ['__mine', { __mine: {} }, []],
])("a user's %s is an ordinary topic", (name, topics, groups) => {
  expect(ownershipOf(topics, groups).describe(name)).toBe('an ordinary topic')
})

test.each<[string, string, Topics, GroupFacts[] | undefined]>([
  ['a.b.c.retry', 'a retry topic of a', { a: {}, 'a.b': {}, 'a.b.c.retry': {} }, [queue('b.c')]],
  ['a.b.c.retry', 'a retry topic of a.b, a', { a: {}, 'a.b': {}, 'a.b.c.retry': {} }, undefined],
  ['a.g.retry', 'a retry topic of a', { a: {}, 'a.g.retry': retry }, []],
  ['a.g.retry', 'a retry topic of a queue', { 'a.g.retry': retry }, []],
  ['later', 'a retry topic of a', { a: {}, later: retry }, [queue('g', 'a', 'later')]],
  ['later', 'a retry topic of a queue', { a: {}, later: retry }, undefined],
  ['a.g.dead', 'a dead-letter topic of a', { a: {}, 'a.g.dead': {} }, []],
  [
    'dlq',
    'a dead-letter topic of a',
    { a: {}, dlq: {} },
    [{ ...queue('g', 'a'), deadLetterTopic: 'dlq' }],
  ],
  [
    'failed.settled',
    'the list of retried and deleted records of failed',
    { failed: {}, 'failed.settled': settledTopicConfigs },
    [],
  ],
  ['a-tasks', 'the tasks topic of Streams application a', { 'a-tasks': tasksTopicConfigs }, []],
  [
    'a-tasks',
    'the tasks topic of Streams application a',
    { 'a-tasks': { 'retention.ms': '-1' }, 'a-s-changelog': compact },
    undefined,
  ],
  [
    'a-eu-s-changelog',
    'a changelog topic of Streams application a-eu',
    { 'a-tasks': tasksTopicConfigs, 'a-eu-tasks': tasksTopicConfigs, 'a-eu-s-changelog': compact },
    undefined,
  ],
  [
    'java-s-repartition',
    'a repartition topic of Streams application java',
    { 'java-s-repartition': repartitionTopicConfig },
    [consumers('java')],
  ],
  [
    'java-join-left-repartition',
    'a repartition topic of Streams application java',
    { 'java-join-left-repartition': { ...ofJava, 'retention.ms': '86400000' } },
    [consumers('java')],
  ],
  [
    'java-s-changelog',
    'a changelog topic of a Streams application',
    { 'java-s-changelog': { ...compact, ...ofJava } },
    [],
  ],
  [
    'my-app-KTABLE-FK-1-subscription-response-topic',
    'a foreign-key join topic of Streams application my-app',
    { 'my-app-KTABLE-FK-1-subscription-response-topic': { ...repartitionTopicConfig, ...ofJava } },
    undefined,
  ],
  [
    'a.b-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic',
    'a foreign-key join topic of Streams application a.b',
    { 'a.b-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic': repartitionTopicConfig },
    undefined,
  ],
  [
    'app-v2-s-changelog',
    'a changelog topic of Streams application app-v2',
    { 'app-v2-s-changelog': compact },
    [consumers('app'), consumers('app-v2')],
  ],
])('%s is %s', (name, description, topics, groups) => {
  expect(ownershipOf(topics, groups).describe(name)).toBe(description)
})

test('companions follow their topic, and a unit extends in both directions', () => {
  const ownership = ownershipOf({
    jobs: {},
    'jobs.a.retry': retry,
    'jobs.b.retry': retry,
    'jobs.dead': {},
    'jobs.dead.settled': settledTopicConfigs,
    other: {},
  })
  const unit = ['jobs', 'jobs.a.retry', 'jobs.b.retry', 'jobs.dead', 'jobs.dead.settled']
  expect([...ownership.withCompanions(['jobs'])]).toEqual(unit)
  expect([...ownership.withCompanions(['jobs.dead'])]).toEqual(unit.slice(3))
  expect([...ownership.unitOf('jobs.dead.settled')].toSorted()).toEqual(unit)
  expect([...ownership.deletedWith(['jobs'], (name) => name === 'jobs.b.retry')]).toEqual([
    'jobs',
    'jobs.a.retry',
  ])
})

test('a retry topic that two queues share is deleted only with both', () => {
  const groups = [queue('one', 'a', 'later'), queue('two', 'b', 'later')]
  const ownership = ownershipOf({ a: {}, b: {}, later: retry }, groups)
  expect([...ownership.deletedWith(['a'], () => false)]).toEqual(['a'])
  expect([...ownership.deletedWith(['a', 'b'], () => false)]).toEqual(['a', 'b', 'later'])
})

test("a source topic that a topology also declares as a changelog stays the user's", () => {
  const sourceTopics = ['users', 'app-users']
  const changelogTopics = [...sourceTopics, 'app-s-changelog'].map((name) => ({ name }))
  const topology = {
    subtopologies: [{ sourceTopics, changelogTopics, repartitionSourceTopics: [] }],
  }
  const topics = { users: compact, 'app-users': compact, 'app-s-changelog': compact }
  const ownership = ownershipOf(topics, [{ id: 'app', type: 'streams', topology } as GroupFacts])
  expect(ownership.applicationTopics('app')).toEqual(['app-s-changelog'])
})
