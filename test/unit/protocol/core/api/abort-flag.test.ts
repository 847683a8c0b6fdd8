import { expect, test } from 'vitest'
import { AbortFlag, signalOf } from '../../../../../src/protocol/core/api/abort-flag.ts'

test('the signal of a flag aborts whether it was created before or after the abort', () => {
  const flag = new AbortFlag()
  const early = signalOf(flag)
  expect(early.aborted).toBe(false)
  flag.abort()
  expect([early.aborted, signalOf(flag).aborted]).toEqual([true, true])
})

test('a real signal is not wrapped, so it collects no listeners', () => {
  const { signal } = new AbortController()
  expect(signalOf(signal)).toBe(signal)
})
