/** Each rule of the `ordinary-year` scenario's checkers fails on a history that breaks it, and accepts its neighbour. */
import { describe, expect, test } from 'vitest'
import { checkCompacted } from '../../../sim/scenarios/ordinary-year/compacted-checker.ts'
import {
  DeliveryChecker,
  lateMs,
  type Reader,
  retentionMs,
  type Write,
} from '../../../sim/scenarios/ordinary-year/delivery-checker.ts'
import { Digests } from '../../../sim/scenarios/ordinary-year/digests.ts'

const backoffMs = 3_600_000
const deleted = 'Offsets 3 to 5 of orders-1 were deleted before they were read'

/** One running reader of `orders`, named `group`, with two attempts. */
class History {
  readonly rules: string[] = []
  nowMs = 0
  readonly checker = new DeliveryChecker(
    () => this.nowMs,
    ({ rule }) => this.rules.push(rule),
  )

  constructor(reader: Partial<Reader> = {}) {
    this.addReader(reader)
  }

  addReader(given: Partial<Reader>): void {
    const backoff = { initialMs: backoffMs, maxMs: backoffMs }
    const reader = { name: 'group', source: 'orders', attempts: 2, backoff, ...given }
    this.checker.addReader(reader)
    this.checker.setRunning(reader.name, true)
  }

  send(id: string, more: Partial<Write> = {}): this {
    this.checker.sending({ id, source: 'orders', text: id, ...more })
    return this
  }

  write(id: string, more: Partial<Write> = {}, position = { partition: 1, offset: 4 }): this {
    this.send(id, more).checker.acknowledged(id, position)
    return this
  }

  run(id: string, failedAttempt?: number): this {
    this.checker.handlerStarted('group', id, id)
    this.checker.handlerEnded('group', id, failedAttempt)
    return this
  }

  wait(ms: number): this {
    this.nowMs += ms
    this.checker.checkProgress()
    return this
  }

  do(work: (checker: DeliveryChecker) => unknown): this {
    work(this.checker)
    return this
  }

  stop(): this {
    this.checker.setRunning('group', false)
    return this
  }

  /** The reader's call throws. */
  fail(message: string): this {
    this.checker.readerFailed('group', message)
    return this
  }

  end(...deadIds: string[]): readonly string[] {
    this.checker.removeReader('group', deadIds)
    return this.rules
  }
}

describe('lost', () => {
  test('an acknowledged record must be handled, or be a dead letter', () => {
    expect(new History().write('a').end()).toEqual(['lost'])
    expect(new History().write('a').run('a').end()).toEqual([])
    expect(new History().write('a').run('a', 2).end()).toEqual(['lost'])
    expect(new History().write('a').run('a', 2).end('a')).toEqual([])
  })

  test('a write without an acknowledgement may be handled or not', () => {
    expect(new History().send('a').send('b').run('b').end()).toEqual([])
  })

  test.each([
    [deleted, []],
    ['Offsets 0 to 3 of orders-1 were deleted', ['lost']],
    ['Offsets 5 to 9 of orders-1 were deleted', ['lost']],
    ['Offsets 3 to 5 of orders-2 were deleted', ['lost']],
    ['Offsets 3 to 5 of visits-1 were deleted', ['lost']],
    ['an offset is out of range', ['lost']],
  ])('the error "%s" leaves %j', (message, rules) => {
    expect(new History().stop().write('a').wait(retentionMs).fail(message).end()).toEqual(rules)
  })

  test('no error excuses the deletion of a job', () => {
    const history = new History().stop().send('a')
    history.checker.acknowledged('a')
    expect(history.wait(retentionMs).fail(deleted).end()).toEqual(['lost'])
  })

  test('a new group owes the records that retention must still keep', () => {
    const history = new History().write('old').run('old').wait(retentionMs).write('new').run('new')
    history.addReader({ name: 'later' })
    history.checker.removeReader('later', [])
    expect(history.rules).toEqual(['lost'])
  })

  test('the output of a handled record must exist', () => {
    const history = new History().write('a').run('a')
    expect(
      history.do((checker) => {
        checker.checkOutput('group', ['a', 'a'])
      }).rules,
    ).toEqual([])
    expect(
      history.do((checker) => {
        checker.checkOutput('group', [])
      }).rules,
    ).toEqual(['lost'])
  })
})

