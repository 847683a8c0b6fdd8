/** A saved result of mutants must not outlive an edit of their own list. */
import { expect, test } from 'vitest'
import { listsWithout } from '../../../scripts/mutant-lists.ts'
import { storageMutants } from '../../sim/mutants/storage.ts'

test('a group depends on the list from which it borrows an edit, and on no other list', () => {
  const borrowed = storageMutants.slice(0, 1).map((one) => ({ ...one, name: 'guarantee: A' }))
  const unrelated = listsWithout(borrowed)
  expect(listsWithout([]).filter((path) => !unrelated.includes(path))).toEqual([
    'test/sim/mutants/storage.ts',
  ])
})

test('the runner and the mutants of guarantees are never unrelated', () => {
  expect(listsWithout([]).join()).not.toMatch(/\/(all|find-mutants|guarantees|inject|mutant)\.ts/)
})
