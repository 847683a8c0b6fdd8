/** Tests client quotas with a manual clock. */
import { expect, test } from 'vitest'
import { type RequestContext } from '../../../src/protocol/core/api/request-context.ts'
import { type ApiName } from '../../../src/protocol/core/api/apis.ts'
import { type Outcome } from '../../../src/protocol/core/api/error-code.ts'
import { type ConfigResource } from '../../../src/protocol/core/api/cluster-admin.ts'
import { ClientQuotas } from '../../../src/node/listeners/client-quotas.ts'
import { type RequestHandler } from '../../../src/ports/request-handler.ts'
import { ControllerHarness, settingsWith } from '../../golden/controller/controller-harness.ts'

const second = 1000
const user = (name: string, clientId?: string): ConfigResource => ({
  type: 'user',
  name,
  ...(clientId !== undefined && { clientId }),
})
const client = (name: string): ConfigResource => ({ type: 'client', name })

type RequestOverrides = Partial<RequestContext> & { readonly costMs?: number }

/**
 * Sets up a node with client quotas. `pauses` records both the throttle times sent to clients and the response delays.
 */
function quotas(...set: readonly (readonly [ConfigResource, string, string])[]) {
  const controller = new ControllerHarness()
  controller.startBrokers(1)
  controller.create('old', { partitions: 5, replication: 1 })
  const change = (...[resource, key, value]: Parameters<ControllerHarness['configure']>): void => {
    const outcome = controller.configure(resource, key, value)
    expect(outcome.ok && outcome.value.resources[0]?.error).toBeUndefined()
  }
  for (const one of set) change(...one)
  const time = { nowMs: 100 * second }
  const pauses: number[] = []
  const throttled: (readonly [string, number])[] = []
  const clock = {
    nowMs: () => time.nowMs,
    wallMs: () => 0,
    after: (delayMs: number, work: () => void) => {
      pauses.push(delayMs)
      queueMicrotask(work)
      return { cancel: () => undefined }
    },
  }
  const handled: { readonly api: ApiName; readonly request: unknown }[] = []
  let costMs = 0
  const handler: RequestHandler = {
    handle: async (api, request) => {
      time.nowMs += costMs
      handled.push({ api, request })
      const value = { partitions: [{ records: [new Uint8Array(600)] }], topics: [{ name: 'done' }] }
      return Promise.resolve({ ok: true, value: value as never })
    },
  }
  const limited = new ClientQuotas({
    clock,
    image: () => controller.image(),
    nodeConfig: { nodeId: 1, settings: settingsWith({ 'num.partitions': 3 }) },
    isTrusted: ({ principal }) => principal === 'User:node',
    onThrottled: (quota, ms) => throttled.push([quota, ms]),
  }).wrap(handler)
  const send = async (
    api: ApiName,
    { costMs: cost = 0, ...context }: RequestOverrides,
    request: object = { partitions: [{ records: new Uint8Array(3000) }] },
  ): Promise<Outcome<unknown>> => {
    costMs = cost
    const known = { principal: 'User:ann', clientId: 'a', deadlineAtMs: time.nowMs + 60 * second }
    return limited.handle(api, request, { ...known, ...context } as RequestContext)
  }
  return {
    time,
    pauses,
    throttled,
    change,
    handled,
    ask: send,
    pause: (ms: number) => ms > 0 && pauses.push(ms),
  }
}

test('a producer over its quota is throttled until its bytes are paid off, and may burst one second of quota after idling', async () => {
  const {
    ask: send,
    pauses,
    pause: throttle,
    time,
  } = quotas([client('a'), 'producer_byte_rate', '1000'])
  await send('produce', { throttle })
  await send('produce', { throttle })
  time.nowMs += 60 * second
  await send('produce', { throttle })
  expect(pauses).toEqual([2 * second, 5 * second, 2 * second])
})

test('a client that cannot be told to pause gets a delayed response, but before its deadline', async () => {
  const { ask: send, pauses, time } = quotas([client(''), 'consumer_byte_rate', '100'])
  await send('fetch', { clientId: 'anybody' })
  await send('fetch', { clientId: 'anybody', deadlineAtMs: time.nowMs + 6 * second })
  expect(pauses).toEqual([5 * second, 3 * second])
})

test('a producer that evades throttling by reconnecting gets delayed responses once it is 15 s over its quota', async () => {
  const { ask: send, pauses } = quotas([client('a'), 'producer_byte_rate', '500'])
  const escape = (): void => undefined
  for (let count = 0; count < 4; count++) await send('produce', { throttle: escape })
  expect(pauses).toEqual([2 * second, 8 * second])
})

test('a fetch returns at most one second of quota, and nothing while the consumer is over the debt limit', async () => {
  const {
    ask: send,
    handled,
    pause: throttle,
    time,
  } = quotas([client('a'), 'consumer_byte_rate', '10'])
  const request = { bytesMax: 1_000_000 }
  await send('fetch', {}, request) // a batch of 600 bytes is returned in full
  expect(await send('fetch', {}, request)).toMatchObject({ code: 'THROTTLED' })
  expect(await send('fetch', { throttle }, request)).toEqual({
    ok: true,
    value: { partitions: [] },
  })
  expect(handled).toEqual([{ api: 'fetch', request: { bytesMax: 10 } }])
  time.nowMs += 50 * second
  await send('fetch', {}, request)
  expect(handled).toHaveLength(2)
})

