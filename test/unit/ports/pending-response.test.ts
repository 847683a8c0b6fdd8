/** Tests of `PendingResponse`. */
import { expect, test } from 'vitest'
import { PendingResponse } from '../../../src/ports/pending-response.ts'

function listenTo(pending: PendingResponse<number>): unknown[] {
  const results: unknown[] = []
  pending.listen({
    onOutcome: (outcome) => results.push(outcome),
    onFault: (cause) => results.push({ cause }),
  })
  return results
}

test('a listener gets the first result synchronously, and no later one', () => {
  const pending = new PendingResponse<number>()
  const results = listenTo(pending)
  expect(results).toEqual([])
  pending.respond({ ok: true, value: 1 })
  expect(results).toEqual([{ ok: true, value: 1 }])
  pending.respond({ ok: true, value: 2 })
  pending.fail('late')
  expect(results).toHaveLength(1)
})

test('a result that precedes the listener is not lost', () => {
  const responded = new PendingResponse<number>()
  responded.respond({ ok: true, value: 1 })
  expect(listenTo(responded)).toEqual([{ ok: true, value: 1 }])
  const failed = new PendingResponse<number>()
  failed.fail(undefined)
  failed.respond({ ok: true, value: 1 })
  expect(listenTo(failed)).toEqual([{ cause: undefined }])
})

test('several callers can await the outcome or the fault', async () => {
  const pending = new PendingResponse<number>()
  const outcomes = Promise.all([pending, pending])
  pending.respond({ ok: true, value: 1 })
  expect(await outcomes).toEqual([
    { ok: true, value: 1 },
    { ok: true, value: 1 },
  ])
  const failing = new PendingResponse<number>()
  failing.fail(new Error('the disk is gone'))
  await expect(Promise.resolve(failing)).rejects.toThrow('the disk is gone')
})

test('a second listener is a bug', () => {
  const pending = new PendingResponse<number>()
  listenTo(pending)
  expect(() => listenTo(pending)).toThrow('second listener')
})
