/** Tests the history checker on hand-written histories, including deletions and compacted partitions. */
import { describe, expect, test } from 'vitest'
import { type HistoryEvent } from '../../../../src/testkit/sim/history.ts'
import { HistoryChecker } from '../../../sim/scenarios/checker/history-checker.ts'

const partition = 'p-0'
let sent = 0

function invoked(value: string, producer = 'a', order = sent++): HistoryEvent {
  const isIdempotent = producer === 'i'
  return { type: 'send-invoked', producer, partition, value, order, isIdempotent }
}

function ok(value: string, offset: number): HistoryEvent {
  return { type: 'send-ok', value, offset }
}

function records(from: number, ...values: string[]): { offset: number; value: string }[] {
  return values.map((value, index) => ({ offset: from + index, value }))
}

function polled(from: number, ...values: string[]): HistoryEvent {
  return { type: 'polled', consumer: 'c', partition, records: records(from, ...values) }
}

function finalRead(...values: string[]): HistoryEvent {
  return { type: 'final-read', partition, logStartOffset: 0, records: records(0, ...values) }
}

const fromTheStart: HistoryEvent = { type: 'assigned', consumer: 'c', partition, offset: 0 }

function violationsOf(...events: HistoryEvent[]): readonly string[] {
  const checker = new HistoryChecker()
  for (const event of events) checker.observe(event)
  return [...new Set(checker.finish().map(({ rule }) => rule))]
}

describe('valid histories pass', () => {
  test('sends that are acknowledged and read back', () => {
    expect(
      violationsOf(
        invoked('x'),
        invoked('y'),
        fromTheStart,
        ok('x', 0),
        ok('y', 1),
        polled(0, 'x'),
        polled(1, 'y'),
        finalRead('x', 'y'),
      ),
    ).toEqual([])
  })

  test('a send with an unknown outcome may appear late, twice, or not at all', () => {
    const start = [
      invoked('x'),
      { type: 'send-info', value: 'x' } as const,
      invoked('y'),
      ok('y', 0),
    ]
    expect(violationsOf(...start, finalRead('y', 'x'))).toEqual([])
    expect(violationsOf(...start, finalRead('y', 'x', 'x'))).toEqual([])
    expect(violationsOf(...start, finalRead('y'))).toEqual([])
  })

  test('a retry may duplicate, and the acknowledgement names either copy', () => {
    const start = [invoked('x'), invoked('y'), ok('x', 2), ok('y', 3)]
    expect(violationsOf(...start, finalRead('x', 'y', 'x', 'y'))).toEqual([])
  })

  test('a consumer may seek anywhere', () => {
    expect(
      violationsOf(
        invoked('x'),
        ok('x', 0),
        fromTheStart,
        polled(0, 'x'),
        fromTheStart,
        polled(0, 'x'),
        finalRead('x'),
      ),
    ).toEqual([])
  })
})

