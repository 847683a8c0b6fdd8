/** Tests the checkers of the chaos clients: each invalid history violates the expected invariant and no other. */
import { expect, test } from 'vitest'
import { checkAccounts, type Outcome } from './clients/accounts.ts'
import { checkCopies } from './clients/auxiliary-clients.ts'
import { checkGroup, type MemberEvent } from './clients/group-checker.ts'
import { checkQueue } from './clients/queue-workers.ts'
import { checkCounts, wordsOf } from './clients/word-count.ts'

const rulesOf = (violations: readonly { readonly rule: string }[]): readonly string[] =>
  violations.map(({ rule }) => rule)

test('a group may reprocess uncommitted records, but may not repeat committed ones or skip any', () => {
  const first: readonly MemberEvent[] = [
    { type: 'began', partition: 0, offset: 0, atMs: 1 },
    { type: 'handled', partition: 0, from: 0, to: 10, atMs: 2 },
    { type: 'committed', partition: 0, offset: 10, atMs: 3 },
    { type: 'handled', partition: 0, from: 10, to: 20, atMs: 4 },
  ]
  const next = (from: number): readonly MemberEvent[] => [
    { type: 'began', partition: 0, offset: from, atMs: 5 },
    { type: 'handled', partition: 0, from, to: from + 10, atMs: 6 },
  ]
  expect(checkGroup([...first, ...next(10)])).toEqual([])
  expect(rulesOf(checkGroup([...first, ...next(9)]))).toEqual(['G4'])
  expect(rulesOf(checkGroup([...first, ...next(21)]))).toEqual(['L8'])
  expect(checkGroup(first, new Map([[0, 20]]))).toEqual([])
  expect(rulesOf(checkGroup(first, new Map([[0, 21]])))).toEqual(['L8'])
})

test('a transfer is atomic, appears once, and is visible only if it was committed', () => {
  const check = (entries: readonly string[], outcome: Outcome): readonly string[] =>
    rulesOf(checkAccounts(entries, new Map([['a', outcome]])))
  expect(check(['a -5', 'a 5'], 'committed')).toEqual([])
  expect(check(['a -5', 'a 5'], 'unknown')).toEqual([])
  expect(check([], 'unknown')).toEqual([])
  expect(check([], 'committed')).toEqual(['L1'])
  expect(check(['a 5'], 'unknown')).toEqual(['T1'])
  expect(check(['a -5', 'a 5', 'a -5', 'a 5'], 'committed')).toEqual(['L6'])
  expect(check(['a -5', 'a 5'], 'aborted')).toEqual(['L9'])
})

test('each record is copied exactly once', () => {
  expect(checkCopies(['0@1', '0@0'], ['0@0', '0@1'])).toEqual([])
  expect(rulesOf(checkCopies(['0@0', '0@0', '0@1'], ['0@0', '0@1']))).toEqual(['T4'])
  expect(rulesOf(checkCopies(['0@0'], ['0@0', '0@1']))).toEqual(['T4'])
})

test("a word's count increases by one up to its number of occurrences", () => {
  const words = ['p0.17', 'p1.7   ', 'p0.3'].flatMap((value) => wordsOf(value))
  const counts = ['p0 1', '7 1', '7 2', 'p1 1', '3 1', 'p0 2']
  const check = (found: readonly string[], isComplete = true): readonly string[] =>
    checkCounts(found, words, { isComplete }).map(({ message }) => message)
  expect(check(counts)).toEqual([])
  expect(check(counts.slice(0, -1), false)).toEqual([])
  expect(check(counts.slice(0, -1))).toEqual([
    "the word 'p0' occurs 2 times, but its committed count is 1",
  ])
  expect(check([...counts, 'p0 2'])).toEqual(["the count of the word 'p0' went from 2 to 2"])
  expect(check([...counts, 'p0 3'], false)).toEqual([
    "the word 'p0' occurs 2 times, but its committed count is 3",
  ])
})

test('a queue may redeliver and reorder records, but may not lose one or reopen a completed one', () => {
  const handled = (...offsets: readonly number[]): readonly MemberEvent[] =>
    offsets.map((from) => ({ type: 'handled', partition: 0, from, to: from + 1, atMs: 0 }))
  const observations = (...offsets: readonly number[]) =>
    offsets.map((offset) => ({ partition: 0, offset }))
  expect(checkQueue(handled(2, 0, 1, 0), observations(0, 1, 3))).toEqual([])
  expect(rulesOf(checkQueue(handled(0, 1, 2), observations(2, 1, 3)))).toEqual(['Q1'])
  expect(rulesOf(checkQueue(handled(0, 2), observations(3)))).toEqual(['Q2'])
})
