/**
 * A confirmation applies to what its preview showed, and every route works through a node that leads nothing. The
 * compiler checks the table of changes against the endpoints, and the reads come from that list.
 */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { Client, RetryAfterError } from '../../src/app/sdk/index.ts'
import { StreamsApp, StreamsBuilder } from '../../src/features/streams/sdk/index.ts'
import { type Endpoint } from '../../src/protocol/http/core/endpoint.ts'
import {
  type ChangeName,
  type EndpointName,
  type EndpointRequest,
  endpoints,
} from '../../src/protocol/http/core/endpoints.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'
import { sluice } from '../processes/command.ts'
import { startLateApplication } from '../processes/late-application.ts'
import { waitForMetadata, waitForTopic } from '../processes/wait-for-metadata.ts'
import { WebApi } from '../processes/web-api.ts'

const password = 'top-secret'
const polling = { timeout: 60_000, interval: 100 }
const yearly = { cron: '@yearly', value: '1' }
const avro = (name: string): string =>
  JSON.stringify({ type: 'record', name: 'A', fields: [{ name, type: 'int', default: 0 }] })

let running: TemporaryCluster
let client: Client
let admin: Client['admin']
/** Of node 1, which is demoted. */
let api: WebApi
let otherApi: WebApi

beforeAll(async () => {
  running = await startTemporaryCluster({
    set: [
      longFetchTimeout,
      'broker.session.timeout.ms=30000',
      'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${password}";`,
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      ...['offsets.topic', 'scheduled.topic', 'transaction.state.log'].map(
        (topic) => `${topic}.num.partitions=2`,
      ),
    ],
  })
  client = new Client({
    bootstrap: running.bootstrap,
    sasl: { username: 'admin', password },
    logger: { debug() {}, info() {}, warn() {}, error() {} },
  })
  admin = client.admin
  ;[api, otherApi] = running.status.nodes.map(({ http }) => new WebApi(http, `admin:${password}`))
  await admin.demoteBroker(1)
  await admin.schemas.takeOver()
}, 240_000)

afterAll(async () => {
  await client.close({ timeoutMs: 1000 }).catch(() => undefined)
  await running[Symbol.asyncDispose]()
})

async function createTopic(name: string, config: Record<string, string> = {}): Promise<void> {
  await admin.createTopic(name, { partitions: 1, config })
  await waitForTopic(client, name)
}

async function recreate(
  name: string,
  create: (name: string) => Promise<unknown> = createTopic,
): Promise<void> {
  await admin.deleteTopic(name)
  await create(name)
}

async function createTable(name: string): Promise<void> {
  await createTopic(name, { 'sluice.iceberg.mode': 'bytes' })
  await admin.tables.flush(name)
}

async function write(topic: string, count: number, partition = 0): Promise<void> {
  await using producer = client.producer()
  await producer.sendMany(
    topic,
    Array.from({ length: count }, () => ({ value: 'x', partition })),
  )
  await producer.flush()
}

const exists = async (name: string) => (await admin.listTopics()).some((one) => one.name === name)
const endsOf = async (name: string) =>
  (await admin.listOffsets(name, { type: 'latest' })).map(({ offset }) => offset)

/** A job queue whose worker runs only until a job has failed. */
async function failingQueue(name: string, error: Error = new Error('down')) {
  const queue = await client.jobs<number>(name, {
    retry: { attempts: error instanceof RetryAfterError ? 5 : 1 },
  })
  const fail = async (id: string, state = 'dead'): Promise<string> => {
    const worker = queue.work(async () => Promise.reject(error))
    await vi.waitUntil(async () => (await stateOf(name, id)) === state, polling)
    await worker.close()
    return id
  }
  return { queue, fail, addDead: async () => fail((await queue.add(1)).id) }
}

const stateOf = async (queue: string, id: string) =>
  (await admin.queues.getJob(queue, id, { group: queue }))?.state

interface Scenario<E extends ChangeName = ChangeName> {
  /** The path parameter. Default: the scenario's name. */
  readonly name?: string
  readonly input?: EndpointRequest<E>
  /** Changes the target after the preview. */
  readonly change: () => Promise<unknown>
  /** For a change that makes the request itself invalid: its error, and what makes it valid again. */
  readonly invalid?: readonly [code: string, undo: () => Promise<unknown>]
  /** Absent if the action has no lasting effect here. */
  readonly isApplied?: () => Promise<boolean>
}

