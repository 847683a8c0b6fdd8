/**
 * Tests changes in either cluster around a promotion. Afterwards the clusters must be equal, or the result must report
 * the difference.
 */
import { expect, test } from 'vitest'
import { promotionLines } from '../../../../src/features/mirrors/cli/mirror.ts'
import { present } from '../../../../src/base/assert.ts'
import { type Acl } from '../../../../src/protocol/core/security/acl.ts'
import { type SimTopic } from '../../../sim/scenarios/mirror/kafka-handlers.ts'
import { withKafkaSource, type MirrorFixture } from './mirror-fixture.ts'
import { sample } from '../../../sample.ts'

const settings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'offsets.topic.num.partitions': '3',
}

function aclOf(user: string): Acl {
  const resource = { resourceType: 'topic', patternType: 'literal', name: 'orders' } as const
  return {
    ...resource,
    principal: `User:${user}`,
    host: '*',
    operation: 'read',
    permission: 'allow',
  }
}

function sourceTopic({ kafka }: MirrorFixture, name: string): SimTopic {
  return present(kafka.topics.get(name), name)
}

async function configOf({ client }: MirrorFixture, name: string, key: string): Promise<unknown> {
  const entries = await client.admin.describeConfig({ type: 'topic', name })
  return entries.find((entry) => entry.key === key && entry.source === 'topic')?.value
}

async function hasAcl({ client }: MirrorFixture, user: string): Promise<boolean> {
  return (await client.admin.acls.list()).some(({ principal }) => principal === `User:${user}`)
}

interface Change {
  readonly apply: (fixture: MirrorFixture) => unknown
  readonly isEqual: (fixture: MirrorFixture) => Promise<boolean>
  /** Matches the difference in the report. If absent, the promotion must copy the change. */
  readonly named?: RegExp
  /** The promotion must copy the change unless it happens after the cutover. */
  readonly isCopiedBeforeCutover?: true
}

const groups = [
  'forward',
  'rewound',
  'deleted',
  'annotated',
  'moving',
  'denied',
  'dropped-here',
  'ahead-here',
]

