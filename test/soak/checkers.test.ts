/** Shows that each checker of the soak test accepts a correct history, and fails on each kind of wrong one. */
import { describe, expect, test } from 'vitest'
import { type Extent, extentRow } from '../../src/log/storage/table/extent.ts'
import { contentsRow } from '../../src/log/storage/table/rows.ts'
import { compareContents } from './checkers/cluster-contents.ts'
import { CompactedTable, type KeyedRecord } from './checkers/compacted-table.ts'
import { evaluateGrowth } from './checkers/growth.ts'
import { JobLedger, redeliveryMsMax } from './checkers/job-ledger.ts'
import {
  Cursor,
  type CursorOptions,
  Ledger,
  type LedgerOptions,
  memoryMs,
  type Outcome,
  type Violate,
  Write,
} from './checkers/ledger.ts'
import { Progression } from './checkers/progression.ts'
import { Findings, stallMsMax } from './findings.ts'
import { renderReport } from './report.ts'
import { evaluateAll, measures, type Series } from './resources/measures.ts'
import { epochMarkerBytes } from './resources/disk-use.ts'

/** Runs a history against a manual clock, and returns the rules that it violated. */
function rulesOf(history: (violate: Violate, clock: { nowMs: number }) => void): readonly string[] {
  const rules: string[] = []
  history((rule) => rules.push(rule), { nowMs: 0 })
  return rules
}

const topic = { topic: 'orders', partitionCount: 2, retentionMs: 1000, paddingBytes: 5 }

describe('the record ledger', () => {
  interface Row {
    readonly title: string
    /** The outcome of record 1. Records 0 and 2 are acknowledged. */
    readonly outcome?: Outcome
    /** Each read, as `NUMBER@OFFSET`. The reader is expected to pass record 2. */
    readonly reads: string
    readonly afterMs?: number
    readonly ledger?: Partial<LedgerOptions>
    readonly cursor?: CursorOptions
    readonly rules: readonly string[]
  }
  const [mayRedeliver, isCopy, mayDuplicate] = [true, true, true]
  const rows: readonly Row[] = [
    { title: 'a complete read', reads: '0@0 1@1 2@2', rules: [] },
    { title: 'a lost record', reads: '0@0 2@2', rules: ['L1'] },
    { title: 'a lost last record', reads: '0@0 1@1', rules: ['L1'] },
    { title: 'a duplicate', reads: '0@0 1@1 1@2 2@3', rules: ['L6'] },
    { title: 'reordered records', reads: '0@0 2@1 1@2', rules: ['L5', 'L1'] },
    { title: 'an invented record', reads: '0@0 1@1 2@2 3@3', rules: ['L4'] },
    { title: 'a repeated offset', reads: '0@0 1@1 1@1 2@2', rules: ['L8'] },
    { title: 'a redelivery', reads: '0@0 1@1 1@1 2@2', cursor: { mayRedeliver }, rules: [] },
    { title: 'a gap in a group', reads: '0@0 0@0 2@2', cursor: { mayRedeliver }, rules: ['L1'] },
    { title: 'a second copy', reads: '0@5 1@6 1@7 2@8', cursor: { isCopy }, rules: ['L5'] },
    { title: 'an aborted record', outcome: 'rejected', reads: '0@0 1@1 2@2', rules: ['L4'] },
    { title: 'an absent aborted record', outcome: 'rejected', reads: '0@0 2@2', rules: [] },
    { title: 'an absent unknown send', outcome: 'unknown', reads: '0@0 2@1', rules: [] },
    { title: 'a late unknown send', outcome: 'unknown', reads: '0@0 2@1 1@2', rules: [] },
    { title: 'a retry', reads: '0@0 1@1 1@2 2@3', ledger: { mayDuplicate }, rules: [] },
    {
      title: 'a loss among retries',
      reads: '0@0 0@1 2@2',
      ledger: { mayDuplicate },
      rules: ['L1'],
    },
    { title: 'a deletion before the retention', reads: '1@1 2@2', afterMs: 999, rules: ['L1'] },
    { title: 'a deletion after the retention', reads: '1@1 2@2', afterMs: 1000, rules: [] },
  ]

  describe.each(['before', 'after'])('with outcomes known %s the reads', (when) => {
    test.each(rows)('$title violates $rules', (row) => {
      const rules = rulesOf((violate, clock) => {
        const ledger = new Ledger({ ...topic, ...row.ledger }, violate, () => clock.nowMs)
        const writes = [0, 1, 2].map(() => new Write(violate))
        for (const write of writes) ledger.add(0, write)
        const settle = (): void => {
          for (const [number, write] of writes.entries())
            write.settle((number === 1 ? row.outcome : undefined) ?? 'acknowledged')
        }
        // Only an outcome that is known can excuse a late record.
        if (when === 'before' || row.outcome === 'unknown') settle()
        clock.nowMs = row.afterMs ?? 0
        const cursor = new Cursor('the reader', ledger, row.cursor)
        for (const read of row.reads.split(' ')) {
          const [number = 0, offset = 0] = read.split('@').map(Number)
          cursor.see({ partition: 0, offset, value: ledger.valueOf(0, number) })
        }
        cursor.expect([3, 0])
        settle()
      })
      expect(rules.toSorted()).toEqual(row.rules.toSorted())
    })
  })

  test('a record must be read unchanged, from its partition, at its acknowledged offset', () => {
    const rules = rulesOf((violate) => {
      const ledger = new Ledger(topic, violate)
      const { value, entry } = ledger.add(0, new Write(violate))
      ledger.locate(entry, 7, 'the acknowledgement')
      for (const change of [
        {},
        { value: `${value.slice(0, -1)}!` },
        { partition: 1 },
        { offset: 8 },
      ])
        new Cursor('the reader', ledger).see({ partition: 0, offset: 7, value, ...change })
    })
    expect(rules).toEqual(['L4', 'L4', 'L6'])
  })

  test('a transaction with an unknown outcome must be visible completely or not at all', () => {
    const rules = rulesOf((violate) => {
      const ledger = new Ledger(topic, violate, () => 0)
      const write = new Write(violate)
      const { value } = ledger.add(0, write)
      ledger.add(1, write)
      write.settle('unknown')
      const cursor = new Cursor('the reader', ledger)
      cursor.see({ offset: 0, value })
      cursor.expect([1, 1])
    })
    expect(rules).toEqual(['T1'])
  })

  test('a record with an unknown outcome must stay once it has been read', () => {
    const rules = rulesOf((violate) => {
      const ledger = new Ledger(topic, violate, () => 0)
      const write = new Write(violate)
      const { value } = ledger.add(0, write)
      write.settle('unknown')
      const follower = new Cursor('the reader', ledger)
      follower.see({ offset: 0, value })
      new Cursor('a scan', ledger, { isScan: true }).expect(follower.positions())
    })
    expect(rules).toEqual(['L10'])
  })

  test('old records are forgotten, and a follower must not receive them again', () => {
    const rules = rulesOf((violate, clock) => {
      const ledger = new Ledger(topic, violate, () => clock.nowMs)
      const cursor = new Cursor('the copy', ledger, { isCopy: true })
      for (let offset = 0; offset < 1000; offset += 1, clock.nowMs += memoryMs / 10)
        cursor.see({ offset, value: ledger.add(0, new Write(violate)).value })
      expect(ledger.partitions[0]?.entries).toHaveLength(10)
      cursor.see({ offset: 1000, value: ledger.valueOf(0, 3) })
    })
    expect(rules).toEqual(['L5'])
  })
})

