/**
 * What a serde writes, it reads back unchanged, and the bytes conform to the schema whose ID they carry. Otherwise the
 * write fails and names the field. `validators` is crossed with every way to write a record.
 */
import { Ajv } from 'ajv'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { type Client, type Serde, serde, topic } from '../../../../src/app/sdk/index.ts'
import {
  StreamsApp,
  StreamsBuilder,
  TopologyTestDriver,
} from '../../../../src/features/streams/sdk/index.ts'
import { recordOf, type TestCluster } from '../../../../src/testkit/index.ts'
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import { startCluster } from '../../client/start-cluster.ts'

class Point {
  readonly x: number
  constructor(x: number) {
    this.x = x
  }

  get double(): number {
    return 2 * this.x
  }
}

class Account {
  readonly id = 'ann'
  readonly hash = 'SECRET'
  toJSON(): object {
    return { id: this.id }
  }
}

class TaggedRow {
  readonly id = 'ann'
  readonly [Symbol.toStringTag] = 'Row'
}

/** A validator of one field, a value for it, and what is read back. Without `read`, the write must fail. */
interface Field {
  readonly name: string
  readonly type: z.ZodType
  readonly sent: unknown
  readonly read?: unknown
}

const date = new Date(86_400_000)
const kept = (name: string, type: z.ZodType, sent: unknown, read = sent): Field => ({
  name,
  type,
  sent,
  read,
})
const rejected = (name: string, type: z.ZodType, sent: unknown): Field => ({ name, type, sent })
const user = z.object({ id: z.string() })
const row = { id: 'ann', hash: 'SECRET' }
const toDate = (text: string): Date => new Date(text)
const dateCodec = z.codec(z.iso.datetime(), z.date(), {
  decode: toDate,
  encode: (at) => at.toISOString(),
})
const fields: readonly Field[] = [
  kept('string', z.string(), 'tü😀'),
  kept('null', z.null(), null),
  kept('undefined', z.string().optional(), undefined),
  kept('default', z.number().default(1), undefined, 1),
  kept('stripped', user, row, { id: 'ann' }),
  kept('stripped in a list', z.array(user), [row], [{ id: 'ann' }]),
  kept('stripped in a map', z.record(z.string(), user), { a: row }, { a: { id: 'ann' } }),
  kept('stripped in a union', z.union([z.number(), user]), row, { id: 'ann' }),
  kept('stripped date', user, { id: 'ann', at: date }, { id: 'ann' }),
  kept(
    'stripped by a transform',
    z.looseObject({}).transform(({ id }) => ({ id })),
    row,
    { id: 'ann' },
  ),
  kept('hidden by toJSON', z.looseObject({}), new Account(), { id: 'ann' }),
  kept(
    'redacted',
    z.string().transform(() => '***'),
    'SECRET',
    '***',
  ),
  kept('trimmed', z.string().trim(), ' a ', 'a'),
  kept('coerced number', z.coerce.number(), '5', 5),
  kept('coerced date', z.coerce.date(), date),
  kept('parsed date', z.iso.datetime().transform(toDate), date),
  kept('date codec', dateCodec, date),
  kept(
    'parsed URL',
    z.url().transform((text) => new URL(text)),
    new URL('http://a/b'),
  ),
  kept('class as data', z.object({ x: z.number() }), new Point(1), { x: 1 }),
  kept(
    'restored class',
    z.object({ x: z.number() }).transform(({ x }) => new Point(x)),
    new Point(1),
  ),
  kept('class with a string tag', user, new TaggedRow(), { id: 'ann' }),
  rejected('wrong type', z.string(), 5),
  rejected('strict', z.strictObject({ id: z.string() }), row),
  rejected('date', z.date(), date),
  rejected('date as anything', z.unknown(), date),
  rejected('date or string', z.union([z.date(), z.string()]), date),
  rejected('date with a fallback', z.date().catch(new Date(0)), date),
  rejected('invalid date', z.coerce.date(), new Date(Number.NaN)),
  rejected('URL', z.instanceof(URL), new URL('http://a/b')),
  rejected('Buffer', z.instanceof(Buffer), Buffer.from('a')),
  rejected('Buffer as anything', z.any(), Buffer.from('a')),
  rejected('class', z.instanceof(Point), new Point(1)),
  rejected('class as anything', z.unknown(), new Point(1)),
  rejected('getter', z.object({ double: z.number().default(0) }), new Point(1)),
  rejected('Set', z.set(z.number()), new Set([1])),
  rejected('Map', z.map(z.string(), z.number()), new Map([['a', 1]])),
  rejected(
    'list to Set',
    z.array(z.number()).transform((list) => new Set(list)),
    [1],
  ),
  rejected('bigint', z.bigint(), 1n),
  rejected('coerced bigint', z.coerce.bigint(), '1'),
  rejected('NaN', z.nan(), Number.NaN),
  rejected('NaN as null', z.number().nullable().catch(null), Number.NaN),
  rejected('Infinity', z.any(), Infinity),
  rejected('undefined in a list', z.array(z.string().optional()), [undefined]),
  rejected(
    'scaled',
    z.number().transform((euros) => euros * 100),
    1999,
  ),
  rejected(
    'appended',
    z.string().transform((text) => `${text}!`),
    'a',
  ),
  rejected(
    'to another type',
    z.string().transform((text) => text.length),
    'abc',
  ),
  rejected(
    'renamed',
    user.transform(({ id }) => ({ name: id })),
    row,
  ),
]