test.each([
  [retentionMs - 1, ['deleted-early']],
  [retentionMs, []],
])('a record that is deleted %i ms after its append gives %j', (ageMs, rules) => {
  const aged = (): History => new History().stop().write('a').wait(ageMs)
  expect(aged().fail(deleted).rules).toEqual(rules)
  const startsAt = (offset: number): readonly string[] =>
    aged().do((checker) => {
      checker.logStarts('orders', { partition: 1, offset })
    }).rules
  expect(startsAt(5)).toEqual(rules)
  expect(startsAt(4)).toEqual([])
})

describe('not-delivered', () => {
  test('a due record must reach a running reader soon', () => {
    const history = new History().write('a').wait(lateMs)
    expect(history.rules).toEqual([])
    expect(history.wait(1).rules).toEqual(['not-delivered'])
  })

  test('a job that fell due during a stop of the cluster is due when that ends', () => {
    const history = new History().write('a', { dueAtMs: 1000 })
    history
      .do((checker) => {
        checker.setClusterRunning(false)
      })
      .wait(retentionMs)
    history
      .do((checker) => {
        checker.setClusterRunning(true)
      })
      .wait(lateMs)
    expect(history.rules).toEqual([])
    expect(history.wait(1).rules).toEqual(['not-delivered'])
  })

  test('a failed job is due again after its backoff', () => {
    const history = new History().write('a').run('a', 1)
    expect(history.checker.dueInMs()).toBe(backoffMs)
    expect(history.wait(backoffMs + lateMs + 1).rules).toEqual(['not-delivered'])
  })

  test.each([
    [0, backoffMs],
    [lateMs, 0],
  ])('a backoff that began %i ms before a long stop has up to %i ms left', (beforeMs, leftMs) => {
    const history = new History().write('a').run('a', 1).wait(beforeMs)
    history.checker.setClusterRunning(false)
    history.wait(retentionMs).checker.setClusterRunning(true)
    expect(history.checker.dueInMs()).toBe(leftMs)
  })

  test('the job of a killed worker may be dead, but not lost', () => {
    const killed = (): History => {
      const history = new History().write('a')
      history.checker.workerKilled('group')
      return history.wait(lateMs + 1)
    }
    expect(killed().end('a')).toEqual([])
    expect(killed().end()).toEqual(['lost'])
  })

  test('a retried dead letter is due again', () => {
    const history = new History().write('a').run('a', 2).wait(retentionMs)
    expect(history.rules).toEqual([])
    history.checker.deadLetterRetried('group', 'a', history.nowMs)
    expect(history.wait(lateMs + 1).rules).toEqual(['not-delivered'])
  })
})

test('a delayed job may not run early', () => {
  const delayed = (): History => new History().write('a', { dueAtMs: 1000 })
  expect(delayed().wait(999).run('a').rules).toEqual(['early'])
  expect(delayed().wait(1000).run('a').rules).toEqual([])
})

test('a handler gets only what was written, and gets it unchanged', () => {
  const abort = (checker: DeliveryChecker): void => {
    checker.absent('a')
  }
  expect(new History().run('a').rules).toEqual(['phantom'])
  expect(new History().send('a').do(abort).run('a').rules).toEqual(['phantom'])
  expect(new History().send('a').run('a').do(abort).rules).toEqual(['phantom'])
  expect(new History().write('a', { text: 'a, and more' }).run('a').rules).toEqual(['changed'])
})

test('a job is dead only after its handler has failed', () => {
  const list = (checker: DeliveryChecker): void => {
    checker.deadLettersListed('group', ['a'])
  }
  expect(new History().write('a').do(list).rules).toEqual(['dead-without-failure'])
  expect(new History().write('a').run('a', 2).do(list).rules).toEqual([])
})

test('a handler is not repeated beyond its attempts, unless something has restarted', () => {
  const history = new History().write('a').run('a', 1).run('a', 1).run('a', 1)
  history.checker.allowRepeats()
  expect(history.run('a', 1).run('a', 1).run('a', 1).rules).toEqual([])
  expect(history.run('a', 1).rules).toEqual(['repeated'])
})