const onTable = async (name: string) => {
  await createTable(name)
  return { change: async () => recreate(name, createTable) }
}

const onDeadLetters = async (name: string) => {
  const { addDead } = await failingQueue(name)
  await addDead()
  await addDead()
  return {
    name: `${name}.dead`,
    input: { all: true },
    change: async () => {
      const { records } = await admin.deadLetters.list(`${name}.dead`)
      await admin.deadLetters.delete(`${name}.dead`, { ids: [records[0].id] })
    },
    isApplied: async () => (await admin.deadLetters.list(`${name}.dead`)).count === 0,
  }
}

const onSchedule = async (topic: string) => {
  await createTopic(topic)
  await admin.schedules.upsert(topic, 'a', yearly)
  return {
    input: { name: 'a' },
    change: async () => admin.schedules.upsert(topic, 'a', { ...yearly, value: '2' }),
  }
}

const onGroup = async (name: string) => {
  await createTopic(name)
  await write(name, 3)
  await admin.groups.resetOffsets(name, 'earliest', { topic: name })
  return { change: async () => admin.groups.resetOffsets(name, { offset: 1 }) }
}

const onPause = async (name: string, verb: 'pause' | 'resume') => {
  const other = verb === 'pause' ? 'resume' : 'pause'
  await admin.queues[verb](name)
  return {
    change: async () => admin.queues[other](name),
    isApplied: async () => (await admin.queues.limits(name)).isPaused === (verb === 'pause'),
  }
}

const aclOn = (name: string) =>
  ({
    principal: 'User:ann',
    permission: 'allow',
    operation: 'read',
    resourceType: 'topic',
    patternType: 'literal',
    name,
    host: '*',
  }) as const

const levelOf = async (name: string) =>
  (await api.call('GET /subjects/{subject}', { name })).compatibility
const register = async (subject: string, field: string) =>
  admin.schemas.register(subject, { type: 'AVRO', text: avro(field) })

