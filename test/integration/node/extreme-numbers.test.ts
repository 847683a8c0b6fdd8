/**
 * No number in a client's request may crash a broker, immediately or when the stored state is loaded. Random requests
 * rarely get past validation, so each case changes one field in the requests of a working application.
 */
import { expect, test } from 'vitest'
import { serde, topic } from '../../../src/app/sdk/index.ts'
import { apis } from '../../../src/protocol/core/api/apis.ts'
import { type Kind } from '../../../src/protocol/core/api/shape.ts'
import {
  type Application,
  applications,
  longMax,
  orders,
  overGrpc,
  startBroker,
} from './fuzzing-fixture.ts'
import { sample } from '../../sample.ts'

/** Yields copies of a value in which one number is at a limit, each with a name. In a list, all items change. */
function* extremesOf(kind: Kind, value: unknown): Generator<[string, unknown]> {
  if (kind.is === 'number') for (const limit of [kind.min, kind.max]) yield [` = ${limit}`, limit]
  if (value === undefined) return
  if (kind.is === 'shape') {
    const fields = value as Record<string, unknown>
    for (const [field, of] of Object.entries(kind.fields))
      for (const [name, changed] of extremesOf(of, fields[field]))
        yield [`.${field}${name}`, { ...fields, [field]: changed }]
  } else if (kind.is === 'list') {
    const items = value as unknown[]
    const changes = items.map((item) => new Map(extremesOf(kind.of, item)))
    for (const name of new Set(changes.flatMap((each) => [...each.keys()])))
      yield [name, items.map((item, index) => changes[index].get(name) ?? item)]
  }
}

/** Runs an application with the named change. Without one, it collects the possible changes. */
async function run(application: Application, change?: string) {
  const changes = new Set<string>()
  await using broker = await startBroker(async (api, request, send) => {
    let sent = request
    for (const [name, changed] of extremesOf(apis[api].request, request)) {
      if (change === undefined && overGrpc(api, changed) !== undefined) changes.add(api + name)
      if (change === api + name) sent = overGrpc(api, changed) ?? request
    }
    // A changed request can make the client poll without a pause.
    if (sent !== request) await broker.sleep(20)
    return send(sent)
  })
  const running = application(broker.client, broker.sleep).then(() => 'finished', String)
  return { outcome: await Promise.race([running, broker.sleep(8000)]), changes }
}

test.each(sample(Object.entries(applications), 3))(
  'a broker survives extreme numbers: %s',
  async (_, application) => {
    const { outcome, changes } = await run(application)
    expect(outcome).toBe('finished')
    expect(changes.size).toBeGreaterThan(20)
    const failures: string[] = []
    for (const change of changes) {
      await run(application, change).catch((cause: unknown) =>
        failures.push(`${change}: ${String(cause)}`),
      )
    }
    expect(failures).toEqual([])
  },
)

const timestamps = [Number.MAX_SAFE_INTEGER, 1, Number.MAX_SAFE_INTEGER - 1]

test.each([{}, { delayMs: 500 }])(
  'an extreme timestamp fails only its own record: %j',
  async (due) => {
    const { outcome } = await run(async (client) => {
      await client.admin.createTopic(orders, { partitions: 1 })
      const producer = client.producer()
      const results = await Promise.allSettled(
        timestamps.map(async (timestampMs) =>
          producer.send(orders, { value: 'tea', timestampMs, ...due }),
        ),
      )
      const rejected = { reason: { code: 'INVALID_TIMESTAMP' } }
      expect(results).toMatchObject([rejected, { status: 'fulfilled' }, rejected])
    })
    expect(outcome).toBe('finished')
  },
)

test('a topic without a limit keeps extreme timestamps', async () => {
  const received: number[] = []
  const { outcome } = await run(async (client) => {
    const config = { 'message.timestamp.after.max.ms': longMax }
    await client.admin.createTopic(orders, { partitions: 1, config })
    const producer = client.producer()
    await Promise.all(
      timestamps.map(async (timestampMs) => producer.send(orders, { value: 'tea', timestampMs })),
    )
    for await (const { timestampMs } of client.consumer({ from: 'earliest' }).subscribe(orders))
      if (received.push(timestampMs) === timestamps.length) break
  })
  expect({ outcome, received }).toEqual({ outcome: 'finished', received: timestamps })
})

test('compaction keeps records readable if tombstones never expire', async () => {
  const received: unknown[] = []
  const { outcome } = await run(async (client, sleep) => {
    const prices = topic('prices', { key: serde.string, value: serde.nullable(serde.string) })
    const config = {
      'cleanup.policy': 'compact',
      'max.compaction.lag.ms': '100',
      'delete.retention.ms': longMax,
    }
    await client.admin.createTopic(prices, { partitions: 1, config })
    const producer = client.producer()
    const records = [
      ['tea', '1'],
      ['milk', '2'],
      ['tea', undefined],
    ]
    await Promise.all(
      records.map(async ([key, value], timestampMs) =>
        producer.send(prices, { key, value, timestampMs }),
      ),
    )
    for (let count = 0; count < 5; count += 1) {
      await sleep(1000)
      await producer.send(prices, { key: 'salt', value: '3' })
    }
    for await (const { key, timestampMs } of client
      .consumer({ from: 'earliest' })
      .subscribe(prices))
      if (received.push(`${key} ${timestampMs}`) === 2) break
  })
  expect({ outcome, received }).toEqual({ outcome: 'finished', received: ['milk 1', 'tea 2'] })
})
