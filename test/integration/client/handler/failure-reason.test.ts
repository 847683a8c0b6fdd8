/** Tests how a value thrown by a handler becomes the reason of a dead letter. */
import { expect, test } from 'vitest'
import { reasonOf, stackOf } from '../../../../src/client/handler/dead-letter.ts'

test.each([
  [new Error('no good'), 'no good'],
  [new RangeError(), 'RangeError'],
  [
    new AggregateError([new Error('::1 refused'), new Error('so did the other')]),
    '::1 refused; so did the other',
  ],
  [{ code: 42, message: 'of a library without Error' }, 'of a library without Error'],
  [undefined, 'undefined'],
  [Object.create(null), 'the thrown value cannot be converted to a string'],
])('a handler that throws %o fails with the reason %j', (thrown: unknown, reason) => {
  expect(reasonOf(thrown)).toBe(reason)
})

test('the stack of a dead-letter record is bounded, and still reaches the root cause', () => {
  let error: Error = Object.assign(new Error('root'), { code: 42 })
  for (let depth = 0; depth < 5; depth++) error = new Error('x'.repeat(50_000), { cause: error })
  expect(stackOf(error)?.length).toBeLessThanOrEqual(4000)
  expect(stackOf(error)).toMatch(/Caused by: Error \[42]: root\n +at /)
  const hostile = Object.defineProperty(new Error('x'), 'stack', { value: 7 })
  expect([stackOf('text'), stackOf(undefined), stackOf(hostile)]).toEqual([
    undefined,
    undefined,
    undefined,
  ])
})