const scenarios: {
  readonly [E in ChangeName]: (name: string) => Scenario<E> | Promise<Scenario<E>>
} = {
  'POST /topics': (name) => ({
    input: { name, partitions: 2 },
    change: async () => createTopic(name),
    invalid: ['TOPIC_ALREADY_EXISTS', async () => admin.deleteTopic(name)],
    isApplied: async () => (await endsOf(name)).length === 2,
  }),
  'DELETE /topics/{topic}': async (name) => {
    await createTopic(name)
    return { change: async () => recreate(name), isApplied: async () => !(await exists(name)) }
  },
  'POST /topics/{topic}/partitions': async (name) => {
    await createTopic(name)
    return {
      input: { partitions: 3 },
      change: async () => admin.createPartitions(name, 2),
      isApplied: async () => (await endsOf(name)).length === 3,
    }
  },
  'POST /topics/{topic}/elect': async (name) => {
    await admin.createTopic(name, { assignments: [[2, 3]] })
    const create = async () => admin.createTopic(name, { assignments: [[3, 2]] })
    return { change: async () => recreate(name, create) }
  },
  'PATCH /topics/{topic}/config': async (name) => {
    await createTopic(name)
    const resource = { type: 'topic', name } as const
    return {
      input: { 'retention.ms': '7777777' },
      change: async () => admin.alterConfig(resource, { 'retention.ms': '-1' }),
      isApplied: async () =>
        (await admin.describeConfig(resource)).some(({ value }) => value === '7777777'),
    }
  },
  'POST /topics/{topic}/records': async (name) => {
    await createTopic(name)
    return {
      input: { records: [{ value: 'x' }] },
      change: async () => recreate(name),
      isApplied: async () => (await endsOf(name))[0] === 1,
    }
  },
  'POST /streams/{application}/replay': async (name) => {
    let app = await startLateApplication(client, name)
    onTestFinished(async () => app.close())
    return {
      change: async () => app.close(),
      invalid: [
        '404 GROUP_ID_NOT_FOUND',
        async () => (app = await startLateApplication(client, name)),
      ],
      isApplied: async () => (await app.store('paths').get('ann', 0)) === 'abc',
    }
  },
  'POST /tables/{table}/flush': onTable,
  'POST /tables/{table}/resume': onTable,
  'POST /tables/{table}/rebuild': onTable,
  'DELETE /tables/{table}': async (name) => {
    const createDisabled = async (): Promise<void> => {
      await createTable(name)
      await admin.alterConfig({ type: 'topic', name }, { 'sluice.iceberg.mode': undefined })
    }
    await createDisabled()
    return {
      change: async () => recreate(name, createDisabled),
      isApplied: async () => (await admin.tables.list()).every((table) => table.name !== name),
    }
  },
  'PATCH /subjects': async (name) => {
    await register(name, 'a')
    return {
      input: { compatibility: 'FULL' },
      change: async () => admin.schemas.configure({ compatibility: 'FORWARD' }),
      isApplied: async () => (await levelOf(name)) === 'FULL',
    }
  },
  'PATCH /subjects/{subject}': async (name) => {
    await register(name, 'a')
    const input = { compatibility: 'FULL_TRANSITIVE' } as const
    return {
      input: { compatibility: 'NONE' },
      change: async () => otherApi.call('PATCH /subjects/{subject}', { name, input }),
      isApplied: async () => (await levelOf(name)) === 'NONE',
    }
  },
  'DELETE /subjects/{subject}': async (name) => {
    await register(name, 'a')
    return {
      change: async () => register(name, 'b'),
      isApplied: async () =>
        (await api.call('GET /subjects')).subjects.every(({ subject }) => subject !== name),
    }
  },
  'POST /subjects/{subject}/versions': (name) => ({
    input: { type: 'AVRO', schema: avro('a') },
    change: async () => register(name, 'b'),
    isApplied: async () => (await admin.schemas.version(name)).version === 2,
  }),
  'POST /topics/{topic}/queue/retry': onDeadLetters,
  'POST /topics/{topic}/queue/delete': onDeadLetters,
  'POST /topics/{topic}/jobs/retry': async (name) => {
    const { queue, fail, addDead } = await failingQueue(name)
    const id = await addDead()
    return {
      input: { group: name, id },
      change: async () => {
        await queue.retry(id)
        await fail(id)
      },
      isApplied: async () => (await stateOf(name, id)) === 'waiting',
    }
  },
  'POST /topics/{topic}/jobs/cancel': async (name) => {
    const { queue } = await failingQueue(name)
    const { id } = await queue.add(1, { delayMs: 3_600_000 })
    return {
      input: { group: name, id },
      change: async () => {
        await queue.retry(id)
        await vi.waitUntil(async () => (await stateOf(name, id)) === 'waiting', polling)
      },
      isApplied: async () => (await stateOf(name, id)) === 'cancelled',
    }
  },
  'PUT /topics/{topic}/schedules': async (name) => ({
    ...(await onSchedule(name)),
    input: { name: 'a', ...yearly, cron: '@monthly' },
    isApplied: async () => (await admin.schedules.get(name, 'a')).cron === '@monthly',
  }),
  'PATCH /topics/{topic}/schedules': async (name) => ({
    ...(await onSchedule(name)),
    input: { name: 'a', everyMs: 86_400_000 },
    isApplied: async () => {
      const { everyMs, value = [] } = await admin.schedules.get(name, 'a')
      return everyMs === 86_400_000 && Buffer.from(value).toString() === '2'
    },
  }),
  'POST /topics/{topic}/schedules/pause': async (name) => ({
    ...(await onSchedule(name)),
    isApplied: async () => (await admin.schedules.get(name, 'a')).isPaused,
  }),
  'POST /topics/{topic}/schedules/resume': async (name) => {
    const scenario = await onSchedule(name)
    await admin.schedules.pause(name, 'a')
    return { ...scenario, isApplied: async () => !(await admin.schedules.get(name, 'a')).isPaused }
  },
  'POST /topics/{topic}/schedules/run': async (name) => ({
    ...(await onSchedule(name)),
    isApplied: async () => (await endsOf(name))[0] === 1,
  }),
  'POST /topics/{topic}/schedules/remove': async (name) => ({
    ...(await onSchedule(name)),
    isApplied: async () => (await admin.schedules.list({ topic: name })).length === 0,
  }),
  'PATCH /groups/{group}/limits': (name) => ({
    input: { concurrency: 5 },
    change: async () => admin.queues.setLimits(name, { concurrency: 2 }),
    isApplied: async () => (await admin.queues.limits(name)).concurrency === 5,
  }),
  'POST /groups/{group}/pause': async (name) => onPause(name, 'pause'),
  'POST /groups/{group}/resume': async (name) => onPause(name, 'resume'),
  'DELETE /groups/{group}': async (name) => ({
    ...(await onGroup(name)),
    isApplied: async () => (await admin.groups.list()).every(({ groupId }) => groupId !== name),
  }),
  'POST /groups/{group}/reset': async (name) => ({
    ...(await onGroup(name)),
    input: { to: 'latest' },
    isApplied: async () => (await admin.groups.describe(name)).partitions[0]?.committed === 3,
  }),
  'POST /transactions/{id}/abort': async (name) => {
    const { next } = await openTransactions(name)
    return {
      change: next,
      isApplied: async () => (await admin.transactions.describe(name)).state !== 'ongoing',
    }
  },
  'PUT /users/{user}': (name) => ({
    input: { password: 'wanted' },
    change: async () => admin.users.set(name, 'other'),
    isApplied: async () =>
      new WebApi(running.status.nodes[0].http, `${name}:wanted`).call('GET /node').then(
        () => true,
        () => false,
      ),
  }),
  'DELETE /users/{user}': async (name) => {
    await admin.users.set(name, 'first')
    return {
      change: async () => {
        await admin.users.remove(name)
        await admin.users.set(name, 'first')
      },
      isApplied: async () => (await admin.users.list()).every((user) => user.name !== name),
    }
  },
  'POST /acls': async (name) => {
    await admin.acls.add([aclOn(name)])
    return {
      input: aclOn(name),
      change: async () => admin.acls.remove({ name }),
      isApplied: async () => (await admin.acls.list({ name })).length === 1,
    }
  },
  'POST /acls/remove': async (name) => {
    const add = async () => admin.acls.add([aclOn(name)])
    await add()
    return {
      input: aclOn(name),
      change: async () => admin.acls.remove({ name }),
      invalid: ['RESOURCE_NOT_FOUND', add],
      isApplied: async () => (await admin.acls.list({ name })).length === 0,
    }
  },
  'PATCH /quotas': (user) => ({
    input: { user, quotas: { producer_byte_rate: 7777 } },
    change: async () => admin.quotas.set({ user }, { producer_byte_rate: 5555 }),
    isApplied: async () =>
      (await admin.quotas.list()).some(({ quotas }) => quotas.producer_byte_rate === 7777),
  }),
}