/** Puts a field into a container. `path` is its position there. */
const containers = [
  { path: '.one', type: (one: z.ZodType) => z.object({ one }), value: (one: unknown) => ({ one }) },
  {
    path: '[0].item',
    type: (item: z.ZodType) => z.array(z.object({ item })),
    value: (item: unknown) => [{ item }],
  },
]

function jsonSerdeOf(type: z.ZodType, registry: boolean): Serde<unknown> | undefined {
  try {
    return registry ? serde.json(type, { registry }) : serde.json(type)
  } catch (error) {
    expect(String(error)).toMatch(/cannot be represented in JSON Schema/)
    return undefined
  }
}

function check(chosen: readonly Field[], nesting: typeof containers, registry: boolean): void {
  const byName = (part: (field: Field) => unknown) =>
    Object.fromEntries(chosen.map((field, index) => [`f${index}`, part(field)]))
  let type: z.ZodType = z.object(byName((field) => field.type) as z.ZodRawShape)
  let sent: unknown = { hash: 'SECRET', ...byName((field) => field.sent) }
  let read: unknown = byName((field) => field.read)
  for (const each of nesting)
    [type, sent, read] = [each.type(type), each.value(sent), each.value(read)]
  const value = jsonSerdeOf(type, registry)
  if (value === undefined) return
  const write = () => recordOf(topic('t', { value }), { value: sent })
  const prefix = nesting.reduce((inner, { path }) => path + inner, '')
  const invalid = chosen.flatMap((field, index) =>
    'read' in field ? [] : [`${prefix}.f${index}`.replace(/^\./, '')],
  )
  if (invalid.length > 0) {
    expect(write).toThrow(expect.objectContaining({ code: 'SERIALIZATION_FAILED' }))
    expect(write).toThrow(new RegExp(invalid.join('|').replaceAll(/[.[\]]/g, String.raw`\$&`)))
    return
  }
  const record = write()
  const stored = textOf((record.raw().value ?? utf8('')).subarray(registry ? 5 : 0))
  expect(stored).not.toContain('SECRET')
  expect(record.value).toEqual(read)
  // Passing on what was read changes nothing more.
  expect(recordOf(topic('t', { value }), { value: record.value }).value).toEqual(read)
}

test.each(fields)('$name', (field) => {
  for (const registry of [false, true]) check([field], [], registry)
})

test('any combination of fields, at any depth, is read back or rejected by name', async () => {
  const valid = fields.filter((field) => 'read' in field)
  const field = fc.oneof(
    { arbitrary: fc.constantFrom(...valid), weight: 4 },
    fc.constantFrom(...fields),
  )
  const nesting = fc.array(fc.constantFrom(...containers), { maxLength: 2 })
  await fc.assert(fc.property(fc.array(field, { maxLength: 4 }), nesting, fc.boolean(), check), {
    numRuns: 150,
  })
})

test.each([
  [
    'a Set',
    Object.defineProperty(Object.assign(new Set([1]), { id: 1 }), Symbol.toStringTag, {
      value: 'Tags',
    }),
  ],
  ['bytes', new Blob(['a'])],
])('without a validator, a field that holds %s is rejected by name', (kind, field) => {
  expect(() => serde.json().serialize({ field })).toThrow(`field is ${kind}`)
})

test('without a validator, an object with #private fields and no toJSON is rejected by name', () => {
  class Price {
    readonly currency = 'EUR'
    readonly #cents = 1999
    get cents(): number {
      return this.#cents
    }
  }
  class Token {
    readonly #text = 'a'
    read(): string {
      return this.#text
    }
  }
  class Cached {
    readonly id = 'a'
    readonly #cache = new Map()
    get isCold(): boolean {
      return this.#cache.size === 0
    }
  }
  const encoded = Object.assign(new Price(), { toJSON: () => 1999 })
  const json = serde.json()
  expect(() => serde.json<unknown>(z.any()).serialize([new Token()])).toThrow(
    '[0] would be read back',
  )
  for (const value of [new Price(), new Token(), new Cached()])
    expect(() => json.serialize([value])).toThrow('[0] is an object with #private fields')
  expect(json.deserialize(json.serialize([encoded]))).toEqual([1999])
})

