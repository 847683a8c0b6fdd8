/** Tests how a server receives the response of a request that waits. */
import { afterEach, expect, test, vi } from 'vitest'
import { dispatch } from '../../../../src/protocol/listener/dispatch.ts'
import { ServerRequestContext } from '../../../../src/protocol/listener/request-context.ts'
import { type ListenOptions } from '../../../../src/ports/transport.ts'
import { PendingResponse } from '../../../../src/ports/pending-response.ts'

const produced = { ok: true, value: { partitions: [] } } as const

function dispatchProduce(respond: (outcome: unknown) => void): PendingResponse<unknown> {
  const pending = new PendingResponse()
  const listen = { nodeId: 1, handler: { handle: () => pending } } as unknown as ListenOptions
  const context = new ServerRequestContext({ listener: 'A', peer: 'b:1', hello: undefined }, 0)
  const call = { api: 'produce', request: { acks: 'all', partitions: [] }, context } as const
  dispatch({ listen, telemetry: { log: () => undefined } }, call, respond)
  return pending
}

afterEach(() => {
  vi.useRealTimers()
})

test('the response is sent in the call that completes the request', () => {
  const outcomes: unknown[] = []
  dispatchProduce((outcome) => outcomes.push(outcome)).respond(produced)
  dispatchProduce((outcome) => outcomes.push(outcome)).fail(new Error('no memory'))
  expect(outcomes).toMatchObject([produced, { code: 'UNKNOWN_SERVER_ERROR' }])
})

test('an exception of the server terminates the process, and does not reach the broker', () => {
  vi.useFakeTimers()
  const pending = dispatchProduce(() => {
    throw new Error('a bug in the encoder')
  })
  pending.respond(produced)
  expect(() => vi.runAllTimers()).toThrow('a bug in the encoder')
})

test('a request that starts from the response of another fails an assertion', () => {
  vi.useFakeTimers()
  dispatchProduce(() => {
    dispatchProduce(() => undefined)
  }).respond(produced)
  expect(() => vi.runAllTimers()).toThrow('a request started in the listener')
})