/** Begins a transaction. `next` commits it and begins another. */
async function openTransactions(name: string): Promise<{ readonly next: () => Promise<void> }> {
  await createTopic(name)
  const producer = client.producer({ transactionalId: name, transactionTimeoutMs: 600_000 })
  let commit: (() => Promise<unknown>) | undefined
  const next = async (): Promise<void> => {
    await commit?.()
    const [isOpen, mayEnd] = [Promise.withResolvers<true>(), Promise.withResolvers<true>()]
    const ended = producer.transaction(async (transaction) => {
      await transaction.send(name, { value: 'x' })
      isOpen.resolve(true)
      await mayEnd.promise
    })
    commit = async () => {
      mayEnd.resolve(true)
      return ended
    }
    await Promise.race([isOpen.promise, ended])
    const isOngoing = async () => (await admin.transactions.describe(name)).state === 'ongoing'
    await vi.waitUntil(isOngoing, polling)
  }
  await next()
  return { next }
}

const changeNames = Object.entries(endpoints).flatMap(([name, { kind }]) =>
  kind === 'change' ? (name as ChangeName) : [],
)

test.each(changeNames)(
  '%s is rejected if its target has changed, and applies once',
  async (endpoint) => {
    const own = `case-${changeNames.indexOf(endpoint)}`
    const { name = own, input, change, invalid, isApplied } = await scenarios[endpoint](own)
    const previewOn = async (node: WebApi) => {
      await waitForMetadata(client)
      const dryRun = { name, input: input as never, dryRun: true } as const
      const { previewId = '', snapshot } = await node.call(endpoint, dryRun)
      return { name, input: { ...input, snapshot } as never, confirms: { previewId } }
    }
    const outdated = await previewOn(api)
    await change()
    await waitForMetadata(client)
    await expect(api.call(endpoint, outdated)).rejects.toThrow(invalid?.[0] ?? '409 TARGET_CHANGED')
    await invalid?.[1]()
    const request = await previewOn(otherApi)
    if (invalid === undefined) expect(await isApplied?.()).not.toBe(true)

    const done = await api.call(endpoint, request)
    expect(done.isDone).toBe(true)
    expect(await api.call(endpoint, request)).toEqual(done)
    const repeated = { ...request, confirms: { ...request.confirms, repeat: true } } as const
    expect(await api.call(endpoint, repeated)).toEqual(done)
    await expect(otherApi.call(endpoint, repeated)).rejects.toThrow('409 UNKNOWN_OUTCOME')
    await waitForMetadata(client)
    if (isApplied !== undefined) await expect.poll(isApplied, polling).toBe(true)
  },
)