test('a default that differs each time is stored, so that all readers agree', () => {
  let count = 0
  const json = serde.json<unknown>(z.object({ id: z.number().default(() => ++count) }))
  const bytes = json.serialize({})
  expect(json.deserialize(bytes)).toEqual(json.deserialize(bytes))
})

test.each([
  ['an asynchronous validator', z.string().refine(async () => Promise.resolve(true))],
  ['a transform that throws', z.string().transform((text): unknown => JSON.parse(text))],
])('%s is rejected without an unhandled rejection', (_name, type) => {
  expect(() => serde.json<unknown>(type).serialize('a')).toThrow('only synchronous validators')
  expect(() => serde.json<unknown>(type).deserialize(utf8('"a"'))).toThrow('only synchronous')
})

test('a key keeps the order of its fields, and so its partition', () => {
  const key = serde.json(z.object({ a: z.number(), b: z.object({ c: z.number(), d: z.number() }) }))
  expect(textOf(key.serialize({ b: { d: 1, c: 2 }, a: 3 }) ?? utf8(''))).toBe(
    '{"b":{"d":1,"c":2},"a":3}',
  )
})

test.each<[string, object, unknown, string]>([
  [
    'a regular expression’s flag',
    z.object({ sku: z.string().regex(/^a.b$/s) }),
    { sku: 'a\nb' },
    'sku',
  ],
  [
    'a Date for an object',
    { properties: { at: { type: 'object' } } },
    { at: date },
    'at must be object',
  ],
  ['toJSON', { required: ['hash'] }, new Account(), 'hash'],
  ['an inherited property', { required: ['id'] }, Object.create({ id: 1 }), 'id'],
  ['an undefined property', { minProperties: 1 }, { a: undefined }, 'fewer than 1'],
])(
  'JSON that %s makes violate the registered schema is rejected',
  (_name, schema, sent, message) => {
    const value = serde.json<unknown>(schema, { registry: true })
    expect(() => recordOf(topic('t', { value }), { value: sent })).toThrow(message)
  },
)