test.each<[string, (jobs: JobLedger, clock: { nowMs: number }) => void, readonly string[]]>([
  [
    'runs twice with one ID',
    (jobs) => {
      const job = jobs.add('plain')
      for (const id of ['a', 'a']) jobs.attempt(job, id)
      jobs.end(job, 'completed')
    },
    [],
  ],
  [
    'runs with two IDs',
    (jobs) => {
      const job = jobs.add('delayed')
      for (const id of ['a', 'b']) jobs.attempt(job, id)
    },
    ['L6'],
  ],
  [
    'runs early',
    (jobs) => {
      jobs.attempt(jobs.add('delayed', 1000), 'a')
    },
    ['early'],
  ],
  [
    'runs after its cancellation',
    (jobs) => {
      const job = jobs.add('cancelled')
      jobs.cancel(job, { isCertain: true })
      jobs.attempt(job, 'a')
    },
    ['L4'],
  ],
  [
    'runs long after its end',
    (jobs, clock) => {
      const job = jobs.add('plain')
      jobs.end(job, 'completed')
      clock.nowMs = redeliveryMsMax + 1
      jobs.attempt(job, 'a')
    },
    ['redelivery'],
  ],
  [
    'is dead-lettered without failing',
    (jobs) => {
      jobs.end(jobs.add('plain'), 'dead')
    },
    ['outcome'],
  ],
  [
    'runs after it was forgotten',
    (jobs, clock) => {
      const job = jobs.add('plain')
      clock.nowMs = memoryMs
      jobs.add('plain')
      jobs.attempt(job, 'a')
    },
    ['L4'],
  ],
])('the job ledger evaluates a job that %s', (_, history, expected) => {
  const rules = rulesOf((violate, clock) => {
    history(new JobLedger(violate, () => clock.nowMs), clock)
  })
  expect(rules).toEqual(expected)
})

test('a stalled activity, an unread record and a job that never ends are each reported once', () => {
  let nowMs = 0
  const now = (): number => nowMs
  const findings = new Findings(() => undefined, now)
  const [running] = [findings.activity('running'), findings.activity('stalled')]
  const ledger = new Ledger({ ...topic, retentionMs: Infinity }, findings.violate, now)
  const write = new Write(findings.violate)
  ledger.add(1, write)
  write.settle('acknowledged')
  findings.watch(new Cursor('the reader', ledger))
  const jobs = findings.watch(new JobLedger(findings.violate, now))
  jobs.settle(jobs.add('plain'), 'acknowledged')
  for (nowMs of [stallMsMax, stallMsMax + 1, stallMsMax + 2]) {
    running()
    findings.checkProgress()
  }
  expect(findings.violations.map(({ message, atMs }) => [message, atMs - stallMsMax])).toEqual([
    ['no progress in: stalled', 1],
    ['the reader lacks an acknowledged record', 1],
    ['the queue lacks an acknowledged record', 1],
  ])
  expect(findings.missing()).toEqual(['stalled'])
  expect(findings.behind()).toEqual(['the reader', 'the queue'])
})