describe('each invariant detects its own violation, and no other invariant does', () => {
  test('L1: an acknowledged value is missing or at another offset, or its partition was never read', () => {
    expect(violationsOf(invoked('x'), ok('x', 0), finalRead())).toEqual(['L1'])
    expect(violationsOf(invoked('x'), invoked('y'), ok('y', 1), finalRead('y', 'x'))).toContain(
      'L1',
    )
    expect(violationsOf(invoked('x'), ok('x', 0))).toEqual(['L1'])
  })

  test('L2: one offset was seen with two values', () => {
    expect(violationsOf(invoked('x'), invoked('y'), polled(0, 'x'), finalRead('y'))).toEqual(['L2'])
    expect(
      violationsOf(invoked('x'), invoked('y'), ok('x', 0), polled(0, 'y'), finalRead('x')),
    ).toContain('L2')
  })

  test('L3: offsets of the final read skip or repeat', () => {
    for (const offsets of [
      [0, 2],
      [1, 2],
      [1, 0],
    ]) {
      const read: HistoryEvent = {
        type: 'final-read',
        partition,
        logStartOffset: 0,
        records: ['x', 'y'].map((value, index) => ({ value, offset: offsets[index] ?? 0 })),
      }
      expect(violationsOf(invoked('x'), invoked('y'), read)).toEqual(['L3'])
    }
  })

  test('L4: a value was never sent, definitely failed, or was sent to another partition', () => {
    expect(violationsOf(finalRead('x'))).toEqual(['L4'])
    expect(violationsOf(invoked('x'), { type: 'send-fail', value: 'x' }, finalRead('x'))).toEqual([
      'L4',
    ])
    const elsewhere: HistoryEvent = {
      type: 'send-invoked',
      producer: 'a',
      partition: 'p-1',
      value: 'x',
      order: 0,
      isIdempotent: false,
    }
    expect(violationsOf(elsewhere, finalRead('x'))).toEqual(['L4'])
  })

  test('L6: a value of an idempotent producer occurs twice', () => {
    expect(violationsOf(invoked('x', 'i'), ok('x', 0), finalRead('x', 'x'))).toEqual(['L6'])
    expect(violationsOf(invoked('x', 'i'), finalRead('x', 'x'))).toEqual(['L6'])
  })

  test('L5: acknowledged values of one producer appear out of order', () => {
    expect(
      violationsOf(
        invoked('x', 'a', 0),
        invoked('y', 'a', 1),
        ok('y', 0),
        ok('x', 1),
        finalRead('y', 'x'),
      ),
    ).toEqual(['L5'])
    expect(
      violationsOf(
        invoked('x', 'a', 0),
        invoked('y', 'b', 0),
        ok('y', 0),
        ok('x', 1),
        finalRead('y', 'x'),
      ),
    ).toEqual([])
  })

  test('L7: a send that started later has the lower offset', () => {
    expect(
      violationsOf(invoked('x'), ok('x', 1), invoked('y', 'b'), ok('y', 0), finalRead('y', 'x')),
    ).toEqual(['L7'])
  })

  test('L8: a consumer skips, repeats or goes back', () => {
    const start = [invoked('x'), invoked('y'), invoked('z'), fromTheStart]
    const end = finalRead('x', 'y', 'z')
    expect(violationsOf(...start, polled(1, 'y'), end)).toEqual(['L8'])
    expect(violationsOf(...start, polled(0, 'x'), polled(2, 'z'), end)).toEqual(['L8'])
    expect(violationsOf(...start, polled(0, 'x'), polled(0, 'x'), end)).toEqual(['L8'])
  })

  test('L9: a consumer gets a record at the high watermark', () => {
    const dirty: HistoryEvent = {
      type: 'polled',
      consumer: 'c',
      partition,
      records: records(0, 'x'),
      highWatermark: 0,
    }
    expect(violationsOf(invoked('x'), dirty, finalRead('x'))).toEqual(['L9'])
  })

  test('L10: a consumed record is missing from the final read', () => {
    expect(violationsOf(invoked('x'), polled(0, 'x'), finalRead())).toEqual(['L10'])
  })
})

describe('deletions', () => {
  const due = (before: number): HistoryEvent => ({ type: 'deletion-due', partition, before })
  const sends = [invoked('x'), ok('x', 0), invoked('y'), ok('y', 1), invoked('z'), ok('z', 2)]
  const remaining = (from: number, ...values: string[]): HistoryEvent => ({
    type: 'final-read',
    partition,
    logStartOffset: from,
    records: records(from, ...values),
  })

  test('records that are due for deletion may be missing or present', () => {
    expect(violationsOf(...sends, due(2), remaining(2, 'z'))).toEqual([])
    expect(violationsOf(...sends, due(2), remaining(0, 'x', 'y', 'z'))).toEqual([])
    expect(violationsOf(...sends, fromTheStart, polled(0, 'x'), due(2), remaining(2, 'z'))).toEqual(
      [],
    )
  })

  test('L1: a log starts above the offset that was due for deletion', () => {
    expect(violationsOf(...sends, remaining(1, 'y', 'z'))).toEqual(['L1'])
    expect(violationsOf(...sends, due(1), remaining(2, 'z'))).toEqual(['L1'])
  })

  test('L10: a consumed record is missing, and was not due for deletion', () => {
    const start = [...sends, fromTheStart, polled(0, 'x', 'y')]
    expect(violationsOf(...start, due(1), remaining(2, 'z'))).toContain('L10')
  })

  test('L8: a consumer may skip deleted records, but no others', () => {
    const start = [...sends, fromTheStart, polled(0, 'x')]
    expect(violationsOf(...start, due(2), polled(2, 'z'), remaining(2, 'z'))).toEqual([])
    expect(violationsOf(...start, due(1), polled(2, 'z'), remaining(0, 'x', 'y', 'z'))).toEqual([
      'L8',
    ])
  })
})