const sourceChanges: Readonly<Record<string, Change>> = {
  'records are written': {
    apply: (fixture) => {
      fixture.fill(fixture.log('written'), 2)
    },
    isEqual: async (fixture) => (await fixture.read('written')).length === 2,
    named: /written-0 lacks offsets 0 to 1/,
    isCopiedBeforeCutover: true,
  },
  'records are deleted': {
    apply: (fixture) => {
      fixture.log('trimmed').deleteBefore(2)
    },
    isEqual: async (fixture) => (await fixture.read('trimmed')).length === 1,
    named: /trimmed-0 starts at offset 0 here and at 2 at the source/,
    isCopiedBeforeCutover: true,
  },
  'a topic is created': {
    apply: (fixture) => fixture.log('created'),
    isEqual: async ({ client }) => client.admin.describeTopic('created').then(Boolean, () => false),
    named: /Topic created /,
    isCopiedBeforeCutover: true,
  },
  'a partition is added': {
    apply: (fixture) => {
      fixture.kafka.addPartition(sourceTopic(fixture, 'grown'))
    },
    isEqual: async ({ client }) =>
      (await client.admin.describeTopic('grown')).partitions.length === 2,
    named: /grown has 1 partition here and 2 at the source/,
    isCopiedBeforeCutover: true,
  },
  'a topic setting is set': {
    apply: (fixture) => (sourceTopic(fixture, 'orders').configs = { 'retention.ms': '-1' }),
    isEqual: async (fixture) => (await configOf(fixture, 'orders', 'retention.ms')) === '-1',
  },
  'a topic setting is removed': {
    apply: (fixture) => (sourceTopic(fixture, 'unset').configs = {}),
    isEqual: async (fixture) => (await configOf(fixture, 'unset', 'segment.ms')) === undefined,
  },
  'a topic setting gets a value that is invalid here': {
    apply: (fixture) => (sourceTopic(fixture, 'invalid').configs = { 'retention.bytes': '-2' }),
    isEqual: async (fixture) => (await configOf(fixture, 'invalid', 'retention.bytes')) === '-2',
    named: /retention.bytes=-2 of invalid is not copied/,
  },
  'the settings of a topic become unreadable': {
    apply: ({ kafka }) => kafka.deniedTopics.add('hidden'),
    isEqual: async () => Promise.resolve(false),
    named: /configuration of hidden/,
  },
  'a group moves forward': {
    apply: ({ kafka }) => {
      kafka.commit('forward', 'orders-0', 8)
    },
    isEqual: async (fixture) => (await fixture.offsetOf('forward')) === 8,
  },
  'a group is rewound': {
    apply: ({ kafka }) => {
      kafka.commit('rewound', 'orders-0', 2)
    },
    isEqual: async (fixture) => (await fixture.offsetOf('rewound')) === 2,
  },
  'a group is deleted': {
    apply: ({ kafka }) => kafka.groups.delete('deleted'),
    isEqual: async (fixture) => (await fixture.offsetOf('deleted')) === 'none',
  },
  'a group is created': {
    apply: ({ kafka }) => {
      kafka.commit('new', 'orders-0', 1)
    },
    isEqual: async (fixture) => (await fixture.offsetOf('new')) === 1,
  },
  'only the metadata of a commit changes': {
    apply: ({ kafka }) => kafka.commitMetadata.set('annotated', 'changed'),
    isEqual: async ({ brokers }) => {
      const request = { groupId: 'annotated', partitions: 'all', isStableRequired: false } as const
      const responses = await Promise.all(
        [1, 2, 3].map(async (id) => brokers.request(id, 'fetch-offsets', request)),
      )
      return responses.some(
        (one) => one.ok && one.value.partitions[0]?.committed?.metadata === 'changed',
      )
    },
  },
  'a group commits while no broker lists it': {
    apply: ({ kafka }) => {
      kafka.unlistedGroups.set('moving', 'moving')
      kafka.commit('moving', 'orders-0', 7)
    },
    isEqual: async (fixture) => (await fixture.offsetOf('moving')) === 7,
  },
  'the mirror loses its permission on a group': {
    apply: ({ kafka }) => kafka.unlistedGroups.set('denied', 'denied'),
    isEqual: async (fixture) => {
      expect(await fixture.offsetOf('denied')).toBe(6)
      return false
    },
    named: /group denied .*GROUP_AUTHORIZATION_FAILED/,
  },
  'an ACL is added': {
    apply: ({ kafka }) => (kafka.acls = [...kafka.acls, aclOf('added')]),
    isEqual: async (fixture) => hasAcl(fixture, 'added'),
  },
  'an ACL is removed': {
    apply: ({ kafka }) =>
      (kafka.acls = kafka.acls.filter((acl) => acl.principal !== 'User:removed')),
    isEqual: async (fixture) => !(await hasAcl(fixture, 'removed')),
  },
}

const localChanges: Readonly<Record<string, Change>> = {
  'a group is deleted here': {
    apply: async ({ client }) => client.admin.groups.delete('dropped-here'),
    isEqual: async (fixture) => (await fixture.offsetOf('dropped-here')) === 6,
  },
  'a group is moved ahead here': {
    apply: async ({ client }) => client.admin.groups.resetOffsets('ahead-here', { shift: 3 }),
    isEqual: async (fixture) => {
      expect(await fixture.offsetOf('ahead-here')).toBe(9)
      return false
    },
    named: /ahead-here .*orders-0.* 9 here and 6 at the source/,
  },
  'a topic setting is changed here': {
    apply: async ({ client }) =>
      client.admin.alterConfig({ type: 'topic', name: 'altered' }, { 'retention.ms': '1234567' }),
    isEqual: async (fixture) =>
      (await configOf(fixture, 'altered', 'retention.ms')) === '604800000',
    named: /retention.ms of altered is 1234567 here and 604800000 at the source/,
  },
  'an ACL is added here': {
    apply: async ({ client }) => client.admin.acls.add([aclOf('local')]),
    isEqual: async (fixture) => !(await hasAcl(fixture, 'local')),
    named: /User:local/,
  },
}

