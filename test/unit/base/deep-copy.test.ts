/** Tests of deep copies and defensive serdes. */
import { expect, test } from 'vitest'
import { copyOf, copyWith, defensiveSerde } from '../../../src/base/deep-copy.ts'
import { type Serde } from '../../../src/base/serde.ts'
import { serde } from '../../../src/client/serde.ts'

class Money {
  readonly cents: number
  constructor(cents: number) {
    this.cents = cents
  }
}

// eslint-disable-next-line sluice/restricted-syntax -- users extend what they like
class Counter extends Map<string, number> {
  sum(): number {
    return [...this.values()].reduce((one, other) => one + other, 0)
  }
}

test.each([
  ['JSON', { a: [1, { b: null }], c: 'x' }],
  ['bytes', { bytes: Uint8Array.of(1, 2, 3) }],
  ['floats', Float64Array.of(1.5)],
  ['a date', new Date(5)],
  ['a map', new Map([['a', new Set([{ b: 1 }])]])],
])('the copy of %s is equal but not identical', (_, value) => {
  const copy = copyOf(value)
  expect(copy).toEqual(value)
  expect(copy).not.toBe(value)
})

test('a Buffer stays a Buffer, and instances of other classes are shared', () => {
  expect(copyOf({ hex: Buffer.from('ff', 'hex') }).hex.toString('hex')).toBe('ff')
  expect(copyOf(new Counter([['a', 2]])).sum()).toBe(2)
  const money = new Money(5)
  expect(copyOf({ money }).money).toBe(money)
})

test('copyWith copies a class instance through its serde', () => {
  const serde: Serde<Money> = {
    serialize: ({ cents }) => Uint8Array.of(cents),
    deserialize: (bytes) => new Money(bytes?.[0] ?? 0),
  }
  const money = new Money(5)
  const copy = copyWith(serde, money)
  expect(copy).toEqual(money)
  expect(copy).not.toBe(money)
})

test('the copy of a cyclic object is cyclic', () => {
  const cyclic: { next?: unknown; name: string } = { name: 'a' }
  cyclic.next = { children: [cyclic, cyclic] }
  const copy = copyOf(cyclic) as { next: { children: unknown[] } }
  expect(copy).not.toBe(cyclic)
  expect(copy.next.children[1]).toBe(copy)
})

test('only serdes that may mutate their input are wrapped with defensive copies', () => {
  const schema = { '~standard': { validate: (value: unknown) => ({ value }) } }
  const [text, json] = [serde.string, serde.json()]
  const readOnlySerdes: readonly unknown[] = [
    text,
    json,
    serde.int64,
    serde.nullable(json),
    serde.windowed(text),
  ]
  for (const one of readOnlySerdes) {
    expect(defensiveSerde(one as Serde<unknown>)).toBe(one)
  }
  const custom: Serde<number> = { serialize: () => undefined, deserialize: () => 0 }
  const others: readonly unknown[] = [
    custom,
    serde.bytes,
    serde.json(schema),
    serde.nullable(custom),
  ]
  for (const one of others) {
    expect(defensiveSerde(one as Serde<unknown>)).not.toBe(one)
  }
})
