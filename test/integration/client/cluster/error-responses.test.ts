/**
 * Injects every error code into each retry loop of the client. A permanent error must fail the call at once. Any other
 * error must fail it too, or cause a warning with the broker's message within seconds.
 */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { serde } from '../../../../src/app/sdk/index.ts'
import { type ApiName } from '../../../../src/protocol/core/api/apis.ts'
import {
  type ErrorCode,
  errorCodes,
  type Outcome,
  reject,
} from '../../../../src/protocol/core/api/error-code.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { interceptedClient, startCluster, warningsTo } from '../start-cluster.ts'

const brokerMessage = 'the broker has its reasons'

/** Codes that no retry can fix. */
const permanentCodes = errorCodes.filter((code) => /AUTH\w+_FAILED|INVALID_REQUEST/.test(code))

/** A client call and the requests that it sends. The `name` passed to `use` is unique in the cluster. */
interface Loop {
  readonly apis: readonly ApiName[]
  readonly use: (client: Client, name: string) => Promise<unknown>
  /** Codes that are not injected at a given request, only at the loop's other requests. A comment gives the reason. */
  readonly except?: Partial<Record<ApiName, readonly ErrorCode[]>>
}

const texts = { key: serde.string, value: serde.string }

const joinCodes: readonly ErrorCode[] = [
  'UNKNOWN_MEMBER_ID',
  'FENCED_MEMBER_EPOCH',
  'UNRELEASED_INSTANCE_ID',
]
/** Codes that a loop handles specially at one request. They are always injected there. */
const special: Partial<Record<ApiName, readonly ErrorCode[]>> = {
  produce: [
    'UNKNOWN_PRODUCER_ID',
    'OUT_OF_ORDER_SEQUENCE_NUMBER',
    'INVALID_PRODUCER_EPOCH',
    'CORRUPT_MESSAGE',
  ],
  'consumer-group-heartbeat': joinCodes,
  'streams-group-heartbeat': joinCodes,
  'commit-offsets': ['STALE_MEMBER_EPOCH'],
}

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
  'a consumer': {
    apis: ['metadata', 'list-offsets', 'fetch'],
    use: async (client) => client.consumer({ from: 'earliest' }).subscribe('t').next(),
  },
  'a member of a group': {
    apis: [
      ...(['find-coordinator', 'consumer-group-heartbeat', 'fetch-offsets'] as const),
      ...(['list-offsets', 'fetch', 'commit-offsets'] as const),
    ],
    except: {
      // The member releases the partition and continues.
      'commit-offsets': ['UNKNOWN_MEMBER_ID', 'FENCED_INSTANCE_ID'],
    },
    use: async (client, name) => {
      const consumer = client.consumer({ group: name, from: 'earliest' })
      for await (const record of consumer.subscribe('t')) {
        record.done()
        await consumer.commit()
        return
      }
    },
  },
  'a scheduled record': {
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
  'counting scheduled records': {
    apis: ['list-scheduled'],
    use: async (client) => client.admin.scheduled.counts(),
  },
  'listing mirrors': {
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
  'an admin query': {
    apis: ['metadata', 'list-offsets'],
    use: async (client) => client.admin.listOffsets('t', { type: 'latest' }),
  },
  'an admin change': {
    apis: ['create-topics'],
    use: async (client, name) => client.admin.createTopic(name),
  },
  'listing schemas': {
    apis: ['list-schemas'],
    use: async (client) => client.admin.schemas.list(),
  },
  'listing dead letters': {
    apis: ['metadata', 'list-scheduled'],
    use: async (client) => client.admin.deadLetters.list('t'),
  },
  'cancelling a scheduled record': {
    apis: ['change-scheduled'],
    use: async (client) => client.admin.scheduled.cancel('0-99'),
  },
  'promoting a mirror': {
    apis: ['describe-mirrors'],
    use: async (client) => client.admin.mirrors.promote(),
  },
}

/** Requests whose partitions, groups or transactional IDs can be rejected individually. */
const byPartition: readonly ApiName[] = [
  ...(['produce', 'fetch', 'list-offsets', 'commit-offsets', 'find-coordinator'] as const),
]

/** Returns the broker's response with an error in each entry. */
function rejectEach(response: Outcome<unknown>, code: ErrorCode): Outcome<unknown> {
  if (!response.ok) return response
  const { partitions, ...others } = response.value as { readonly partitions?: readonly object[] }
  const error = { code, message: brokerMessage }
  if (partitions === undefined) return { ok: true, value: { coordinators: [{ key: '', error }] } }
  return {
    ok: true,
    value: {
      ...others,
      partitions: partitions.map((one) => ({ ...one, committed: undefined, error })),
    },
  }
}

/** A call, the request to reject, and the error code. */
interface Case extends Pick<Loop, 'use'> {
  readonly name: string
  readonly api: ApiName
  readonly code: ErrorCode
  readonly isPerPartition: boolean
}

/**
 * Each code is injected at one request of the loop: every second code at the first request, which is cheapest, and the
 * rest round-robin. Each request also gets a permanent code. The full cross product would take six times as long.
 */
function casesOf(name: string, { apis, use, except }: Loop): readonly Case[] {
  const requests = apis.flatMap((api) =>
    [false, ...(byPartition.includes(api) ? [true] : [])].map((isPerPartition) => ({
      api,
      isPerPartition,
    })),
  )
  return errorCodes.flatMap((code, turn) => {
    const open = requests
      .filter(({ api }) => except?.[api]?.includes(code) !== true)
      // For a single partition, this code means that another member owns it.
      .filter(({ isPerPartition }) => !isPerPartition || code !== 'STALE_MEMBER_EPOCH')
    expect(open, `${name}, ${code}`).not.toEqual([])
    const chosen = turn % 2 === 0 ? 0 : Math.floor(turn / 2) % open.length
    return open
      .filter(
        ({ api }, index) =>
          index === chosen ||
          permanentCodes[index % permanentCodes.length] === code ||
          special[api]?.includes(code) === true,
      )
      .map((request) => ({ ...request, name, code, use }))
  })
}

/**
 * Returns how a call has ended by `timeUp`. Its client is closed as soon as that is known, so that it sends no more
 * requests.
 */
async function outcomeOf(
  cluster: TestCluster,
  { name, api, code, isPerPartition, use }: Case,
  timeUp: Promise<void>,
): Promise<string> {
  let rejectedAtMs = 0
  let onWarning = (): void => undefined
  const warned = new Promise<void>((resolve) => (onWarning = resolve))
  const logger = warningsTo(({ reason }) => {
    if (String(reason).includes(brokerMessage)) onWarning()
  })
  const client = interceptedClient(
    cluster,
    async (requestedApi, forward) => {
      if (requestedApi !== api) return forward()
      rejectedAtMs ||= cluster.nowMs()
      return isPerPartition ? rejectEach(await forward(), code) : reject(code, brokerMessage)
    },
    { logger },
  )
  const ended = use(client, `${name} ${api} ${code} ${isPerPartition}`.replaceAll(' ', '-')).then(
    () => 'succeeds',
    (cause: unknown) =>
      cluster.nowMs() - rejectedAtMs > 1000 || !String(cause).includes(brokerMessage)
        ? `ends late or without a reason: ${String(cause)}`
        : 'ends',
  )
  const end = await Promise.race([
    ended,
    // A call may warn just before it ends.
    warned.then(async () => (permanentCodes.includes(code) ? ended : 'says why')),
    timeUp.then(() => 'waits without a warning'),
  ])
  await client.close({ timeoutMs: 0 }).catch(() => undefined)
  return end
}

test('for every error code, a rejected call fails at once or warns why it is waiting', async () => {
  await using cluster = await startCluster(1)
  const { admin } = cluster.client()
  for (const name of ['t', 'u']) await admin.createTopic(name, { partitions: 1 })
  await cluster.client().producer().send('t', { value: 'a' })
  await cluster.client().producer().send('t', { value: 'b', delayMs: 60_000 })
  const failures: string[] = []
  for (const [name, loop] of Object.entries(loops)) {
    const timeUp = cluster.advance(4000)
    const all = casesOf(name, loop).map(async (one) => {
      const end = await outcomeOf(cluster, one, timeUp)
      if (end === 'ends' || end === 'says why') return
      failures.push(
        `${name}, ${one.api}${one.isPerPartition ? ' by partition' : ''}, ${one.code}: ${end}`,
      )
    })
    await Promise.all([timeUp, ...all])
  }
  expect(failures).toEqual([])
})

test('a failed offset fetch is retried, and no record is skipped', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer()
  for (const value of ['a', 'b']) await producer.send('t', { value })
  await client.admin.groups.resetOffsets('g', { offset: 1 }, { topic: 't' })
  let requestCount = 0
  const late = interceptedClient(cluster, async (api, forward) => {
    if (api !== 'fetch-offsets' || ++requestCount > 2) return forward()
    return rejectEach(await forward(), requestCount === 1 ? 'KAFKA_STORAGE_ERROR' : 'NOT_READY')
  })
  const reading = late.consumer({ group: 'g', from: 'latest' }).subscribe('t')
  expect(await reading.next()).toMatchObject({ value: { offset: 1 } })
  await late.close()
})
