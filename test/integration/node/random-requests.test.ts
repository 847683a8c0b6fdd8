/** No request that the gRPC listener can decode may crash a broker. `npm run broken-frames` covers Kafka's protocol. */
import { expect, test } from 'vitest'
import { type Random, seededRandom } from '../../../src/base/random.ts'
import { apis, apiNames, operationOf } from '../../../src/protocol/core/api/apis.ts'
import { type Kind } from '../../../src/protocol/core/api/shape.ts'
import { runsPerApi } from '../../tuning/run-count.ts'
import { applications, longMax, orders, overGrpc, startBroker } from './fuzzing-fixture.ts'

const texts = [
  'orders',
  'orders',
  'g',
  'mails',
  '',
  '1',
  '-1',
  '*',
  '__proto__',
  '../é\0',
  '(',
  longMax,
]
const settings = {
  'remote.log.storage.url': 's3://bucket',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

/** Prefers the values that fields of the same name have had in real messages, so that requests pass validation. */
class RequestGenerator {
  readonly #random: Random
  readonly #learned = new Map<string, Set<unknown>>()

  constructor(seed: string) {
    this.#random = seededRandom(seed)
  }

  learn(value: unknown, field = ''): void {
    if (typeof value === 'object' && value !== null && !(value instanceof Uint8Array))
      for (const [name, inner] of Object.entries(value))
        this.learn(inner, Array.isArray(value) ? field : name)
    else {
      const key = `${typeof value} ${field}`
      this.#learned.set(key, (this.#learned.get(key) ?? new Set()).add(value))
    }
  }

  generate(kind: Kind, field = ''): unknown {
    if (kind.is === 'list')
      return Array.from({ length: this.pick([0, 1, 1, 1, 2]) }, () => this.generate(kind.of, field))
    if (kind.is === 'either') return this.generate(this.pick(kind.kinds), field)
    if (kind.is === 'dictionary')
      return this.pick([{}, { [this.pick(texts)]: this.generate(kind.of) }])
    if (kind.is === 'word') return this.pick(kind.words)
    if (kind.is === 'exactly') return kind.value
    if (kind.is === 'shape') {
      const fields = Object.entries(kind.fields).filter(
        ([, of]) => !('isOptional' in of) || this.#random.chance(0.4),
      )
      return Object.fromEntries(fields.map(([name, of]) => [name, this.generate(of, name)]))
    }
    const value = this.pick(samplesOf(kind))
    const learned = this.#learned.get(`${typeof value} ${field}`)
    return learned !== undefined && this.#random.chance(0.7) ? this.pick([...learned]) : value
  }

  pick<T>(values: readonly T[]): T {
    return values[this.#random.below(values.length)]
  }
}

function samplesOf(kind: Kind): readonly unknown[] {
  if (kind.is === 'number') return [0, 1, 1000, kind.min, kind.max - 1, kind.max]
  const samples: Partial<Record<Kind['is'], unknown[]>> = {
    text: texts,
    flag: [false, false, true],
    mark: [true],
    real: [0, 1, -1, 1e-300, 1e308, Infinity, NaN],
    id: ['B'.repeat(22)],
    records: [[]],
    error: [{ code: 'NOT_READY', message: '' }],
    'error-code': ['NOT_READY'],
  }
  return samples[kind.is] ?? [0, 1, 32].map((length) => new Uint8Array(length))
}

const services = new Set(apiNames.map((api) => operationOf(api).service))
services.delete('Controller') // A broker's listener does not serve it.

test.each([...services])('a broker survives random requests to %s', async (service) => {
  const generator = new RequestGenerator(service + (process.env['FUZZ_SEED'] ?? ''))
  let isFuzzing = false
  await using broker = await startBroker(async (_, request, send) => {
    const outcome = await send(request)
    if (outcome.ok) generator.learn(outcome.value)
    if (!isFuzzing) generator.learn(request)
    return outcome
  }, settings)
  const { client, channel, sleep } = broker
  await applications['log'](client, sleep)
  await applications['jobs'](client, sleep)
  await client.admin.schedules.upsert(orders, 'tick', { everyMs: 5000, value: 'tea' })
  await client.admin.schemas.register('orders-value', { text: '"string"' })
  await client.admin.alterConfig(
    { type: 'topic', name: 'orders' },
    { 'sluice.iceberg.mode': 'bytes' },
  )
  await (await client.jobs('mails', { partitions: 1 })).addMany(['a', 'b', 'c'])
  isFuzzing = true
  const served = apiNames.filter((api) => operationOf(api).service === service)
  let acceptedCount = 0
  for (let count = served.length * runsPerApi.numRuns; count > 0; count -= 1) {
    const api = generator.pick(served)
    const request = overGrpc(api, generator.generate(apis[api].request))
    if (request === undefined) continue
    const outcome = await channel
      .request(api, request as never, { timeoutMs: 100 })
      .catch(() => undefined)
    if (outcome?.ok === true) acceptedCount += 1
  }
  expect(acceptedCount).toBeGreaterThan(0)
})