/** Each runs `meanwhile` while the mirror is interrupted. */
type Interruption = (fixture: MirrorFixture, meanwhile: () => void) => Promise<void>

function restartOf(ids: readonly number[]): Interruption {
  return async ({ brokers }, meanwhile) => {
    const nodes = ids.map((id) => brokers.node(id))
    for (const node of nodes) brokers.cluster.stop(node, 'power-loss')
    meanwhile()
    await brokers.sleep(4000)
    for (const node of nodes) brokers.cluster.start(node)
    await brokers.until(() => nodes.every((node) => brokers.isRunning(node)))
  }
}

const interruptions: Readonly<Record<string, Interruption>> = {
  'no interruption': async (_, meanwhile) => {
    meanwhile()
    await Promise.resolve()
  },
  'a restart of the cluster': restartOf([1, 2, 3]),
  'a failover of each broker': async (fixture, meanwhile) => {
    await restartOf([1])(fixture, meanwhile)
    for (const id of [2, 3]) await restartOf([id])(fixture, () => undefined)
  },
}

const stopAndStart: Interruption = async (fixture, meanwhile) => {
  await fixture.mirrors.stop()
  meanwhile()
  await fixture.start({ syncMs: 5000 })
}

const cases = [
  ...Object.entries(interruptions).flatMap(([name, interrupt]) =>
    (['before', 'after'] as const).map((moment) => [moment, name, interrupt] as const),
  ),
  ['before', 'a stop of the mirror', stopAndStart] as const,
]

test.each(sample(cases, 2))(
  'changes %s the cutover, with %s, are copied or reported',
  async (moment, _, interrupt) => {
    await withKafkaSource(
      3,
      async (fixture) => {
        const { kafka, brokers, mirrors } = fixture
        for (const name of ['written', 'grown', 'invalid', 'hidden', 'altered']) fixture.log(name)
        kafka.create('unset', 1, { 'segment.ms': '60000' })
        fixture.fill(fixture.log('orders'), 10)
        fixture.fill(fixture.log('trimmed'), 3)
        for (const group of groups) kafka.commit(group, 'orders-0', 6)
        kafka.acls = [aclOf('removed')]
        await fixture.start({ syncMs: 5000 })
        for (const group of groups)
          await fixture.eventually(async () => (await fixture.offsetOf(group)) === 6)
        await fixture.awaitState('caught-up', 'trimmed')
        for (const { apply } of Object.values(localChanges)) await apply(fixture)
        if (moment === 'after') {
          // The promotion cannot finish without the source.
          kafka.outages.set(1, 'down').set(2, 'down')
          await brokers.request(1, 'alter-mirror', {
            sourceId: kafka.clusterId,
            action: 'promote',
            topics: [],
          })
          await brokers.sleep(1000)
        }
        await interrupt(fixture, () => {
          for (const { apply } of Object.values(sourceChanges)) apply(fixture)
        })
        kafka.outages.clear()
        const promoted = await mirrors.promote({ timeoutMs: 60_000 })
        const printed = promotionLines(promoted).lines.join('\n')
        const wrong: string[] = []
        for (const [name, change] of Object.entries({ ...sourceChanges, ...localChanges })) {
          const { isEqual, named, isCopiedBeforeCutover } = change
          const mayDiffer =
            named !== undefined && !(isCopiedBeforeCutover === true && moment === 'before')
          const isReported =
            named?.test(printed) === true && named.test(JSON.stringify(promoted.differences))
          if ((await isEqual(fixture)) ? isReported : !(mayDiffer && isReported)) wrong.push(name)
        }
        expect(wrong, printed).toEqual([])
        expect(printed).not.toContain('Nothing was left behind')
        if (interrupt !== interruptions['no interruption']) return
        await restartOf([1, 2, 3])(fixture, () => undefined)
        expect((await mirrors.promote()).differences).toEqual(promoted.differences)
      },
      settings,
    )
  },
)
