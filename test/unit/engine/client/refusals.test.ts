/**
 * Whoever is refused hears it at once. Each request of a client is refused with codes of every kind: what waiting cannot mend
 * ends the call, and what it can mend is told within seconds, in the broker's words.
 */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { serde } from '../../../../src/app/sdk/index.ts'
import { type ApiName } from '../../../../src/core/api/apis.ts'
import { type ErrorCode, type Outcome, refuse } from '../../../../src/core/api/error-code.ts'
import { StreamsBuilder } from '../../../../src/core/topology/builder/streams-builder.ts'
import { topic } from '../../../../src/engine/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/engine/streams/streams-app.ts'
import { type TestCluster } from '../../../../src/app/testkit/index.ts'
import { clientBehind, startCluster, warningsTo } from './start-cluster.ts'

const words = 'the broker has its reasons'

/** Codes that no further try can get rid of. */
const finalCodes: readonly ErrorCode[] = [
  ...(['TOPIC_AUTHORIZATION_FAILED', 'SASL_AUTHENTICATION_FAILED', 'INVALID_REQUEST'] as const),
]
/** Codes that may pass, of each kind: nothing happened, it may have happened, another node knows better. */
const passingCodes: readonly ErrorCode[] = [
  ...(['NOT_READY', 'UNKNOWN_OUTCOME', 'UNKNOWN_SERVER_ERROR', 'OFFSET_OUT_OF_RANGE'] as const),
  ...(['COORDINATOR_NOT_AVAILABLE', 'UNKNOWN_TOPIC_OR_PARTITION'] as const),
]

/** Something that a program awaits, and the requests that it makes; `name` is its own in the cluster. */
interface Loop {
  readonly apis: readonly ApiName[]
  readonly use: (client: Client, name: string) => Promise<unknown>
}

const texts = { key: serde.string, value: serde.string }

const loops: Readonly<Record<string, Loop>> = {
  'a producer': {
    apis: ['metadata', 'init-producer-id', 'produce'],
    use: async (client) => client.producer().send('t', { value: 'x' }),
  },
  'a transaction': {
    apis: ['metadata', 'find-coordinator', 'init-producer-id', 'produce', 'end-transaction'],
    use: async (client, name) =>
      client
        .producer({ transactionalId: name })
        .transaction(async (tx) => tx.send('t', { value: 'x' })),
  },
  'a reader': {
    apis: ['metadata', 'list-offsets', 'fetch'],
    use: async (client) => client.consumer({ from: 'earliest' }).subscribe('t').next(),
  },
  'a member of a group': {
    apis: [
      ...(['find-coordinator', 'consumer-group-heartbeat', 'fetch-offsets'] as const),
      ...(['list-offsets', 'fetch', 'commit-offsets'] as const),
    ],
    use: async (client, name) => {
      const consumer = client.consumer({ group: name, from: 'earliest' })
      for await (const record of consumer.subscribe('t')) {
        record.done()
        await consumer.commit()
        return
      }
    },
  },
  'a record for later': {
    apis: ['metadata', 'produce'],
    use: async (client) => client.producer().send('t', { value: 'x', delayMs: 60_000 }),
  },
  'a record with a schema': {
    apis: ['register-schema'],
    use: async (client) =>
      client.producer().send(topic('u', { value: serde.avro('string') }), { value: 'x' }),
  },
  'a worker of a queue': {
    apis: ['metadata', 'find-coordinator', 'share-group-heartbeat', 'share-fetch'],
    use: async (client, name) => client.queue('t', { group: name }).run(() => undefined),
  },
  'a list of records for later': {
    apis: ['list-scheduled'],
    use: async (client) => client.admin.scheduled.counts(),
  },
  'a look at mirrors': {
    apis: ['describe-mirrors'],
    use: async (client) => client.admin.mirrors.list(),
  },
  'an application of streams': {
    apis: [
      ...(['metadata', 'find-coordinator', 'streams-group-heartbeat'] as const),
      ...(['fetch-offsets', 'fetch', 'produce'] as const),
    ],
    use: async (client, name) => {
      const builder = new StreamsBuilder()
      builder.stream(topic('t', texts)).to(topic('u', texts))
      const app = new StreamsApp(client, builder.build(), { applicationId: name })
      await Promise.race([app.start(), app.finished])
      await app.finished
    },
  },
  'a question of the admin': {
    apis: ['metadata', 'list-offsets'],
    use: async (client) => client.admin.listOffsets('t', { type: 'latest' }),
  },
  'a change by the admin': {
    apis: ['create-topics'],
    use: async (client, name) => client.admin.createTopic(name),
  },
  'a list of schemas': {
    apis: ['list-schemas'],
    use: async (client) => client.admin.schemas.list(),
  },
  'a list of dead letters': {
    apis: ['metadata', 'list-scheduled'],
    use: async (client) => client.admin.deadLetters.list('t'),
  },
  'the cancelling of a record for later': {
    apis: ['change-scheduled'],
    use: async (client) => client.admin.scheduled.cancel('0-99'),
  },
  'the promotion of a mirror': {
    apis: ['describe-mirrors'],
    use: async (client) => client.admin.mirrors.promote(),
  },
}

