/** Tests the retry policy for a broker's requests to a partition leader. */
import { expect, test } from 'vitest'
import { type NodeId, nodeId } from '../../../../src/base/id.ts'
import { type ErrorCode, reject } from '../../../../src/protocol/core/api/error-code.ts'
import { systemEntropy } from '../../../../src/host/system/system-entropy.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { Notifier } from '../../../../src/runtime/notifier.ts'
import { LeaderCalls } from '../../../../src/log/state-machine/leader-calls.ts'

const call = { api: 'write-transaction-markers', request: { markers: [] } } as const

/** `respond` returns the error code of a broker's response, or undefined for a broker that hangs. */
function setUp(respond: (to: NodeId) => ErrorCode | undefined) {
  let nowMs = 0
  let leader = nodeId(1)
  const timers = new Set<{ atMs: number; work: () => void }>()
  const clock: Clock = {
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    after: (delayMs, work) => {
      const timer = { atMs: nowMs + delayMs, work }
      timers.add(timer)
      return { cancel: () => void timers.delete(timer) }
    },
  }
  const published = new Notifier()
  const closing = new AbortController()
  const sent: { to: NodeId; atMs: number; signal: AbortSignal | undefined }[] = []
  const calls = new LeaderCalls({
    ports: { clock, entropy: systemEntropy() },
    published,
    closing: closing.signal,
    send: async (to, _, { signal }) => {
      sent.push({ to, atMs: nowMs, signal })
      const code = respond(to)
      return code === undefined ? new Promise(() => undefined) : reject(code, code)
    },
  })
  const advanceTo = async (untilMs: number) => {
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve))
      const [next] = [...timers].sort((a, b) => a.atMs - b.atMs)
      if (next === undefined || next.atMs > untilMs) break
      timers.delete(next)
      nowMs = next.atMs
      next.work()
    }
    nowMs = untilMs
  }
  const elect = (id: number) => {
    leader = nodeId(id)
    published.notify()
  }
  const result = calls.call(
    () => leader,
    () => call,
    { deadlineAtMs: 5000 },
  )
  return { result, sent, published, closing, advanceTo, elect }
}

test('a retriable error is retried within 10 ms, then with backoff, and is returned at the deadline', async () => {
  const { result, sent, published, advanceTo } = setUp(() => 'COORDINATOR_LOAD_IN_PROGRESS')
  await advanceTo(5000)
  expect(await result).toMatchObject({ code: 'COORDINATOR_LOAD_IN_PROGRESS' })
  const delaysMs = sent.slice(1).map(({ atMs }, index) => atMs - (sent[index]?.atMs ?? 0))
  expect(delaysMs[0]).toBeLessThanOrEqual(10)
  expect(delaysMs.at(-1)).toBeGreaterThanOrEqual(250)
  expect(Math.max(...delaysMs)).toBeLessThanOrEqual(500)
  expect(published.waiterCount).toBe(0)
})

test('a non-retriable error is returned after one attempt', async () => {
  const { result, sent } = setUp(() => 'PRODUCER_FENCED')
  expect(await result).toMatchObject({ code: 'PRODUCER_FENCED' })
  expect(sent).toHaveLength(1)
})

test('a request to a leader that hangs is cancelled and resent as soon as the leader changes', async () => {
  const { result, sent, advanceTo, elect } = setUp((to) =>
    to === 1 ? undefined : 'PRODUCER_FENCED',
  )
  await advanceTo(100)
  elect(1)
  await advanceTo(200)
  elect(2)
  expect(await result).toMatchObject({ code: 'PRODUCER_FENCED' })
  expect(sent.map(({ to, atMs, signal }) => [to, atMs, signal?.aborted])).toEqual([
    [1, 0, true],
    [2, 200, false],
  ])
})

test('a leader change ends the delay and resets the backoff', async () => {
  const { sent, advanceTo, elect } = setUp(() => 'NOT_COORDINATOR')
  await advanceTo(3000)
  elect(2)
  await advanceTo(3010)
  const [first, second] = sent.filter(({ to }) => to === 2)
  expect(first?.atMs).toBe(3000)
  expect(second?.atMs).toBeLessThanOrEqual(3010)
})

test.each([undefined, 'NOT_COORDINATOR'] as const)(
  'a broker that stops ends its requests and retries (response: %s)',
  async (code) => {
    const { result, sent, closing, advanceTo } = setUp(() => code)
    await advanceTo(1)
    closing.abort()
    expect(await result).toEqual(code === undefined ? undefined : reject(code, code))
    expect(sent).toHaveLength(1)
  },
)