test('a transactional group has one output for a handled record, and none for a dead one', () => {
  const rulesOf = (output: readonly string[], failedAttempt?: number): readonly string[] =>
    new History({ isTransactional: true })
      .write('a')
      .run('a', failedAttempt)
      .do((checker) => {
        checker.checkOutput('group', output)
      }).rules
  expect(rulesOf(['a'])).toEqual([])
  expect(rulesOf(['a', 'a'])).toEqual(['exactly-once'])
  expect(rulesOf([], 2)).toEqual([])
  expect(rulesOf(['a'], 2)).toEqual(['exactly-once'])
})

test('the jobs of a key run in order, and one at a time', () => {
  const two = (first: Partial<Write> = {}): History =>
    new History().write('a', { orderKey: 'ann', ...first }).write('b', { orderKey: 'ann' })
  expect(two().run('a').run('b').rules).toEqual([])
  expect(two().run('b').rules).toEqual(['order'])
  expect(two({ orderKey: 'bob' }).run('b').rules).toEqual([])
  expect(two({ dueAtMs: 0 }).run('b').rules).toEqual([])
  expect(two({ dueAtMs: 0 }).run('a', 1).run('b').rules).toEqual(['order'])
})

test('a unique ID is taken exactly while its job is unfinished', () => {
  const unique = { uniqueId: 'ann' }
  const discard = (checker: DeliveryChecker): void => {
    checker.duplicate('b')
  }
  const unfinished = (): History => new History().write('a', unique)
  const finished = (): History => unfinished().run('a').wait(lateMs)
  expect(unfinished().send('b', unique).do(discard).rules).toEqual([])
  expect(unfinished().write('b', unique).rules).toEqual(['unique'])
  expect(finished().write('b', unique).rules).toEqual([])
  expect(finished().send('b', unique).do(discard).rules).toEqual(['unique'])
  const restarted = (): History =>
    unfinished()
      .run('a')
      .do((checker) => {
        checker.setClusterRunning(false)
      })
      .wait(retentionMs)
      .do((checker) => {
        checker.setClusterRunning(true)
      })
  expect(restarted().send('b', unique).do(discard).rules).toEqual([])
  expect(restarted().wait(lateMs).send('b', unique).do(discard).rules).toEqual(['unique'])
})

test.each([
  [['acknowledged'], []],
  [['acknowledged', 'unknown'], []],
  [[], ['table']],
  [['acknowledged', 'acknowledged'], ['table']],
  [['acknowledged', 'aborted'], ['table']],
])('a table with the rows %j gives %j', (rows, rules) => {
  const history = new History().write('acknowledged').send('unknown').send('aborted')
  history.checker.absent('aborted')
  history.checker.checkTable('orders', rows)
  expect(history.rules).toEqual(rules)
})

test('each occurrence of a schedule has one job', () => {
  const history = new History({ source: 'mails' })
  const digests = new Digests(history.checker)
  digests.scheduled(1970)
  const nowMs = Date.UTC(1970, 0, 20)
  const jobs = ['first', 'first', 'second', 'surplus']
  expect(jobs.map((id) => digests.occurrenceOf(id, nowMs))).toEqual([
    'digest-0',
    'digest-0',
    'digest-1',
    'surplus',
  ])
  expect(history.run('surplus').wait(nowMs).rules).toEqual([
    'phantom',
    'not-delivered',
    'not-delivered',
  ])
})

test.each([
  [
    'new',
    [
      [0, 'old'],
      [0, 'new'],
    ],
    0,
  ],
  ['new', [[0, 'old']], 1],
  ['new', [], 1],
  [
    'new',
    [
      [0, 'old'],
      [1, 'new'],
    ],
    1,
  ],
  [
    undefined,
    [
      [0, 'old'],
      [0, undefined],
    ],
    0,
  ],
  [undefined, [], 0],
  [
    undefined,
    [
      [0, 'old'],
      [1, undefined],
    ],
    1,
  ],
] as const)(
  'a compacted key of value %j with the records %j has %i violations',
  (value, records, count) => {
    const found = records.map(([partition, one]) => ({ key: 'ann', partition, value: one }))
    expect(checkCompacted(new Map([['ann', value]]), found)).toHaveLength(count)
  },
)