test('a previewId belongs to one request', async () => {
  await createTopic('once')
  const produce = async (value: string, query: object) =>
    api.call('POST /topics/{topic}/records', {
      name: 'once',
      input: { records: [{ value }] },
      ...query,
    })
  const { previewId = '' } = await produce('a', { dryRun: true })
  const confirms = { previewId }
  await expect(
    api.call('DELETE /topics/{topic}', { name: 'once', confirms: { previewId: 'x' } }),
  ).rejects.toThrow('400')
  await expect(produce('b', { confirms })).rejects.toThrow(/^400 .* dry run of another request/)
  await Promise.all([produce('a', { confirms }), produce('a', { confirms })])
  await expect(produce('b', { confirms })).rejects.toThrow('already used for another request')
  expect(await endsOf('once')).toEqual([1])
})

test('a previewId confirms only the previewed input, with its keys in any order', async () => {
  const [one, other] = [aclOn('input-a'), aclOn('input-b')]
  await admin.acls.add([one, other])
  await waitForMetadata(client)
  const { previewId = '' } = await api.call('POST /acls/remove', { input: one, dryRun: true })
  const remove = async (input: typeof one) =>
    api.call('POST /acls/remove', { input, confirms: { previewId } })
  await expect(remove(other)).rejects.toThrow(/^400 .* dry run of another request/)
  const { host, ...rest } = one
  expect(await remove({ host, ...rest })).toMatchObject({ isDone: true })
  expect(await admin.acls.list({ name: other.name })).toHaveLength(1)
})

test('a previewId needs the snapshot of its dry run, and then allows for new records', async () => {
  const name = 'busy'
  await onGroup(name)
  await waitForMetadata(client)
  const [endpoint, input] = ['POST /groups/{group}/reset', { to: 'latest' }] as const
  const { previewId = '', snapshot = '' } = await api.call(endpoint, { name, input, dryRun: true })
  await write(name, 1)
  const request = { name, confirms: { previewId } }
  await expect(api.call(endpoint, { ...request, input })).rejects.toThrow(/^400 .* a snapshot/)
  await api.call(endpoint, { ...request, input: { ...input, snapshot } })
  expect((await admin.groups.describe(name)).partitions).toMatchObject([{ committed: 3 }])
})

test('a repeat returns the error of the earlier request with status 409', async () => {
  const name = 'gone'
  await createTopic(name)
  const { previewId = '' } = await api.call('DELETE /topics/{topic}', { name, dryRun: true })
  await admin.deleteTopic(name)
  await waitForMetadata(client)
  await expect(
    api.call('DELETE /topics/{topic}', { name, confirms: { previewId } }),
  ).rejects.toThrow('404 UNKNOWN_TOPIC_OR_PARTITION')
  await expect(
    api.call('DELETE /topics/{topic}', { name, confirms: { previewId, repeat: true } }),
  ).rejects.toThrow('409 UNKNOWN_TOPIC_OR_PARTITION')
})

