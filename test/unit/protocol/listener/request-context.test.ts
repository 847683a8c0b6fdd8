/** Tests the two ways in which a handler learns that its caller no longer waits. */
import { expect, test } from 'vitest'
import { abortSourceOf } from '../../../../src/protocol/core/api/request-context.ts'
import { ServerRequestContext } from '../../../../src/protocol/listener/request-context.ts'

const newContext = () =>
  new ServerRequestContext({ listener: 'PLAINTEXT', peer: '127.0.0.1:1', hello: undefined }, 0)

test('an abort calls each remaining listener of the abort source once', () => {
  const context = newContext()
  const calls: string[] = []
  const [first, removed, last] = ['first', 'removed', 'last'].map((name) => () => calls.push(name))
  for (const listener of [first, removed, last])
    context.abortSource.addEventListener('abort', listener)
  context.abortSource.removeEventListener('abort', removed)
  expect(context.abortSource.aborted).toBe(false)
  context.abort()
  context.abort()
  expect([calls, context.abortSource.aborted]).toEqual([['first', 'last'], true])
})

test('a source and a signal that are first read after the abort are aborted', () => {
  const context = newContext()
  context.abort()
  expect([abortSourceOf(context)?.aborted, context.signal.aborted]).toEqual([true, true])
})
