/** Tests that metadata which a restored voter cost comes back from the intact node, and that nothing newer is lost. */
import { expect, test } from 'vitest'
import { present } from '../../../src/base/assert.ts'
import { restoreMetadata } from '../../../src/node/recover-quorum.ts'
import { type BrokerFixture, withBrokers } from '../log/broker/broker-fixture.ts'
import { checkpointMs, copyOf, inSync, start, stop, valuesOn, write } from './rollback-fixture.ts'
import { sample } from '../../sample.ts'

const all = [1, 2, 3]
const waitMs = 5000
const settings = { 'controller.quorum.restart.wait.ms': String(waitMs), 'log.level': 'info' }
const snapshotsAllTheTime = {
  'metadata.log.max.record.bytes.between.snapshots': '100',
  'metadata.max.retention.bytes': '0',
}

type Step = (on: BrokerFixture) => Promise<unknown>

/** Node 1 alone keeps what `lost` does. Nodes 2 and 3 then do `since` without it, and node 1 stops when it returns. */
async function fork(on: BrokerFixture, lost: Step, since?: Step): Promise<void> {
  await stop(on, [3])
  await on.sleep(15_000)
  const copy = copyOf(on, 2, ['/data', '/metadata'])
  await lost(on)
  await on.sleep(checkpointMs)
  await stop(on, [1, 2])
  copy.restore()
  await start(on, [2, 3])
  await on.sleep(6 * waitMs)
  await since?.(on)
  await start(on, [1])
  await on.sleep(5000)
  expect(on.isRunning(on.node(1))).toBe(false)
  await stop(on, [1])
}

async function restore(on: BrokerFixture, isConfirmed = true) {
  const { machine, settings: own } = on.node(1)
  try {
    return await restoreMetadata({
      ports: machine.start().ports,
      path: '/metadata',
      settings: own,
      send: async (request) => {
        const outcome = await on.request(2, 'restore-metadata', request)
        if (!outcome.ok) throw new Error(outcome.message)
        return outcome.value
      },
      confirm: async () => Promise.resolve(isConfirmed),
    })
  } finally {
    machine.kill()
  }
}

async function expectOn(on: BrokerFixture, topic: string, ids: number[], values: string[]) {
  await inSync(on, topic, ids)
  for (const id of ids) expect(await valuesOn(on, id, topic)).toEqual(values)
}

async function setConfig(on: BrokerFixture, name: string, key: string, value?: string) {
  const resources = [{ resource: { type: 'topic', name }, changes: [{ key, value }] }]
  const outcome = await on.request(2, 'alter-configs', { resources, validateOnly: false } as never)
  expect(JSON.stringify(outcome)).not.toMatch(/"error"|"ok":false/)
}

function imageOn(on: BrokerFixture, id: number) {
  return present(on.node(id).node, 'a node').internals().metadata.current()
}

test.each(
  sample([
    ['the common state', {}],
    ['only snapshots of later states', snapshotsAllTheTime],
  ]),
)('a topic returns with its records, and newer ones stay, if the node has %s', async (_, more) => {
  await withBrokers(
    3,
    async (on) => {
      await on.topic('old', all)
      await write(on, 'old', all, 'first')
      await fork(
        on,
        async () => {
          await on.topic('lost', [2, 1], { 'retention.ms': '-1' })
          await write(on, 'lost', [1, 2], 'only')
          await on.topic('taken', [1, 2])
          await write(on, 'taken', [1, 2], 'older')
          await write(on, 'old', [1, 2], 'second')
        },
        async () => {
          await on.topic('taken', [2, 3])
          await write(on, 'taken', [2, 3], 'newer')
        },
      )
      expect(await restore(on, false)).toMatchObject({ isRestored: false })
      expect(imageOn(on, 2).topicIds.has('lost')).toBe(false)
      expect(await restore(on)).toEqual({
        nodeId: 1,
        isRestored: true,
        restored: [
          'the topic lost',
          'the topic taken, as taken.restored, because another topic has its name now',
        ],
        skipped: [],
      })
      await on.sleep(60_000)
      await start(on, [1])
      await on.sleep(120_000)
      await write(on, 'lost', [1, 2], 'again')
      await expectOn(on, 'lost', [1, 2], ['only', 'again'])
      await expectOn(on, 'taken.restored', [1, 2], ['older'])
      await expectOn(on, 'taken', [2, 3], ['newer'])
      await expectOn(on, 'old', all, ['first', 'second'])
      expect(imageOn(on, 1).configs.get('topic/lost')).toMatchObject({ 'retention.ms': '-1' })
      await stop(on, [2])
      await on.sleep(15_000)
      await on.topic('without-node-2', [1, 3])
    },
    { ...settings, ...more },
  )
})