test('the coordinator aborts only the expected transaction', async () => {
  const { next } = await openTransactions('expected')
  const first = await admin.transactions.describe('expected')
  await next()
  const second = await admin.transactions.describe('expected')
  const sameEpoch = { ...second, startedAtMs: Number(second.startedAtMs) - 1 }
  for (const expected of [first, sameEpoch])
    expect(await admin.transactions.abort('expected', { expected })).toBe(false)
  expect(await admin.transactions.abort('expected', { expected: second })).toBe(true)
})

test('a dry run rejects what the change would, with the same code', async () => {
  await createTopic('plain')
  await createTopic('compacted', { 'cleanup.policy': 'compact' })
  await createTopic('validated', { 'sluice.schema.validation': 'true' })
  await createTopic('protected', { 'sluice.deletion.protection': 'true' })
  const id = await (await failingQueue('shared')).addDead()
  await admin.groups.resetOffsets('auditors', 'latest', { topic: 'shared' })
  await register('frozen', 'a')
  await admin.schemas.configure({ mode: 'READONLY' }, { subject: 'frozen' })
  const produce = (name: string, record: object = { value: 'x' }) =>
    ['POST /topics/{topic}/records', name, { records: [record] }] as const
  const cases: readonly (readonly [ChangeName, string, object?])[] = [
    ['POST /acls', '', { ...aclOn('plain'), principal: 'ann' }],
    ['POST /acls', '', { ...aclOn('plain'), principal: 'user:ann' }],
    ['PATCH /quotas', '', { user: 'ann', quotas: { producer_byte_rate: -5 } }],
    ['PATCH /quotas', '', { ip: '192.0.2.1', quotas: { producer_byte_rate: 5 } }],
    ['PUT /users/{user}', 'User:bob', { password }],
    ['DELETE /users/{user}', 'nobody'],
    produce('plain', { value: 'x'.repeat(1_100_000) }),
    produce('plain', { value: 'x', timestampMs: Date.now() + 1e10 }),
    ...['compacted', 'validated', '_schemas', '__consumer_offsets'].map((name) => produce(name)),
    ...['_schemas', '__consumer_offsets', 'protected'].map(
      (name) => ['DELETE /topics/{topic}', name] as const,
    ),
    ['POST /subjects/{subject}/versions', 'pay-value ', { type: 'AVRO', schema: avro('a') }],
    ['POST /subjects/{subject}/versions', 'frozen', { type: 'AVRO', schema: avro('b') }],
    ['PATCH /subjects/{subject}', 'frozen', { compatibility: 'NONE' }],
    ['DELETE /subjects/{subject}', 'frozen'],
    ['PUT /topics/{topic}/schedules', 'shared', { name: 'a', ...yearly, value: '' }],
    ['PUT /topics/{topic}/schedules', 'shared', { name: 'a', ...yearly, value: 'text' }],
    ['PATCH /topics/{topic}/schedules', 'plain', { name: 'removed', cron: '@daily' }],
    ['POST /topics/{topic}/jobs/retry', 'shared', { group: 'shared', id }],
    ['POST /topics/{topic}/queue/delete', 'plain', { id: '0-999999' }],
  ]
  await waitForMetadata(client)
  for (const [endpoint, name, input] of cases) {
    const errorOf = async (query: { readonly dryRun?: true }) =>
      api.call(endpoint, { name, input: input as never, ...query }).then(
        () => 'accepted',
        (cause: unknown) => /4\d\d \w+/.exec(String(cause))?.[0] ?? String(cause),
      )
    const previewed = await errorOf({ dryRun: true })
    expect.soft(previewed, `${endpoint} ${name}`).toMatch(/^4/)
    expect.soft(await errorOf({}), `${endpoint} ${name}`).toBe(previewed)
  }
})