describe('compacted partitions', () => {
  let order = 0
  const keyed = (value: string, key: string, isTombstone = false): HistoryEvent => ({
    type: 'send-invoked',
    producer: 'i',
    partition,
    value,
    order: order++,
    isIdempotent: true,
    keyed: { key, isTombstone },
  })
  const remaining = (...found: { offset: number; value: string }[]): HistoryEvent => ({
    type: 'final-read',
    partition,
    logStartOffset: 0,
    records: found,
  })
  const two = [keyed('x', 'k'), ok('x', 0), keyed('y', 'k'), ok('y', 1)]
  const deleted = [keyed('x', 'k'), ok('x', 0), keyed('t', 'k', true), ok('t', 1)]

  const violationCountWithExpiry = (...events: HistoryEvent[]): number => {
    const checker = new HistoryChecker({ keepsTombstones: false })
    for (const event of events) checker.observe(event)
    return checker.finish().length
  }

  test('a superseded record may be missing, and may be skipped', () => {
    const newest = remaining({ offset: 1, value: 'y' })
    expect(violationsOf(...two, newest)).toEqual([])
    expect(violationsOf(...two, fromTheStart, polled(0, 'x'), newest)).toEqual([])
    expect(violationsOf(...two, fromTheStart, polled(1, 'y'), newest)).toEqual([])
  })

  test('L1: the newest or only record of a key is missing', () => {
    expect(violationsOf(...two, remaining({ offset: 0, value: 'x' }))).toEqual(['L1'])
    const other = [...two, keyed('z', 'other'), ok('z', 2)]
    expect(violationsOf(...other, remaining({ offset: 1, value: 'y' }))).toEqual(['L1'])
  })

  test('L8: a consumer skips a record that compaction could not remove', () => {
    const both = remaining({ offset: 0, value: 'x' }, { offset: 1, value: 'y' })
    // Another replica, which had already compacted its log, may have served the read.
    expect(violationsOf(...two, fromTheStart, polled(1, 'y'), both)).toEqual([])
    const other = [keyed('x', 'other'), ok('x', 0), keyed('y', 'k'), ok('y', 1)]
    expect(violationsOf(...other, fromTheStart, polled(1, 'y'), both)).toEqual(['L8'])
  })

  test('a long history is checked to its end', () => {
    // More values than a function call can take as arguments.
    const seen = Array.from({ length: 130_000 }, (_, offset) => ({ offset, value: `v${offset}` }))
    const checker = new HistoryChecker()
    for (const { offset, value } of seen) {
      checker.observe(keyed(value, value))
      checker.observe(ok(value, offset))
    }
    checker.observe({ type: 'polled', consumer: 'c', partition, records: seen })
    checker.observe({ type: 'final-read', partition, logStartOffset: 0, records: seen })
    expect(checker.finish()).toEqual([])
  })

  test('a tombstone and the records it superseded may be missing only if tombstones expire', () => {
    expect(violationsOf(...deleted, remaining())).toEqual(['L1'])
    expect(violationCountWithExpiry(...deleted, remaining())).toBe(0)
    const later = [...deleted, keyed('z', 'k'), ok('z', 2)]
    expect(violationCountWithExpiry(...later, remaining())).toBe(1)
  })
})
