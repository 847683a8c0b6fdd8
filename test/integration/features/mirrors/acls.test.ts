/** Tests which ACLs a mirror adds and removes, especially after a promotion. */
import { expect, test } from 'vitest'
import { type Acl } from '../../../../src/protocol/core/security/acl.ts'
import { withKafkaSource, type MirrorFixture } from './mirror-fixture.ts'

const aclSettings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

function acl(user: string, name: string, permission: Acl['permission'] = 'allow'): Acl {
  const about = { resourceType: 'topic', patternType: 'literal', name } as const
  return { ...about, principal: `User:${user}`, host: '*', operation: 'all', permission }
}

/** Returns this cluster's ACLs after the mirror has scanned the source a few times. */
async function localAcls({ brokers, client }: MirrorFixture): Promise<readonly string[]> {
  await brokers.sleep(1000)
  const all = await client.admin.acls.list()
  return all.map(({ principal, name }) => `${principal} ${name}`).toSorted()
}

test('the source neither adds nor removes ACLs of a promoted topic', async () => {
  await withKafkaSource(
    1,
    async (fixture) => {
      for (const name of ['orders', 'audit']) fixture.log(name)
      fixture.kafka.acls = [acl('ann', 'orders'), acl('ann', 'audit')]
      await fixture.start()
      await fixture.mirrors.promote({ topics: 'orders' })
      fixture.kafka.acls = [acl('ann', 'orders', 'deny'), acl('bob', 'orders')]
      expect(await localAcls(fixture)).toEqual(['User:ann orders'])
      expect(await fixture.client.admin.acls.list()).toMatchObject([{ permission: 'allow' }])
    },
    aclSettings,
  )
})

test('users of a promoted topic keep their group and transactional ID ACLs, while those of other users follow the source', async () => {
  const on = (resourceType: Acl['resourceType'], acl: Acl): Acl => ({ ...acl, resourceType })
  await withKafkaSource(
    1,
    async (fixture) => {
      for (const name of ['orders', 'audit']) fixture.log(name)
      fixture.kafka.acls = [
        acl('ann', 'orders'),
        on('group', acl('ann', 'billing')),
        on('transactional-id', acl('ann', 'billing-1')),
        acl('bob', 'audit'),
        on('group', acl('bob', 'auditors')),
      ]
      await fixture.start()
      await fixture.mirrors.promote({ topics: 'orders' })
      fixture.kafka.acls = [
        on('group', acl('ann', '*', 'deny')),
        on('group', acl('*', 'billing', 'deny')),
        acl('bob', 'audit'),
        on('group', acl('bob', 'inspectors')),
      ]
      expect(await localAcls(fixture)).toEqual([
        'User:ann billing',
        'User:ann billing-1',
        'User:ann orders',
        'User:bob audit',
        'User:bob inspectors',
      ])
    },
    aclSettings,
  )
})

test('a mirror topic keeps its ACLs when the source topic is deleted', async () => {
  await withKafkaSource(
    1,
    async (fixture) => {
      fixture.log()
      fixture.kafka.acls = [acl('eve', 'orders', 'deny')]
      await fixture.start()
      fixture.kafka.topics.delete('orders')
      expect(await localAcls(fixture)).toEqual(['User:eve orders'])
    },
    aclSettings,
  )
})

test('a new source topic grants no permissions on a local topic with the same name', async () => {
  await withKafkaSource(
    1,
    async (fixture) => {
      fixture.log()
      await fixture.client.admin.createTopic('salaries')
      await fixture.start()
      fixture.log('salaries')
      fixture.kafka.acls = [acl('eve', 'salaries'), acl('eve', 'orders')]
      expect(await localAcls(fixture)).toEqual(['User:eve orders'])
    },
    aclSettings,
  )
})