describe.each([false, true])('on a cluster, with registry: %s', (registry) => {
  let cluster: TestCluster
  let client: Client
  let topicCount = 0

  beforeAll(async () => {
    cluster = await startCluster(1, { settings: { 'iceberg.warehouse.url': 's3://test' } })
    client = cluster.client()
  })

  afterAll(async () => cluster.close())

  const type = z.object({ user, count: z.number().default(1), note: z.unknown().optional() })
  const json = (): Serde<unknown> =>
    registry ? serde.json<unknown>(type, { registry }) : serde.json<unknown>(type)
  const asValue = (name: string) => topic(name, { value: json() })
  const strings = (name: string) => topic(name, { key: serde.string, value: serde.string })

  /** Runs a topology for one input record. Rejects if the application fails. */
  async function runStreams(name: string, build: (input: ReturnType<typeof streamOf>) => unknown) {
    const builder = new StreamsBuilder()
    build(streamOf(builder, name))
    await client.admin.createTopic(`${name}.in`, { partitions: 1 })
    await client.producer().send(strings(`${name}.in`), { key: 'k', value: 'v' })
    const app = new StreamsApp(client, builder.build(), { applicationId: name })
    await app.start()
    await Promise.race([app.finished, cluster.advance(3000)])
    await app.close()
  }
  const streamOf = (builder: StreamsBuilder, name: string) => builder.stream(strings(`${name}.in`))

  /** Each writes `value`, and may return the topic that holds it, if that is not `name`. */
  const ways: Record<string, (name: string, value: unknown) => Promise<unknown>> = {
    send: async (name, value) => client.producer().send(asValue(name), { value }),
    sendMany: async (name, value) => {
      await using producer = client.producer()
      await producer.sendMany(asValue(name), [{ value }])
      await producer.flush()
    },
    'a key': async (name, key) =>
      client.producer().send(topic(name, { key: json() }), { key, value: undefined }),
    'serde.nullable': async (name, value) =>
      client.producer().send(topic(name, { value: serde.nullable(json()) }), { value }),
    'a transaction': async (name, value) =>
      client
        .producer({ transactionalId: name })
        .transaction(async (tx) => tx.send(asValue(name), { value })),
    'a delay': async (name, value) =>
      client.producer().send(asValue(name), { value, delayMs: 100 }),
    'a schedule': async (name, value) => {
      await client.admin.schedules.upsert(asValue(name), 'tick', { everyMs: 1000, value })
      await cluster.advance(3000)
      await client.admin.schedules.remove(name, 'tick')
    },
    'a job that is dead-lettered': async (name, value) => {
      await client.admin.createTopic(`${name}.dead`, { partitions: 1 })
      await client.producer().send(asValue(name), { value })
      const stop = new AbortController()
      const options = { retry: { attempts: 1 }, deadLetter: `${name}.dead`, signal: stop.signal }
      const queue = client.queue(asValue(name), { group: name, from: 'earliest' })
      const running = queue.run(async () => Promise.reject(new Error('no')), options)
      await cluster.advance(2000)
      stop.abort()
      await running
      return `${name}.dead`
    },
    'a Streams sink': async (name, value) =>
      runStreams(name, (input) => {
        input.mapValues(() => value).to(topic(name, { key: serde.string, value: json() }))
      }),
    'a Streams store': async (name, value) => {
      await runStreams(name, (input) =>
        input.groupByKey().aggregate(
          () => value,
          () => type.parse(value), // a store refuses a value that its validator would change
          { store: 'rows', value: json() },
        ),
      )
      return `${name}-rows-changelog`
    },
  }

  async function newTopic(): Promise<string> {
    const name = `t${++topicCount}`
    await client.admin.createTopic(name, { partitions: 1 })
    return name
  }

  test.each(Object.entries(ways))(
    '%s writes the validator’s output, or fails',
    async (way, write) => {
      const name = await newTopic()
      const holder = await write(name, { user: row, hash: 'SECRET' })
      await using consumer = client.consumer({ from: 'earliest' })
      for await (const record of consumer.subscribe(typeof holder === 'string' ? holder : name)) {
        const bytes = Buffer.from((way === 'a key' ? record.key : record.value) ?? [])
        const text = bytes.toString('latin1')
        expect(text).not.toContain('SECRET')
        const stored =
          way === 'a key' ? '{"count":1,"user":{"id":"ann"}}' : '{"user":{"id":"ann"},"count":1}'
        expect(text).toContain(stored)
        if (!registry) break
        const subject = `${typeof holder === 'string' && way.includes('store') ? holder : name}-${way === 'a key' ? 'key' : 'value'}`
        const { schema } = await client.admin.schemas.version(subject)
        expect(new Ajv().validate(JSON.parse(schema.text) as object, JSON.parse(stored))).toBe(true)
        break
      }
      await expect(write(await newTopic(), { user: row, note: date })).rejects.toThrow(
        'note would be read back',
      )
    },
  )

  test('every value that is written becomes a valid row of a table', async () => {
    const name = await newTopic()
    const config = { 'sluice.iceberg.mode': registry ? 'schema' : 'string' }
    await client.admin.alterConfig({ type: 'topic', name }, config)
    const valid = fields.filter(
      (one) => 'read' in one && jsonSerdeOf(one.type, registry) !== undefined,
    )
    const shape = Object.fromEntries(valid.map((one) => [one.name, one.type]))
    const value = Object.fromEntries(valid.map((one) => [one.name, one.sent]))
    expect(valid.length).toBeGreaterThan(15)
    await client
      .producer()
      .send(topic(name, { value: jsonSerdeOf(z.object(shape), registry) }), { value })
    await client.admin.tables.flush(name)
    const { contents } = await client.admin.tables.describe(name)
    expect(contents).toMatchObject({ rowCount: 1, invalidRowCount: 0 })
  })

  test('the test driver rejects the same values', () => {
    const builder = new StreamsBuilder()
    const input = topic('in', { key: serde.string, value: json() })
    builder.stream(input).to(topic('out', { key: serde.string, value: json() }))
    const driver = new TopologyTestDriver(builder.build())
    expect(() => {
      driver.pipe(input, { key: 'k', value: { user: row, note: date } })
    }).toThrow('note would be read back')
  })

  test('a record of release 0.3.3, which holds the validator’s input, stays readable', async () => {
    const handle = asValue(await newTopic())
    const producer = client.producer()
    await producer.send(handle, { value: { user: row } })
    await using consumer = client.consumer({ from: 'earliest' })
    for await (const record of consumer.subscribe(handle)) {
      expect(record.value).toEqual({ user: { id: 'ann' }, count: 1 })
      if (record.offset === 1) break
      const id = (record.raw().value ?? utf8('')).subarray(0, registry ? 5 : 0)
      await producer.send(handle.name, {
        value: Buffer.concat([id, utf8(JSON.stringify({ user: row }))]),
      })
    }
  })
})