test('a preview counts the records that exist now, and warns of what the change ends', async () => {
  const name = 'growing'
  const preview = async <E extends ChangeName>(endpoint: E, input?: EndpointRequest<E>) =>
    api.call(endpoint, { name, dryRun: true, ...(input && { input }) })
  await createTopic(name)
  const shorter = { 'retention.ms': '600000' }
  expect((await preview('PATCH /topics/{topic}/config', shorter)).warnings).toBeUndefined()
  const { previewId = '' } = await preview('DELETE /topics/{topic}')
  await write(name, 1000)
  expect((await preview('DELETE /topics/{topic}')).summary).toContain('its 1,000 records')
  await expect(
    api.call('DELETE /topics/{topic}', { name, confirms: { previewId } }),
  ).rejects.toThrow('TARGET_CHANGED')
  expect((await preview('PATCH /topics/{topic}/config', shorter)).warnings?.join()).toContain(
    'deleted sooner',
  )

  await admin.queues.setLimits(name, { keyConcurrency: 1 })
  const unordered = await preview('PATCH /groups/{group}/limits', { keyConcurrency: null })
  expect(unordered.warnings?.join()).toContain('in any order')

  await admin.users.set('admin', 'stored')
  const { summary } = await api.call('DELETE /users/{user}', { name: 'admin', dryRun: true })
  expect(summary).toContain('sasl.jaas.config stays valid')
})

