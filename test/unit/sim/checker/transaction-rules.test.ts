/**
 * Tests the transaction checker on hand-written histories: valid ones pass, and each invariant detects its own
 * violation.
 */
import { describe, expect, test } from 'vitest'
import {
  type TransactionEvent,
  TransactionRules,
} from '../../../../src/sim/checker/transaction-rules.ts'

/** The events of a transaction, from its writes to the point at which its commit may be requested. */
function written(transaction: string, ...values: string[]): readonly TransactionEvent[] {
  const writes = values.map((value) => ({ type: 'wrote', transaction, value }) as const)
  return [...writes, { type: 'ending', transaction }]
}

function ended(transaction: string, outcome: 'committed' | 'aborted'): TransactionEvent {
  return { type: 'ended', transaction, outcome }
}

function records(values: readonly string[]): { offset: number; value: string }[] {
  return values.map((value, offset) => ({ offset, value }))
}

function got(partition: string, values: readonly string[], transaction?: string): TransactionEvent {
  const by = transaction === undefined ? {} : { transaction }
  return { type: 'got', partition, records: records(values), ...by }
}

function atLast(partition: string, ...values: string[]): TransactionEvent {
  return { type: 'read-at-last', partition, records: records(values) }
}

function began(producerEpoch: number, atMs: number, highWatermark = 0): TransactionEvent {
  const highWatermarks = new Map([['p', highWatermark]])
  return {
    type: 'began',
    incarnationId: 'one',
    atMs,
    highWatermarks,
    transactionalId: 'id',
    producerId: 7,
    producerEpoch,
  }
}

function acted(producerEpoch: number, sentAtMs: number): TransactionEvent {
  const what = 'end-transaction'
  return { type: 'acted', sentAtMs, what, transactionalId: 'id', producerId: 7, producerEpoch }
}

function rulesBroken(...events: readonly TransactionEvent[]): readonly string[] {
  const rules = new TransactionRules()
  for (const event of events) rules.observe(event)
  return [...new Set(rules.finish(new Set(['in'])).map(({ rule }) => rule))]
}

test('valid histories pass: committed, aborted, with an unknown outcome, and copied after a retry', () => {
  const one = [...written('t1', 'a', 'b'), ended('t1', 'committed'), got('in', ['a'])]
  const two = [...written('t2', 'c'), ended('t2', 'aborted'), ...written('t3', 'd', 'e')]
  const copy = (value: string, by: string): readonly TransactionEvent[] => [
    got('in', [value], by),
    { type: 'copied', value, copy: `${value} by ${by}` },
    ...written(by, `${value} by ${by}`),
  ]
  const copied = [...copy('a', 'c1'), ...copy('a', 'c2')]
  const producers = [began(1, 10), acted(1, 20), began(3, 30), acted(1, 29), acted(4, 50)]
  const end = [atLast('in', 'a'), atLast('more', 'b'), atLast('out', 'a by c2')]
  expect(rulesBroken(...one, ...two, ...copied, ...producers, ...end)).toEqual([])
})

describe('each invariant detects its own violation', () => {
  test('G1a: a record of an aborted transaction is read', () => {
    const aborted = [...written('t1', 'a'), ended('t1', 'aborted')]
    expect(rulesBroken(...aborted, got('p', ['a']))).toEqual(['G1a'])
    expect(rulesBroken(...aborted, atLast('p', 'a'))).toEqual(['G1a'])
  })

  test('G1b: a record is read while its transaction is open', () => {
    const open = { type: 'wrote', transaction: 't1', value: 'a' } as const
    const rest = [...written('t1'), ended('t1', 'committed'), atLast('p', 'a')]
    expect(rulesBroken(open, got('p', ['a']), ...rest)).toEqual(['G1b'])
  })

  test('G1c: two transactions read from each other', () => {
    const both = [...written('t1', 'a'), ...written('t2', 'b')]
    const reads = [got('p', ['a'], 't2'), got('q', ['b'], 't1')]
    expect(rulesBroken(...both, ...reads, atLast('p', 'a'), atLast('q', 'b'))).toEqual(['G1c'])
  })

  test('T1: a transaction is torn', () => {
    expect(rulesBroken(...written('t1', 'a', 'b'), atLast('p', 'a'))).toEqual(['T1'])
  })

  test('T2: a request of a fenced producer is accepted', () => {
    expect(rulesBroken(began(1, 10), began(2, 20), acted(1, 30))).toEqual(['T2'])
  })

  test.each([
    ['p', 9, []],
    ['p', 10, ['T2']],
    ['q', 9, ['T2']],
  ])(
    'T2: a late write to %s that ends at %i, when p had 9 records, violates %j',
    (partition, endOffset, broken) => {
      const write = { ...acted(1, 40), what: 'produce', written: { partition, endOffset } }
      expect(rulesBroken(began(2, 20, 9), began(3, 30, 20), write)).toEqual(broken)
    },
  )

  test('T4: a record is copied twice, or never', () => {
    const input = [atLast('in', 'x')]
    expect(rulesBroken(...input)).toEqual(['T4'])
    const twice = ['x1', 'x2'].flatMap((copy): readonly TransactionEvent[] => [
      { type: 'copied', value: 'x', copy },
      ...written(copy, copy),
    ])
    expect(rulesBroken(...twice, ...input, atLast('out', 'x1', 'x2'))).toEqual(['T4'])
  })

  test('L1: a committed transaction is lost', () => {
    expect(rulesBroken(...written('t1', 'a'), ended('t1', 'committed'), atLast('p'))).toEqual([
      'L1',
    ])
  })

  test('L10: an offset that was read holds a different record in the final read', () => {
    expect(rulesBroken(got('p', ['x']), atLast('p', 'y'))).toEqual(['L10'])
  })
})

test('T6: an instance may get epoch after epoch, but none after a newer instance', () => {
  const by = (incarnationId: string, producerEpoch: number) => {
    return { ...began(producerEpoch, 0), incarnationId }
  }
  expect(rulesBroken(by('old', 0), by('new', 5), by('old', 2), by('new', 7))).toEqual([])
  expect(rulesBroken(by('old', 0), by('new', 1), by('old', 2))).toEqual(['T6'])
  expect(rulesBroken(by('old', 0), by('new', 0))).toEqual(['T6'])
})
