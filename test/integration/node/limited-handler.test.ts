/** Tests the limits on strings and expensive entries, which a node applies to the requests of every protocol. */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../src/base/bytes.ts'
import { partitionIndex } from '../../../src/base/id.ts'
import {
  type ApiName,
  apis,
  apisOfBrokers,
  operationOf,
} from '../../../src/protocol/core/api/apis.ts'
import { stringCheckOf } from '../../../src/protocol/core/api/string-check.ts'
import { shapePaths, shapeValue } from '../../limits/large-requests.ts'
import { withBrokers } from '../log/broker/broker-fixture.ts'

/** 32,768 bytes in fewer than 32,767 characters. */
const tooLong = 'é'.repeat(16_384)
const longest = `${'é'.repeat(16_383)}a`

/** These APIs store nothing that a Kafka response can contain. */
function acceptsAnyString(api: ApiName): boolean {
  const { isRead, service } = operationOf(api)
  const removes = /^delete-|^leave-group$|^abort-transaction$|^(claim|reset)-share-state$/.test(api)
  return isRead === true || removes || service === 'Schemas' || service === 'Mirrors'
}

const strings = [...apisOfBrokers(), 'register-broker' as const]
  .filter((api) => !acceptsAnyString(api))
  .flatMap((api) =>
    shapePaths(apis[api].request, ({ is }) => is === 'text' || is === 'dictionary').map((path) => ({
      api,
      name: `${api} ${path.join('.')}`,
      requestWith: (text: string) => {
        const request = shapeValue(apis[api].request, {
          path,
          leaf: ({ is }) => (is === 'text' ? text : { key: text }),
        })
        // A resource without a change is not stored.
        if (api === 'alter-configs')
          for (const resource of (request as { resources: { changes: object[] }[] }).resources)
            resource.changes.push({ key: 'producer_byte_rate', value: '1' })
        return request as never
      },
    })),
  )

const withOwnError = [
  'create-topics topics.[].name',
  'commit-offsets partitions.[].metadata',
  'alter-users changes.[].name',
]

test.each(strings.filter(({ name }) => !withOwnError.includes(name)))(
  '$name accepts at most 32,767 bytes of valid Unicode',
  ({ api, requestWith }) => {
    expect(stringCheckOf(api)?.(requestWith(longest))).toBeUndefined()
    expect(stringCheckOf(api)?.(requestWith(tooLong))?.message).toContain('longer than 32767 bytes')
    expect(stringCheckOf(api)?.(requestWith('a\ud800'))?.message).toContain('lone surrogate')
  },
)

test('a broker rejects each string that Kafka’s protocol cannot carry', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1])
      for (const { api, name, requestWith } of strings)
        if (!withOwnError.includes(name) && api !== 'register-broker')
          expect(
            JSON.stringify(await fixture.request(1, api, requestWith(tooLong))),
            name,
          ).toContain('longer than 32767 bytes')
      const topics = [{ name: tooLong, configs: {} }]
      expect(
        await fixture.request(1, 'create-topics', { topics, validateOnly: false }),
      ).toMatchObject({
        value: { topics: [{ error: { code: 'INVALID_TOPIC_EXCEPTION' } }] },
      })
      const key = new Uint8Array(32)
      const credential = { salt: key, iterations: 4096, storedKey: key, serverKey: key }
      const changes = [{ name: tooLong, mechanism: 'SCRAM-SHA-256', credential } as const]
      expect(await fixture.request(1, 'alter-users', { changes })).toMatchObject({
        value: { users: [{ error: { code: 'UNACCEPTABLE_CREDENTIAL' } }] },
      })
      await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['g'] })
      const commit = {
        groupId: 'g',
        partitions: [{ topicId, partition: partitionIndex(0), offset: 0, metadata: tooLong }],
      }
      while (
        !(
          await fixture.request(1, 'fetch-offsets', {
            groupId: 'g',
            partitions: 'all',
            isStableRequired: false,
          })
        ).ok
      )
        await fixture.sleep(50)
      expect(await fixture.request(1, 'commit-offsets', commit as never)).toMatchObject({
        value: { partitions: [{ error: { code: 'OFFSET_METADATA_TOO_LARGE' } }] },
      })
    },
    { 'offset.metadata.max.bytes': '1000000' },
  )
})

test('a small request cannot build a huge response or a huge batch of metadata records', async () => {
  await withBrokers(1, async (fixture) => {
    const topicId = await fixture.topic('t', [1])
    const many = <T>(length: number, make: (index: number) => T): T[] =>
      Array.from({ length }, (_, index) => make(index))
    expect(await fixture.request(1, 'metadata', { topics: many(1000, () => 't') })).toHaveProperty(
      'value.topics.length',
      1,
    )
    const partitions = many(102, () => ({ topicId, partition: partitionIndex(0) }))
    const repeated: readonly (readonly [ApiName, object])[] = [
      ['describe-configs', { resources: many(102, () => ({ type: 'topic', name: 't' })) }],
      [
        'describe-configs',
        { resources: many(102, (index) => ({ type: 'cluster', name: `${index}` })) },
      ],
      ['describe-groups', { groupIds: many(102, () => 'g') }],
      ['describe-transactions', { transactionalIds: many(102, () => 'x') }],
      ['describe-producers', { partitions }],
      ['fetch-offsets', { groupId: 'g', partitions }],
      ['delete-acls', { filters: many(102, () => ({})) }],
    ]
    for (const [api, request] of repeated)
      expect(await fixture.request(1, api, request as never), api).toHaveProperty(
        'message',
        expect.stringContaining('101 repeated entries'),
      )
    const administrative = [
      'create-topics',
      'create-partitions',
      'alter-configs',
      'create-acls',
      'delete-acls',
      'alter-users',
      'update-features',
    ] as const
    for (const api of administrative) {
      const [path = []] = shapePaths(apis[api].request, ({ is }) => is === 'list')
      const request = shapeValue(apis[api].request, {
        path,
        leaf: (kind) =>
          many(10_001, (index) => kind.is === 'list' && shapeValue(kind.of, undefined, index)),
      })
      expect(await fixture.request(1, api, request as never), api).toHaveProperty(
        'message',
        expect.stringContaining('the limit is 10000'),
      )
    }
  })
})

test('the subscriptions inside a JoinGroup request share one item limit', async () => {
  // Version 0, then 393,216 empty topic names and empty user data.
  const metadata = concatBytes([Uint8Array.of(0, 0, 0, 6, 0, 0), new Uint8Array(2 * 393_216 + 4)])
  await withBrokers(1, async (fixture) => {
    const protocols = ['a', 'b', 'c'].map((name) => ({ name, metadata }))
    const request = shapeValue(apis['join-group'].request, {
      path: ['protocols'],
      leaf: () => protocols,
    })
    expect(await fixture.request(1, 'join-group', request as never)).toHaveProperty(
      'message',
      expect.stringContaining('more than 1000000 topics'),
    )
  })
})