test('lost changes return unless the cluster has changed the same entry, and no topic is deleted or revived', async () => {
  await withBrokers(
    3,
    async (on) => {
      const deleteTopic = async (name: string) => {
        await on.request(2, 'delete-topics', { names: [name] })
        await on.sleep(1000)
        expect(imageOn(on, 2).topicIds.has(name)).toBe(false)
      }
      await on.topic('t', all, { 'retention.ms': '1000000', 'retention.bytes': '5000000' })
      await on.topic('deleted-before', all)
      await on.topic('deleted-since', all)
      await fork(
        on,
        async () => {
          await setConfig(on, 't', 'retention.ms', '-1')
          await setConfig(on, 't', 'retention.bytes')
          await setConfig(on, 't', 'max.message.bytes', '2000')
          await deleteTopic('deleted-before')
        },
        async () => {
          await setConfig(on, 't', 'max.message.bytes', '3000')
          await deleteTopic('deleted-since')
        },
      )
      expect(await restore(on)).toMatchObject({
        restored: ['retention.ms of topic/t', 'the removal of retention.bytes of topic/t'],
        skipped: [
          'max.message.bytes of topic/t: the cluster has another value, which stays',
          'the deletion of the topic deleted-before: it may have newer records',
        ],
      })
      await start(on, [1])
      await inSync(on, 't', all)
      const { configs, topicIds } = imageOn(on, 1)
      expect([...topicIds.keys()].toSorted()).toEqual(['deleted-before', 't'])
      expect(configs.get('topic/t')).toMatchObject({
        'retention.ms': '-1',
        'max.message.bytes': '3000',
      })
      expect(configs.get('topic/t')).not.toHaveProperty(['retention.bytes'])
      await stop(on, [1], 'shutdown')
      await expect(restore(on)).rejects.toThrow('has no metadata that the quorum is known to lack')
    },
    settings,
  )
})

test('the quorum reuses no leader epoch and no producer ID of the lost metadata', async () => {
  await withBrokers(
    3,
    async (on) => {
      const used = () => {
        const { topics, nextProducerId } = imageOn(on, 2)
        const [topic] = topics.values()
        return { nextProducerId, leaderEpoch: topic?.partitions[0]?.leaderEpoch ?? 0 }
      }
      await on.topic('t', [1, 2])
      let lost = used()
      await fork(on, async () => {
        expect(await on.request(1, 'init-producer-id', {})).toMatchObject({ ok: true })
        for (const id of [1, 2, 1]) {
          await stop(on, [id], 'shutdown')
          await start(on, [id])
          await on.sleep(4 * waitMs)
          await inSync(on, 't', [1, 2])
        }
        lost = used()
      })
      expect(lost.nextProducerId).toBeGreaterThan(0)
      expect(used().nextProducerId).toBeGreaterThanOrEqual(lost.nextProducerId)
      expect(used().leaderEpoch).toBeGreaterThan(lost.leaderEpoch)
    },
    settings,
  )
})

test('users, ACLs and added partitions return, and so do their removals', async () => {
  const work = async (on: BrokerFixture): Promise<void> => {
    const send: BrokerFixture['request'] = async (id, api, request) => {
      const outcome = await on.request(id, api, request)
      expect(JSON.stringify(outcome)).not.toMatch(/"error"|"ok":false/)
      return outcome
    }
    const credentialOf = (seed: number) => {
      const key = new Uint8Array(32).fill(seed)
      return { salt: key, iterations: 4096, storedKey: key, serverKey: key }
    }
    const setUser = async (name: string, seed?: number) =>
      send(2, 'alter-users', {
        changes: [
          {
            name,
            mechanism: 'SCRAM-SHA-256',
            ...(seed !== undefined && { credential: credentialOf(seed) }),
          },
        ],
      })
    const aclOf = (user: string) =>
      ({
        resourceType: 'topic',
        patternType: 'literal',
        name: 't',
        principal: `User:${user}`,
        host: '*',
        operation: 'read',
        permission: 'allow',
      }) as const
    const topicId = await on.topic('t', [1, 2])
    for (const name of ['removed', 'rotated']) await setUser(name, 1)
    await send(2, 'create-acls', { acls: [aclOf('removed')] })
    await fork(
      on,
      async () => {
        await setUser('lost', 2)
        await setUser('rotated', 3)
        await setUser('removed')
        await send(2, 'create-acls', { acls: [aclOf('lost')] })
        await send(2, 'delete-acls', { filters: [aclOf('removed')] })
        const topics = [
          {
            name: 't',
            partitionCount: 3,
            assignments: [
              [1, 2],
              [2, 1],
            ],
          },
        ]
        await send(2, 'create-partitions', { topics, validateOnly: false, force: true } as never)
        await on.sleep(2000)
        for (const partition of [1, 2])
          expect(await on.produce(partition, topicId, { partition })).toMatchObject({
            baseOffset: 0,
          })
      },
      async () => {
        await setUser('newer', 4)
        await send(2, 'create-acls', { acls: [aclOf('newer')] })
      },
    )
    expect(imageOn(on, 2).topics.get(topicId)?.partitions).toHaveLength(1)
    expect(await restore(on)).toMatchObject({ isRestored: true, skipped: [] })
    await start(on, [1])
    await on.sleep(30_000)
    for (const id of all) {
      const { users, acls } = imageOn(on, id)
      expect(Object.fromEntries(users.entries())).toEqual({
        lost: { 'SCRAM-SHA-256': credentialOf(2) },
        rotated: { 'SCRAM-SHA-256': credentialOf(3) },
        newer: { 'SCRAM-SHA-256': credentialOf(4) },
      })
      expect(Array.from(acls.values(), ({ principal }) => principal).toSorted()).toEqual([
        'User:lost',
        'User:newer',
      ])
    }
    for (const partition of [1, 2]) {
      const { leader = 0, isr = [] } =
        imageOn(on, 2).topics.get(topicId)?.partitions[partition] ?? {}
      expect(isr).toHaveLength(2)
      expect(await on.produce(leader, topicId, { partition })).toMatchObject({ baseOffset: 1 })
    }
  }
  await withBrokers(3, work, {
    ...settings,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  })
})
