import { expect, test, vi } from 'vitest'
import { FairShare } from '../../../../src/base/fair-share.ts'
import { offset } from '../../../../src/base/id.ts'
import { reject, type Rejection } from '../../../../src/protocol/core/api/error-code.ts'
import { TermRequest } from '../../../../src/log/state-machine/leader-term.ts'

const timedOut = reject('REQUEST_TIMED_OUT', 'late')

function decidedRequest(records: readonly string[], confirm?: () => Promise<Rejection>) {
  const slots = new FairShare(1)
  const reply = vi.fn(() => 'reply')
  const options = { deadlineAtMs: Infinity, confirm, slots, principal: 'p' }
  const request = new TermRequest(() => ({ ok: true, records, reply }), options)
  request.decide()
  return { request, reply, isSlotFree: () => slots.admits('p') }
}

test('a commit after the timeout still runs the reply, and releases no second slot', async () => {
  const { request, reply, isSlotFree } = decidedRequest(['record'])
  expect(isSlotFree()).toBe(false)
  request.reject(timedOut)
  request.respond(offset(7))
  request.fail(new Error('a later bug'))
  expect(await request.outcome).toBe(timedOut)
  expect(reply).toHaveBeenCalledExactlyOnceWith(7)
  expect(isSlotFree()).toBe(true)
})

test('a read holds its slot until its confirmation, whose rejection replaces the result', async () => {
  const { request, isSlotFree } = decidedRequest([], async () => Promise.resolve(timedOut))
  request.respond(offset(0))
  expect(isSlotFree()).toBe(false)
  expect(await request.outcome).toBe(timedOut)
  expect(isSlotFree()).toBe(true)
})

test('a failure rejects the outcome and releases the slot', async () => {
  const { request, isSlotFree } = decidedRequest(['record'])
  request.fail(new Error('a bug'))
  await expect(request.outcome).rejects.toThrow('a bug')
  expect(isSlotFree()).toBe(true)
})
