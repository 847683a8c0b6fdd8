/**
 * Tests the transaction checker on hand-written histories: valid ones pass, and each invariant detects its own
 * violation.
 */
import { describe, expect, test } from 'vitest'
import {
  type TransactionEvent,
  TransactionChecker,
} from '../../../sim/scenarios/checker/transaction-checker.ts'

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

function read(
  partition: string,
  values: readonly string[],
  transaction?: string,
): TransactionEvent {
  const by = transaction === undefined ? {} : { transaction }
  return { type: 'got', partition, records: records(values), ...by }
}

function finalRead(partition: string, ...values: string[]): TransactionEvent {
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

function accepted(producerEpoch: number, sentAtMs: number): TransactionEvent {
  const api = 'end-transaction'
  return { type: 'acted', sentAtMs, api, transactionalId: 'id', producerId: 7, producerEpoch }
}

function violationsOf(...events: readonly TransactionEvent[]): readonly string[] {
  const checker = new TransactionChecker()
  for (const event of events) checker.observe(event)
  return [...new Set(checker.finish(new Set(['in'])).map(({ rule }) => rule))]
}

test('valid histories pass: committed, aborted, with an unknown outcome, and copied after a retry', () => {
  const one = [...written('t1', 'a', 'b'), ended('t1', 'committed'), read('in', ['a'])]
  const two = [...written('t2', 'c'), ended('t2', 'aborted'), ...written('t3', 'd', 'e')]
  const copy = (value: string, by: string): readonly TransactionEvent[] => [
    read('in', [value], by),
    { type: 'copied', value, copy: `${value} by ${by}` },
    ...written(by, `${value} by ${by}`),
  ]
  const copied = [...copy('a', 'c1'), ...copy('a', 'c2')]
  const producers = [began(1, 10), accepted(1, 20), began(3, 30), accepted(1, 29), accepted(4, 50)]
  const end = [finalRead('in', 'a'), finalRead('more', 'b'), finalRead('out', 'a by c2')]
  expect(violationsOf(...one, ...two, ...copied, ...producers, ...end)).toEqual([])
})

describe('each invariant detects its own violation', () => {
  test('G1a: a record of an aborted transaction is read', () => {
    const aborted = [...written('t1', 'a'), ended('t1', 'aborted')]
    expect(violationsOf(...aborted, read('p', ['a']))).toEqual(['G1a'])
    expect(violationsOf(...aborted, finalRead('p', 'a'))).toEqual(['G1a'])
  })

  test('G1b: a record is read while its transaction is open', () => {
    const open = { type: 'wrote', transaction: 't1', value: 'a' } as const
    const rest = [...written('t1'), ended('t1', 'committed'), finalRead('p', 'a')]
    expect(violationsOf(open, read('p', ['a']), ...rest)).toEqual(['G1b'])
  })

  test('G1c: two transactions read from each other', () => {
    const both = [...written('t1', 'a'), ...written('t2', 'b')]
    const reads = [read('p', ['a'], 't2'), read('q', ['b'], 't1')]
    expect(violationsOf(...both, ...reads, finalRead('p', 'a'), finalRead('q', 'b'))).toEqual([
      'G1c',
    ])
  })

  test('T1: a transaction is torn', () => {
    expect(violationsOf(...written('t1', 'a', 'b'), finalRead('p', 'a'))).toEqual(['T1'])
  })

  test('T2: a request of a fenced producer is accepted', () => {
    expect(violationsOf(began(1, 10), began(2, 20), accepted(1, 30))).toEqual(['T2'])
  })

  test.each([
    ['p', 9, []],
    ['p', 10, ['T2']],
    ['q', 9, ['T2']],
  ])(
    'T2: a late write to %s that ends at %i, when p had 9 records, violates %j',
    (partition, endOffset, broken) => {
      const write = { ...accepted(1, 40), api: 'produce', written: { partition, endOffset } }
      expect(violationsOf(began(2, 20, 9), began(3, 30, 20), write)).toEqual(broken)
    },
  )

  test('T4: a record is copied twice, or never', () => {
    const input = [finalRead('in', 'x')]
    expect(violationsOf(...input)).toEqual(['T4'])
    const twice = ['x1', 'x2'].flatMap((copy): readonly TransactionEvent[] => [
      { type: 'copied', value: 'x', copy },
      ...written(copy, copy),
    ])
    expect(violationsOf(...twice, ...input, finalRead('out', 'x1', 'x2'))).toEqual(['T4'])
  })

  test('L1: a committed transaction is lost', () => {
    expect(violationsOf(...written('t1', 'a'), ended('t1', 'committed'), finalRead('p'))).toEqual([
      'L1',
    ])
  })

  test('L10: an offset that was read holds a different record in the final read', () => {
    expect(violationsOf(read('p', ['x']), finalRead('p', 'y'))).toEqual(['L10'])
  })
})

test('T6: an instance may get epoch after epoch, but none after a newer instance', () => {
  const by = (incarnationId: string, producerEpoch: number) => {
    return { ...began(producerEpoch, 0), incarnationId }
  }
  expect(violationsOf(by('old', 0), by('new', 5), by('old', 2), by('new', 7))).toEqual([])
  expect(violationsOf(by('old', 0), by('new', 1), by('old', 2))).toEqual(['T6'])
  expect(violationsOf(by('old', 0), by('new', 0))).toEqual(['T6'])
})

test('a read is an aborted read even if the producer learns of the abort only later', () => {
  const events = [...written('t', 'a'), read('p', ['a']), ended('t', 'aborted'), finalRead('p')]
  expect(violationsOf(...events)).toEqual(['G1a'])
})
