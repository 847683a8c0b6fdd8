/** Tests how a value thrown by a handler becomes the reason of a dead letter. */
import { expect, test } from 'vitest'
import { reasonOf } from '../../../../../src/engine/client/handler/dead-letter.ts'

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