test('the lag and the reset of a stopped group count a partition that was added since', async () => {
  const name = 'widened'
  await createTopic(name)
  await write(name, 1)
  const stop = new AbortController()
  await using consumer = client.consumer({ group: name, from: 'earliest' })
  const consuming = consumer.run(name, () => undefined, { signal: stop.signal })
  const committed = async () =>
    (await admin.groups.describe(name).catch(() => undefined))?.partitions[0]?.committed
  await expect.poll(committed, polling).toBe(1)
  stop.abort()
  await consuming
  await consumer.close()
  await admin.createPartitions(name, 2, { force: true })
  await waitForTopic(client, name)
  await write(name, 3)
  await write(name, 50, 1)
  expect((await admin.groups.describe(name)).partitions.map(({ lag }) => lag)).toEqual([3, 50])
  await expect
    .poll(async () => (await api.call('GET /groups/{group}', { name })).lag, polling)
    .toBe(53)
  const lagSample = /^kafka_consumergroup_lag\{consumergroup="widened".* (\d+)$/gm
  const scrapes = running.status.nodes.map(async ({ http }) =>
    (await fetch(`http://${http}/metrics`)).text(),
  )
  const samples = (await Promise.all(scrapes)).join('\n').matchAll(lagSample)
  expect(Array.from(samples, ([, lag]) => Number(lag))).toEqual([3, 50])
  const input = { to: 'latest', topic: name }
  const { summary } = await api.call('POST /groups/{group}/reset', { name, input, dryRun: true })
  expect(summary).toContain('skip 53')
})

test('the dead jobs of one group are neither counted nor deleted for another group of the topic', async () => {
  const topic = 'shared-dead'
  await (await failingQueue(topic)).addDead()
  const name = `${topic}.dead`
  const countOf = async (group: string) =>
    (await api.call('GET /dead-letters', { input: { topic, group } }))[0]?.count
  const remove = async (group: string) =>
    api.call('POST /topics/{topic}/queue/delete', { name, input: { all: true, group } })
  await expect.poll(async () => countOf(topic), polling).toBe(1)
  expect(await countOf('audit')).toBe(0)
  await expect(remove('audit')).rejects.toThrow('no matching dead-letter record')
  const cli = ['dlq', 'delete', name, '--all', '--yes', '--json', '--bootstrap', running.bootstrap]
  const env = { SLUICE_USER: 'admin', SLUICE_PASSWORD: password }
  const { stdout } = await sluice([...cli, '--group', 'audit'], { env })
  expect(JSON.parse(stdout)).toMatchObject({ count: 0 })
  expect(await remove(topic)).toMatchObject({ summary: 'Deleted 1 dead-letter record.' })
})

test('the preview of a preferred election omits a demoted broker, as the election does', async () => {
  const name = 'demoted-leader'
  await admin.createTopic(name, { assignments: [[3, 2]] })
  await admin.demoteBroker(3)
  try {
    await expect
      .poll(async () => (await api.call('GET /topics/{topic}', { name })).partitions, polling)
      .toMatchObject([{ leader: 2, isr: expect.arrayContaining([3]) as unknown }])
    const elect = 'POST /topics/{topic}/elect'
    expect((await api.call(elect, { name, dryRun: true })).summary).toContain('0 partitions')
    expect(await api.call(elect, { name })).toMatchObject({ isDone: true })
  } finally {
    await admin.reinstateBroker(3)
  }
})

test('a replay names the option of an application that keeps no dropped records', async () => {
  const name = 'discarding'
  await createTopic(name)
  const builder = new StreamsBuilder()
  builder.stream(client.topic(name)).foreach(() => undefined)
  const options = { applicationId: `${name}-app`, droppedRecords: 'discard' } as const
  await using app = new StreamsApp(client, builder.build(), options)
  await app.start()
  const replay = async () =>
    api.call('POST /streams/{application}/replay', { name: options.applicationId }).catch(String)
  await expect.poll(replay, polling).toContain("droppedRecords: 'keep'")
})

test('cancelling the delivery of a retry cancels its job', async () => {
  const { queue, fail } = await failingQueue('slow', new RetryAfterError(3_600_000))
  const id = await fail((await queue.add(1)).id, 'retrying')
  const name = 'slow.slow.retry'
  const { scheduleId } = await vi.waitUntil(
    async () => (await admin.scheduled.list(name))[0],
    polling,
  )
  const { summary } = await api.call('POST /topics/{topic}/queue/delete', {
    name,
    input: { id: scheduleId },
  })
  expect(summary).toContain(`job ${id}`)
  expect(await stateOf('slow', id)).toBe('cancelled')
  expect(await admin.scheduled.list(name)).toEqual([])
})

test('a retry that another broker schedules needs the permission to write to the queue', async () => {
  const { queue, fail } = await failingQueue('guarded')
  const id = await fail((await queue.add(1, { uniqueId: 'a' })).id)
  await admin.users.set('helper', password)
  const grant = { principal: 'User:helper', operation: 'all', resourceType: 'topic' } as const
  await admin.acls.add([
    { ...grant, name: 'guarded.', patternType: 'prefixed' },
    { ...grant, name: 'guarded', operation: 'read' },
    { ...grant, name: 'guarded', operation: 'describe-configs' },
    { ...grant, name: 'guarded', resourceType: 'group' },
    { ...grant, name: 'kafka-cluster', resourceType: 'cluster', operation: 'describe' },
  ])
  const helper = new WebApi(running.status.nodes[0].http, `helper:${password}`)
  const retry = async () => {
    await waitForMetadata(client)
    const input = { all: true, allGroups: true }
    return helper.call('POST /topics/{topic}/queue/retry', { name: 'guarded.dead', input })
  }
  await expect(retry()).rejects.toThrow('403 TOPIC_AUTHORIZATION_FAILED')
  expect(await stateOf('guarded', id)).toBe('dead')
  await admin.acls.add([{ ...grant, name: 'guarded', operation: 'write' }])
  await retry()
  await expect.poll(async () => stateOf('guarded', id), polling).toBe('waiting')
})

test('every other route works through the node too, which has led nothing', async () => {
  const name = 'read'
  const id = await (await failingQueue(name)).addDead()
  await admin.alterConfig({ type: 'topic', name }, { 'sluice.iceberg.mode': 'bytes' })
  await admin.schedules.upsert(name, name, yearly)
  await register(name, 'a')
  await waitForMetadata(client)
  const fields: Readonly<Record<string, string>> = { name, id, group: name, state: 'dead' }
  for (const [endpoint, { kind, takes }] of Object.entries<Endpoint>(endpoints)) {
    if (kind === 'change') continue
    const input = Object.fromEntries(takes.required?.map((key) => [key, fields[key]]) ?? [])
    const request = { name: endpoint.includes('{broker}') ? '2' : name, input: input as never }
    await expect.soft(api.call(endpoint as EndpointName, request), endpoint).resolves.toBeDefined()
  }
  expect((await api.call('GET /brokers'))[0]).toMatchObject({ id: 1, leaderCount: 0 })
})