test.each([
  ['produce', { partitions: [{ records: new Uint8Array(3000) }] }],
  ['restore-records', { records: [new Uint8Array(1000), new Uint8Array(2000)] }],
] as const)('parallel %s requests get at most 15 s of quota in advance', async (api, request) => {
  const { ask: send, handled, time } = quotas([client('a'), 'producer_byte_rate', '1000'])
  const flood = async () =>
    Promise.all(Array.from({ length: 50 }, async () => send(api, {}, request)))
  expect((await flood()).at(-1)).toMatchObject({ code: 'THROTTLED' })
  expect(handled).toHaveLength(6)
  // A rejected request is not charged, so 30 s of quota pay for ten more.
  for (let round = 0; round < 10; round++) {
    time.nowMs += 3 * second
    await flood()
  }
  expect(handled).toHaveLength(16)
})

test('a share consumer that is far over its quota can acknowledge, but acquires no records', async () => {
  const { ask: send, handled } = quotas([client('a'), 'consumer_byte_rate', '10'])
  const request = { bytesMax: 1_000_000, recordCountMax: 500 }
  await send('share-fetch', {}, request)
  await send('share-fetch', {}, request)
  expect(handled).toMatchObject([
    { request: { bytesMax: 10, recordCountMax: 500 } },
    { request: { recordCountMax: 0 } },
  ])
})

test('clients without a quota and brokers are never throttled, but a client that poses as a broker is', async () => {
  const { ask: send, pauses } = quotas([client('a'), 'producer_byte_rate', '1'])
  const broker = { brokerId: 2 } as unknown as NonNullable<RequestContext['broker']>
  await send('produce', { clientId: 'b' })
  await send('fetch', {})
  await send('produce', { broker, principal: 'User:node' })
  expect(pauses).toEqual([])
  await send('produce', { broker })
  expect(pauses).toHaveLength(1)
})

test('a changed quota applies from the next request', async () => {
  const { ask: send, pauses, change } = quotas()
  await send('produce', {})
  change(client('a'), 'producer_byte_rate', '1000')
  await send('produce', {})
  change(client('a'), 'producer_byte_rate', '100000')
  await send('produce', {})
  expect(pauses).toEqual([2 * second])
})

test('a user quota is shared by all its client IDs, and a user and client quota applies to each separately', async () => {
  const { ask: send, pauses } = quotas(
    [user('ann'), 'producer_byte_rate', '1000'],
    [user('bob', ''), 'producer_byte_rate', '1000'],
  )
  for (const principal of ['User:ann', 'User:bob'])
    for (const clientId of ['a', 'b']) await send('produce', { principal, clientId })
  expect(pauses).toEqual([2 * second, 5 * second, 2 * second, 2 * second])
})

test('request_percentage limits a user’s request time, and throttles for at most a second', async () => {
  const { ask: send, pauses, pause: throttle } = quotas([user('ann'), 'request_percentage', '10'])
  await send('metadata', { throttle, costMs: 50 })
  await send('metadata', { throttle, costMs: 100 })
  await send('metadata', { throttle, costMs: 900 })
  expect(pauses).toEqual([400, second])
})

const topics = (...names: readonly string[]): object => ({
  topics: names.map((name) => ({ name, configs: {} })),
  validateOnly: false,
})

test('topic mutations beyond the quota are rejected individually, with a throttle time', async () => {
  const {
    ask: send,
    pauses,
    pause: throttle,
    handled,
    time,
  } = quotas([user('ann'), 'controller_mutation_rate', '0.5'])
  const outcome = await send('create-topics', { throttle }, topics('x', 'y', 'z'))
  expect(outcome).toMatchObject({
    value: {
      topics: [{ name: 'done' }, { name: 'z', error: { code: 'THROTTLING_QUOTA_EXCEEDED' } }],
    },
  })
  expect(handled).toHaveLength(1)
  expect(handled[0]?.request).toMatchObject({ topics: [{ name: 'x' }, { name: 'y' }] })
  expect(pauses).toEqual([2 * second])
  time.nowMs += 12 * second
  const removal = { names: ['old'] }
  for (let count = 0; count < 3; count++) await send('delete-topics', { throttle }, removal)
  expect(handled).toHaveLength(3)
})

test('an old client has all topics created and is then throttled, and a client that cannot pause has its entire request rejected', async () => {
  const {
    ask: send,
    pauses,
    pause: throttle,
    handled,
  } = quotas([user('ann'), 'controller_mutation_rate', '1'])
  const many = topics(...Array.from({ length: 10 }, (_, index) => `t${index}`))
  await send('create-topics', { throttle }, { ...many, pausesAfterwards: true })
  expect(handled[0]?.request).toMatchObject(many)
  expect(pauses).toEqual([20 * second])
  expect(await send('create-topics', {}, topics('x'))).toMatchObject({ code: 'THROTTLED' })
  expect(await send('create-topics', {}, { ...topics('x'), validateOnly: true })).toMatchObject({
    ok: true,
  })
})

const manyTopics = topics(...Array.from({ length: 10 }, (_, index) => `t${index}`))

test.each([
  ['producer_byte_rate', '1000', 'produce', undefined],
  ['consumer_byte_rate', '100', 'fetch', undefined],
  ['request_percentage', '10', 'metadata', undefined],
  ['controller_mutation_rate', '1', 'create-topics', manyTopics],
] as const)(
  'throttling by %s is reported once for the metrics',
  async (key, value, api, request) => {
    const { ask: send, pauses, pause: throttle, throttled } = quotas([user('ann'), key, value])
    await send(api, { throttle, costMs: 150 }, request)
    expect(pauses).toHaveLength(1)
    expect(throttled).toEqual([[key, pauses[0]]])
  },
)
