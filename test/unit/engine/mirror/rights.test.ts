/** Tests which ACLs a mirror adds and removes, especially after a promotion. */
import { expect, test } from 'vitest'
import { type Acl } from '../../../../src/core/security/acl.ts'
import { besideKafka, type MirrorStage } from './stage.ts'

const guarded = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

function entry(user: string, name: string, permission: Acl['permission'] = 'allow'): Acl {
  const about = { resourceType: 'topic', patternType: 'literal', name } as const
  return { ...about, principal: `User:${user}`, host: '*', operation: 'all', permission }
}

/** Returns this cluster's ACLs after the mirror has scanned the source a few times. */
async function entriesAt({ brokers, client }: MirrorStage): Promise<readonly string[]> {
  await brokers.sleep(1000)
  const all = await client.admin.acls.list()
  return all.map(({ principal, name }) => `${principal} ${name}`).toSorted()
}

test('the source neither adds nor removes ACLs of a promoted topic', async () => {
  await besideKafka(
    1,
    async (stage) => {
      for (const name of ['orders', 'audit']) stage.log(name)
      stage.kafka.acls = [entry('ann', 'orders'), entry('ann', 'audit')]
      await stage.start()
      await stage.mirrors.promote({ topics: 'orders' })
      stage.kafka.acls = [entry('ann', 'orders', 'deny'), entry('bob', 'orders')]
      expect(await entriesAt(stage)).toEqual(['User:ann orders'])
      expect(await stage.client.admin.acls.list()).toMatchObject([{ permission: 'allow' }])
    },
    guarded,
  )
})

test('users of a promoted topic keep their group and transactional ID ACLs, while those of other users follow the source', async () => {
  const on = (resourceType: Acl['resourceType'], acl: Acl): Acl => ({ ...acl, resourceType })
  await besideKafka(
    1,
    async (stage) => {
      for (const name of ['orders', 'audit']) stage.log(name)
      stage.kafka.acls = [
        entry('ann', 'orders'),
        on('group', entry('ann', 'billing')),
        on('transactional-id', entry('ann', 'billing-1')),
        entry('bob', 'audit'),
        on('group', entry('bob', 'auditors')),
      ]
      await stage.start()
      await stage.mirrors.promote({ topics: 'orders' })
      stage.kafka.acls = [
        on('group', entry('ann', '*', 'deny')),
        on('group', entry('*', 'billing', 'deny')),
        entry('bob', 'audit'),
        on('group', entry('bob', 'inspectors')),
      ]
      expect(await entriesAt(stage)).toEqual([
        'User:ann billing',
        'User:ann billing-1',
        'User:ann orders',
        'User:bob audit',
        'User:bob inspectors',
      ])
    },
    guarded,
  )
})

test('a mirror topic keeps its ACLs when the source topic is deleted', async () => {
  await besideKafka(
    1,
    async (stage) => {
      stage.log()
      stage.kafka.acls = [entry('eve', 'orders', 'deny')]
      await stage.start()
      stage.kafka.topics.delete('orders')
      expect(await entriesAt(stage)).toEqual(['User:eve orders'])
    },
    guarded,
  )
})

test('a new source topic grants no permissions on a local topic with the same name', async () => {
  await besideKafka(
    1,
    async (stage) => {
      stage.log()
      await stage.client.admin.createTopic('salaries')
      await stage.start()
      stage.log('salaries')
      stage.kafka.acls = [entry('eve', 'salaries'), entry('eve', 'orders')]
      expect(await entriesAt(stage)).toEqual(['User:eve orders'])
    },
    guarded,
  )
})
