/** Shows that each rule of the `pairs` checker can fail, and that only the injected faults excuse anything. */
import { expect, test } from 'vitest'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type Injection, Injections } from '../../../sim/scenarios/pairs/injections.ts'
import { PairChecker, type SentRecord } from '../../../sim/scenarios/pairs/pair-checker.ts'

/** Nodes 1 to 3 are the controllers. */
const on = (...nodes: number[]) => ({
  topic: 't',
  partition: 0,
  name: 't-0',
  replicas: nodes.map((node) => ({ node, directory: '/data' })),
})
const target = on(3, 4, 5)
const down = (node: number): Injection => ({ type: 'down', node })
const hung = (node: number, directory = '/data'): Injection => ({
  type: 'unwritable',
  node,
  directory,
})
const low = (node: number): Injection => ({ type: 'low', node, directory: '/data' })
const flipped = (node: number, recordId: string): Injection => ({ type: 'flipped', node, recordId })
const wiped: Injection = { type: 'wiped', node: 5, directory: '/data' }
const plain = ['a', 'b', 'c'].map((id, offset) => ({ id, offset }))

function checkerOf(injected: readonly Injection[], records: readonly SentRecord[] = plain) {
  const injections = new Injections([1, 2, 3])
  for (const injection of injected) injections.add(injection)
  const checker = new PairChecker(injections)
  for (const record of records) checker.sent(target, record)
  return { checker, injections }
}

/** `a_c` is a at offset 0 and c at offset 2. */
const seen = (text: string) =>
  text.split('').flatMap((value, offset) => (value === '_' ? [] : [{ offset, value }]))
const rules = (violations: readonly Violation[]) => violations.map(({ rule }) => rule)

test.each([
  ['a dead broker elsewhere, and a hung replica', [down(6), hung(3)], target],
  ['a dead replica and a corrupt one', [down(4), flipped(3, 'a')], target],
  ['a record that no replica has', [3, 4, 5].map((node) => flipped(node, 'a')), target],
  ['a dead replica, and a hung directory that holds none', [down(4), hung(3, '/more')], target],
  ['a dead replica, and one below its reserve', [down(4), low(3)], target],
  ['a hung controller and a dead replica', [hung(1, '/metadata'), down(4)], target],
  ['one of two replicas dead', [down(4)], on(4, 5)],
  ['one of two replicas hung, and another disk of its peer', [hung(4, '/more'), hung(5)], on(4, 5)],
  ['one of two replicas dead, and another disk of its peer', [hung(4, '/more'), down(5)], on(4, 5)],
])('F1: a stall of more than 15 s is a violation with %s', (_, injected, partition) => {
  const { checker } = checkerOf(injected)
  expect(rules(checker.checkWrite(partition, 15_000))).toEqual([])
  expect(rules(checker.checkWrite(partition, 15_001))).toEqual(['F1'])
})

test.each([
  ['two of three replicas fail', [down(4), hung(5)], target],
  ['two of three controllers fail', [down(1), hung(2, '/metadata')], target],
  ['no working replica has space', [low(4), down(5)], on(4, 5)],
  [
    'a crashed replica cannot be compared',
    [hung(4, '/metadata'), { type: 'crashed', node: 5 } as const],
    on(4, 5),
  ],
  [
    'the last replica of two has crashed',
    [down(4), { type: 'crashed', node: 5 } as const],
    on(4, 5),
  ],
])('F1: a stall is allowed while %s, and not after healing', (_, injected, partition) => {
  const { checker, injections } = checkerOf(injected)
  expect(rules(checker.checkWrite(partition, 60_000))).toEqual([])
  injections.heal()
  expect(rules(checker.checkWrite(partition, 60_000))).toEqual(['F1'])
})

test.each([
  [
    'each replica has another corrupt record',
    [flipped(3, 'a'), flipped(4, 'b'), flipped(5, 'c')],
    ['F2'],
    ['F2'],
  ],
  ['one copy is intact', [flipped(3, 'b'), wiped], ['F2'], ['F2']],
  ['the intact copy is on a dead broker', [flipped(3, 'b'), flipped(4, 'b'), down(5)], [], ['F2']],
  ['no copy is intact', [flipped(3, 'b'), flipped(4, 'b'), wiped], [], []],
])('F2: a missing record, if %s', (_, injected, during, afterwards) => {
  const { checker, injections } = checkerOf(injected)
  expect(rules(checker.checkContent(target, 3, seen('abc')))).toEqual([])
  expect(rules(checker.checkContent(target, 3, seen('a_c')))).toEqual(during)
  injections.heal()
  expect(rules(checker.checkContent(target, 3, seen('a_c')))).toEqual(afterwards)
})

test('F2: a lost record does not excuse its neighbours', () => {
  const { checker } = checkerOf([3, 4, 5].map((node) => flipped(node, 'b')))
  expect(rules(checker.checkContent(target, 3, []))).toEqual(['F2', 'F2'])
})

test('F2: only the newest record of a key must outlast compaction', () => {
  const { checker } = checkerOf(
    [],
    plain.map((record) => ({ ...record, key: 'k' })),
  )
  expect(rules(checker.checkContent(target, 3, seen('__c')))).toEqual([])
  expect(rules(checker.checkContent(target, 3, seen('ab')))).toEqual(['F2'])
})

test('F3: a value must have been sent, and be at its acknowledged offset if it has one', () => {
  const { checker } = checkerOf([], [...plain, { id: 'd' }])
  expect(rules(checker.checkValues(target, seen('abcd')))).toEqual([])
  expect(rules(checker.checkValues(target, seen('axc')))).toEqual(['F3'])
  expect(rules(checker.checkValues(target, seen('abcc')))).toEqual(['F3'])
})

test('F4: a consumer needs an error to pass a record, even one that no replica has', () => {
  const { checker } = checkerOf([3, 4, 5].map((node) => flipped(node, 'b')))
  expect(rules(checker.checkGaps(target, 0, seen('a_c')))).toEqual(['F4'])
  expect(rules(checker.checkGaps(target, 0, seen('a')))).toEqual([])
  expect(rules(checker.checkGaps(target, 2, seen('__c')))).toEqual([])
})

test('F5: a value may not outlast its tombstone', () => {
  const { checker } = checkerOf(
    [],
    [
      { id: 'a', offset: 0, key: 'k' },
      { id: 'b', offset: 1, key: 'k', isTombstone: true },
    ],
  )
  expect(rules(checker.checkContent(target, 2, seen('ab')))).toEqual([])
  expect(rules(checker.checkContent(target, 2, []))).toEqual([])
  expect(rules(checker.checkContent(target, 2, seen('a')))).toEqual(['F5'])
})
