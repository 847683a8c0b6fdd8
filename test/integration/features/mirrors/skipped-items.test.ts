/** Tests that a mirror skips nothing silently: its status and one log warning report everything that is not copied. */
import { expect, test } from 'vitest'
import { type Acl } from '../../../../src/protocol/core/security/acl.ts'
import { withKafkaSource, type MirrorFixture } from './mirror-fixture.ts'

const aclSettings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}
const entry: Acl = {
  resourceType: 'topic',
  patternType: 'literal',
  name: 'orders',
  principal: 'User:ann',
  host: '*',
  operation: 'all',
  permission: 'deny',
}

/** Each kind of item that a mirror cannot copy, and the text that reports it. */
const causes: Readonly<Record<string, readonly [(fixture: MirrorFixture) => unknown, string]>> = {
  'a setting that is unknown here': [
    ({ kafka }) => kafka.create('a', 1, { 'confluent.tier': 'x' }),
    'confluent.tier=x of a is not copied',
  ],
  'a tiered storage setting': [
    ({ kafka }) => kafka.create('b', 1, { 'remote.storage.enable': 'true' }),
    'tiered storage settings are not copied: remote.storage.enable of b.',
  ],
  'a topic whose retention cannot be read': [
    ({ kafka }) => kafka.create('c', 1, { 'retention.ms': 'long' }),
    'retention.ms=long of c is not copied',
  ],
  'a topic whose settings are hidden': [
    ({ kafka }) => {
      kafka.deniedTopics.add('d')
      kafka.create('d', 1)
    },
    'Cannot read the configuration of d',
  ],
  'a topic whose name is taken': [
    async ({ kafka, client }) => client.admin.createTopic('e').then(() => kafka.create('e', 1)),
    'e already exists in this cluster',
  ],
  'a cluster ACL': [
    ({ kafka }) => (kafka.acls = [{ ...entry, resourceType: 'cluster', name: 'kafka-cluster' }]),
    'are not copied: 1, the first on kafka-cluster.',
  ],
  'an ACL that can match nothing': [
    ({ kafka }) => (kafka.acls = [{ ...entry, host: 'localhost' }]),
    'An ACL for orders is not copied',
  ],
  'a share group': [
    ({ kafka }) => {
      kafka.shareGroups.add('workers')
      kafka.groups.set('workers', new Map())
    },
    'their positions are not copied: workers.',
  ],
  'a group that has members here': [
    async (fixture) => {
      await fixture.client.consumer({ group: 'g', from: 'earliest' }).subscribe('orders').next()
      fixture.kafka.commit('g', 'orders-0', 2)
    },
    'groups that have members here: g.',
  ],
}

test('each item that a mirror skips is reported in its status, and logged once', async () => {
  await withKafkaSource(
    1,
    async (fixture) => {
      fixture.fill(fixture.log(), 2)
      await fixture.start()
      for (const [name, [cause, expected]] of Object.entries(causes)) {
        await cause(fixture)
        await fixture.brokers.sleep(1000)
        const warnings = fixture.brokers.cluster.telemetry
          .lines()
          .filter(
            ({ level, fields }) => level === 'warn' && String(fields['reason']).includes(expected),
          )
        const { problems } = await fixture.mirrors.describe()
        expect([name, warnings.length, problems.join()]).toEqual([
          name,
          1,
          expect.stringContaining(expected),
        ])
      }
    },
    aclSettings,
  )
})
