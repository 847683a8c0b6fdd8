import { expect, test } from 'vitest'
import { offset } from '../../../../src/base/id.ts'
import { PendingDeletions } from '../../../../src/log/broker/pending-deletions.ts'

test('a name is pending until its latest deletion is applied, in any order of announcements', () => {
  let applied = 5
  const deletions = new PendingDeletions(() => offset(applied))
  const pending = () => ['a', 'b', 'c'].filter((name) => deletions.has(name))
  deletions.add(['a'], offset(9))
  deletions.add(['a', 'b'], offset(7))
  deletions.add(['c'], offset(5))
  expect(pending()).toEqual(['a', 'b'])
  applied = 7
  expect(pending()).toEqual(['a'])
  applied = 9
  expect(pending()).toEqual([])
})

test('more than 10,000 names make every topic pending, until the broker has caught up', () => {
  let applied = 0
  const deletions = new PendingDeletions(() => offset(applied))
  deletions.add(
    Array.from({ length: 10_000 }, (_, index) => `t${index}`),
    offset(1),
  )
  expect(deletions.has('other')).toBe(false)
  deletions.add(['last'], offset(2))
  expect(deletions.has('other')).toBe(true)
  applied = 2
  deletions.add(['next'], offset(3))
  expect(['other', 'last', 'next'].map((name) => deletions.has(name))).toEqual([false, false, true])
})