/** Requests about partitions, groups or transactional ids, which may be refused one by one. */
const byPartition: readonly ApiName[] = [
  ...(['produce', 'fetch', 'list-offsets', 'commit-offsets', 'find-coordinator'] as const),
]

/** What a broker answers, with an error for each of them. */
function refuseEach(answer: Outcome<unknown>, code: ErrorCode): Outcome<unknown> {
  if (!answer.ok) return answer
  const { partitions, ...others } = answer.value as { readonly partitions?: readonly object[] }
  const error = { code, message: words }
  if (partitions === undefined) return { ok: true, value: { coordinators: [{ key: '', error }] } }
  return {
    ok: true,
    value: {
      ...others,
      partitions: partitions.map((one) => ({ ...one, committed: undefined, error })),
    },
  }
}

/** What becomes of a call whose requests of one sort are refused. */
async function endOf(
  cluster: TestCluster,
  {
    name,
    api,
    code,
    isEach,
    use,
  }: Pick<Loop, 'use'> & {
    readonly name: string
    readonly api: ApiName
    readonly code: ErrorCode
    readonly isEach: boolean
  },
): Promise<string> {
  let end = 'waits in silence'
  let refusedAtMs = 0
  const logger = warningsTo(({ reason }) => {
    if (end === 'waits in silence' && String(reason).includes(words)) end = 'says why'
  })
  const client = clientBehind(
    cluster,
    async (asked, ask) => {
      if (asked !== api) return ask()
      refusedAtMs ||= cluster.nowMs()
      return isEach ? refuseEach(await ask(), code) : refuse(code, words)
    },
    { logger },
  )
  use(client, `${name} ${api} ${code} ${isEach}`.replaceAll(' ', '-')).then(
    () => (end = 'goes on'),
    (cause: unknown) => {
      const isLate = end === 'waits in silence' && cluster.nowMs() - refusedAtMs > 1000
      end =
        isLate || !String(cause).includes(words)
          ? `ends late or without a reason: ${String(cause)}`
          : 'ends'
    },
  )
  await cluster.advance(4000)
  const seen = end
  await client.close({ timeoutMs: 0 }).catch(() => undefined)
  return seen
}

test('every call that is refused ends at once, or says why it waits', async () => {
  await using cluster = await startCluster(1)
  const { admin } = cluster.client()
  for (const name of ['t', 'u']) await admin.createTopic(name, { partitions: 1 })
  await cluster.client().producer().send('t', { value: 'a' })
  await cluster.client().producer().send('t', { value: 'b', delayMs: 60_000 })
  const requests = Object.entries(loops).flatMap(([name, { apis, use }]) =>
    apis.flatMap((api) =>
      [false, ...(byPartition.includes(api) ? [true] : [])].map((isEach) => ({
        name,
        api,
        isEach,
        use,
      })),
    ),
  )
  // All codes with all requests would take ten times as long: each request meets two, and each code several requests.
  const cases = requests.flatMap((request, index) =>
    [finalCodes, passingCodes].map((codes) => ({
      ...request,
      code: codes[index % codes.length] ?? 'INVALID_REQUEST',
    })),
  )
  const ends = await Promise.all(
    cases.map(async (one) => {
      const end = await endOf(cluster, one)
      const isRight = end === 'ends' || (end === 'says why' && passingCodes.includes(one.code))
      return isRight
        ? []
        : [`${one.name}, ${one.api}${one.isEach ? ' by partition' : ''}, ${one.code}: ${end}`]
    }),
  )
  expect(ends.flat()).toEqual([])
})

test('a group that cannot say where a partition goes on is asked again, and no record is left out', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer()
  for (const value of ['a', 'b']) await producer.send('t', { value })
  await client.admin.groups.resetOffsets('g', { offset: 1 }, { topic: 't' })
  let askedCount = 0
  const late = clientBehind(cluster, async (api, ask) => {
    if (api !== 'fetch-offsets' || ++askedCount > 2) return ask()
    return refuseEach(await ask(), askedCount === 1 ? 'KAFKA_STORAGE_ERROR' : 'NOT_READY')
  })
  const reading = late.consumer({ group: 'g', from: 'latest' }).subscribe('t')
  expect(await reading.next()).toMatchObject({ value: { offset: 1 } })
  await late.close()
})