test.each([
  ['nothing', [0, 1, 2, 3], []],
  ['superseded records and tombstones', [1], []],
  ['the last value of a key', [0, 2, 3], ['compaction']],
  ['a key', [2, 3], ['compaction']],
  ['a tombstone before its value', [1, 2], ['compaction']],
  ['the order', [2, 3, 1], ['L8']],
])('the compacted table evaluates a compaction that removes %s', (_, kept, expected) => {
  const records: readonly KeyedRecord[] = [
    { offset: 0, key: 'ann', value: 'old' },
    { offset: 1, key: 'ann', value: 'new' },
    { offset: 2, key: 'bob', value: 'deleted' },
    { offset: 3, key: 'bob', value: undefined },
  ]
  const rules = rulesOf((violate) => {
    const table = new CompactedTable(violate)
    for (const record of records) table.apply(record)
    table.check(kept.flatMap((offset) => records[offset] ?? []))
  })
  expect(rules).toEqual(expected)
})

test.each([
  [[5, 10, 15], 0],
  [[5, 15, 20], 1],
  [[5, 10, 10], 1],
  [[10, 15], 1],
])('the progression %j has %i violations', (numbers, count) => {
  const rules = rulesOf((violate) => {
    const progression = new Progression('the count', { step: 5, start: 0 }, violate)
    for (const number of numbers) progression.see(number)
  })
  expect(rules).toHaveLength(count)
})

test('a restore must neither lose, change nor add a fact', () => {
  const rules = rulesOf((violate) => {
    const source = new Map(Object.entries({ kept: 'a', lost: 'b', changed: 'c' }))
    const restored = new Map(Object.entries({ kept: 'a', changed: 'd', added: 'e' }))
    compareContents(source, restored, violate)
  })
  expect(rules).toHaveLength(3)
})

describe('the growth test', () => {
  const durationMs = 90 * 60_000
  const pointsOf = (valueAt: (minute: number) => number): Series['points'] =>
    Array.from({ length: 270 }, (_, index) => ({ atMs: index * 20_000, value: valueAt(index / 3) }))
  const sawtooth = (minute: number): number => 100 + 6 * (minute % 13)

  test.each<[string, boolean, (minute: number) => number]>([
    ['a plateau after 20 minutes', false, (minute) => Math.min(minute, 20)],
    ['a sawtooth', false, sawtooth],
    ['a late spike', false, (minute) => (minute > 85 ? 500 : 100)],
    ['a rise within the noise floor', false, (minute) => minute / 20],
    ['a steady leak', true, (minute) => 100 + minute / 3],
    ['a leak under a sawtooth', true, (minute) => sawtooth(minute) + minute],
  ])('%s is growth: %s', (_, isGrowing, valueAt) => {
    expect(evaluateGrowth(pointsOf(valueAt), { durationMs, noise: 2 })?.isGrowing).toBe(isGrowing)
  })

  test('there is no verdict without samples of the last quarter', () => {
    expect(
      evaluateGrowth(pointsOf(sawtooth).slice(0, 210), { durationMs, noise: 2 }),
    ).toBeUndefined()
  })

  test('the report charts every resource, names growth, and shows evidence as text', () => {
    const findings = new Findings(() => undefined)
    findings.violate('L4', '<script>')
    const points = pointsOf((minute) => minute)
    const series = [{ measure: 'timers', source: 'node 1', points, isEvaluated: true }] as const
    const growth = evaluateAll(series, durationMs)
    const page = renderReport({ result: '', description: '', durationMs, findings, series, growth })
    expect(page.match(/<svg/g)).toHaveLength(Object.keys(measures).length)
    expect(page).toContain('GROWS')
    expect(page).not.toMatch(/<script|NaN|undefined/)
  })
})

test('only the rows and list entries of an epoch marker are excluded from growth', () => {
  const marker = extentRow(2, { next: 8, length: 61 } as Extent)
  const others = [
    extentRow(3, { next: 8, length: 80 } as Extent),
    contentsRow(1, 1, [
      { logId: 3, lastOffset: 7 },
      { logId: 2, lastOffset: 9 },
    ]),
  ]
  // The marker's log had the ID 1 before its last compaction.
  const lists = [1, 2].map((logId) => contentsRow(2, logId, [{ logId, lastOffset: 7 }]))
  expect(epochMarkerBytes([...others, ...lists])).toBe(0)
  expect(epochMarkerBytes([marker, ...others, ...lists])).toBe(13 + 62 + 3 * 12)
})
