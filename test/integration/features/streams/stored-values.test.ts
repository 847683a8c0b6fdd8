/** A value that a store or a repartition topic would not return unchanged fails its record, and changes no state. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { serde } from '../../../../src/features/schemas/sdk/serde.ts'
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import { type Serde } from '../../../../src/base/serde.ts'
import { appFixture, type Define, numbers, pairs, rowsOf } from './app-fixture.ts'

class Money {
  cents = 1
}

const handwritten: Serde<unknown> = {
  serialize: (value) => utf8(JSON.stringify(value)),
  deserialize: (bytes = new Uint8Array(0)): unknown => JSON.parse(textOf(bytes)),
}
const validated = (schema: z.ZodType): Serde<unknown> => serde.json<unknown>(schema)
const avro = (type: unknown, options = {}): Serde<unknown> =>
  serde.avro<unknown>({ type: 'record', name: 'Row', fields: [{ name: 'at', type }] }, options)
const protobuf = (field: string): Serde<unknown> =>
  serde.protobuf<unknown>(`syntax = "proto3"; message Row { ${field} at = 1; }`)

/** Stores `special` for the input 1, and the input itself otherwise. */
function keeping(special: unknown, value?: Serde<unknown>): Define {
  return (builder) => {
    builder
      .stream(numbers('in'))
      .groupByKey()
      .aggregate<unknown>(
        () => undefined,
        (_, input) => ({ at: input === 1 ? special : input }),
        { store: 'rows', ...(value && { value }) },
      )
      .toStream()
      .mapValues(() => 0)
      .to(numbers('out'))
  }
}

test.each<[string, unknown, Serde<unknown>?]>([
  ['a Date', new Date(5)],
  ['a Date with serde.json', new Date(5), serde.json()],
  ['a Date with a handwritten serde', new Date(5), handwritten],
  ['a Buffer', Buffer.from('a'), serde.json()],
  ['a URL', new URL('https://example.com/'), serde.json()],
  ['a class instance', new Money(), serde.json()],
  ['undefined in an array', [undefined]],
  ['a Map', new Map([[1, 2]])],
  ['NaN', NaN],
  ['a number that an Avro float rounds', 0.1, avro('float')],
  ['a number that a Protobuf float rounds', 0.1, protobuf('float')],
  ['an absent field that Protobuf reads as 0', undefined, protobuf('int32')],
  [
    'a field that the validator strips',
    { a: 1 },
    validated(z.object({ at: z.number().or(z.object({})) })),
  ],
])('%s is refused, and the row and the output stay as they were', async (_, special, value) => {
  await using fixture = await appFixture({ in: 1, out: 1 }, { onError: 'skip' })
  await fixture.send('in', pairs(0, 2, 1))
  const app = await fixture.run(keeping(special, value))
  expect(await app.store('rows').all()).toMatchObject([{ key: 'k0', value: { at: 0 } }])
  expect(await fixture.read('out')).toHaveLength(1)
  expect(app.metrics()).toMatchObject([{ failedCount: 1 }])
})

test('by default, the application stops with the path of the value', async () => {
  await using fixture = await appFixture({ in: 1, out: 1 })
  const app = await fixture.run(keeping(new Date(5)))
  await fixture.send('in', pairs(1, 2))
  await expect(app.finished).rejects.toThrow(
    'value.at is an instance of Date, which its serde reads back as a string',
  )
  expect(await fixture.read('out')).toEqual([])
})

test('a Date is stored if its serde restores it', async () => {
  await using fixture = await appFixture({ in: 1, out: 1 })
  const define = keeping(new Date(5), validated(z.object({ at: z.coerce.date() })))
  await fixture.send('in', pairs(1, 2))
  await (await fixture.run(define)).close()
  expect(await rowsOf(await fixture.run(define), 'rows')).toEqual({ k1: { at: new Date(5) } })
})

test.each<[string, unknown, Serde<unknown>]>([
  ['an Avro double', 0.1, avro('double')],
  ['an exact Avro float', 0.5, avro('float')],
  ['an Avro map', { a: [1] }, avro({ type: 'map', values: { type: 'array', items: 'long' } })],
  [
    'an Avro timestamp',
    new Date(5),
    avro({ type: 'long', logicalType: 'timestamp-millis' }, { logicalTypes: true }),
  ],
  ['an Avro union', null, avro(['null', 'string'])],
  ['a Protobuf double', 0.1, protobuf('double')],
  ['a Protobuf default', 0, protobuf('int32')],
  ['a Protobuf list', ['a'], protobuf('repeated string')],
  ['an absent optional Protobuf field', undefined, protobuf('optional int32')],
])('%s is stored, and is the same after a restart', async (_, special, value) => {
  await using fixture = await appFixture({ in: 1, out: 1 })
  await fixture.send('in', pairs(1, 2))
  await (await fixture.run(keeping(special, value))).close()
  const app = await fixture.run(keeping(special, value))
  const row = (await app.store('rows').get('k1')) as { readonly at?: unknown }
  expect(row.at).toEqual(special)
})

test('a Date does not pass through a repartition topic as a string', async () => {
  await using fixture = await appFixture({ in: 1 })
  const app = await fixture.run((builder) =>
    builder
      .stream(numbers('in'))
      .mapValues((ms) => ({ at: new Date(ms) }))
      .repartition({ name: 'dates' }),
  )
  await fixture.send('in', pairs(0, 1))
  await expect(app.finished).rejects.toThrow('value.at is an instance of Date')
})
