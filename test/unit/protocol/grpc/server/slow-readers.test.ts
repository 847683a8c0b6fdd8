/** A node does not hold responses indefinitely for a client that fetches records and never reads them. */
import { once } from 'node:events'
import { type ClientHttp2Session, connect as connectHttp2, constants } from 'node:http2'
import { expect, test, vi } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { type Apis } from '../../../../../src/protocol/core/api/apis.ts'
import { type Outcome, reject } from '../../../../../src/protocol/core/api/error-code.ts'
import {
  authenticatePath,
  readSaslResult,
  writeSaslMessage,
} from '../../../../../src/protocol/grpc/auth/sasl-messages.ts'
import { helloFrame, requestFrame } from '../../../../../src/protocol/grpc/codec/frame.ts'
import { responseStallMsMax } from '../../../../../src/protocol/grpc/limits.ts'
import { mappings } from '../../../../../src/protocol/grpc/mapping/table.ts'
import { sessionKey } from '../../../../../src/protocol/grpc/metadata-keys.ts'
import { type Clock } from '../../../../../src/ports/clock.ts'
import { clientHello, waitTimeoutMs, serve, hostDeps, topic } from '../fixture.ts'

const mib = 1024 * 1024
const partition = {
  topicId: topic,
  partition: partitionIndex(0),
  records: [new Uint8Array(mib)],
  highWatermark: offset(1),
  lastStableOffset: offset(1),
  logStartOffset: offset(0),
}
const response: Outcome<Apis['fetch']['response']> = {
  ok: true,
  value: { partitions: [partition] },
}
const request = {
  waitMsMax: 0,
  bytesMin: 1,
  bytesMax: mib,
  isolation: 'uncommitted' as const,
  partitions: [],
}

/** A real clock that `skip` can advance. Stall timers fire only on `skip`. */
function skippingClock(): { readonly clock: Clock; readonly skip: (ms: number) => void } {
  let skippedMs = 0
  let due: (() => void)[] = []
  const { clock } = hostDeps
  return {
    clock: {
      ...clock,
      nowMs: () => clock.nowMs() + skippedMs,
      after: (delayMs, work) => {
        if (delayMs < responseStallMsMax / 2 || delayMs > 3 * responseStallMsMax)
          return clock.after(delayMs, work)
        due.push(work)
        return { cancel: () => (due = due.filter((each) => each !== work)) }
      },
    },
    skip: (ms) => {
      skippedMs += ms
      for (const work of due.splice(0)) work()
    },
  }
}

const cases = [
  { peer: 'a peer', requestCount: 4 },
  { peer: 'a peer that has half-closed', requestCount: 4, isDone: true },
  { peer: 'a peer that has half-closed after one request', requestCount: 1, isDone: true },
]
test.each(cases)(
  'an unread stream of $peer is reset after the stall timeout, and another stream continues',
  async ({ requestCount, isDone }) => {
    const { clock, skip } = skippingClock()
    const listener = await serve({ fetch: async () => Promise.resolve(response) }, { clock })
    const session = connectHttp2(`http://127.0.0.1:${listener.endpoint.port}`)
    const [stalled, reader] = [openFetch(session), openFetch(session)]
    let read = 0
    reader.stream.on('data', (chunk: Buffer) => {
      read += chunk.length
    })
    for (let id = 1; id <= requestCount; id++) stalled.send(id)
    if (isDone === true) stalled.stream.end()
    reader.send(1)
    await vi.waitFor(() => {
      expect(read).toBeGreaterThan(mib)
    }, waitTimeoutMs)
    skip(responseStallMsMax / 2)
    await new Promise((resolve) => session.ping(resolve))
    expect(stalled.stream.closed).toBe(false)
    skip(responseStallMsMax * 3)
    stalled.stream.resume() // Node reports the reset only after the buffered data is read.
    await vi.waitFor(() => {
      expect(stalled.stream.rstCode).toBe(constants.NGHTTP2_ENHANCE_YOUR_CALM)
    }, waitTimeoutMs)
    reader.send(2)
    await vi.waitFor(() => {
      expect(read).toBeGreaterThan(2 * mib)
    }, waitTimeoutMs)
    session.destroy()
    await listener.close({ graceMs: 0 })
  },
)

test('an unread stream is reset after the stall timeout although its session has expired', async () => {
  const { clock, skip } = skippingClock()
  const step = { ok: true, value: { bytes: new Uint8Array(0), principal: 'User:ann' } } as const
  const authenticator = {
    mechanisms: ['PLAIN'],
    begin: () => ({ evaluate: async () => Promise.resolve(step) }),
  }
  const fetch = async () => Promise.resolve(response)
  const loginMsMax = () => responseStallMsMax / 4
  const listener = await serve({ fetch }, { clock, authenticator, loginMsMax })
  const session = connectHttp2(`http://127.0.0.1:${listener.endpoint.port}`)
  const login = openCall(session, authenticatePath)
  login.end(framed(writeSaslMessage({ mechanism: 'PLAIN', session: '', authBytes: Buffer.of(1) })))
  const result = readSaslResult(Buffer.concat(await login.toArray()).subarray(5))
  const { send, stream } = openFetch(session, { [sessionKey]: result.ok && result.value.session })
  send(1)
  await vi.waitFor(() => {
    expect(stream.readableLength).toBeGreaterThan(1024)
  }, waitTimeoutMs)
  skip(responseStallMsMax / 2)
  send(2)
  // A ping may overtake the request, but the second one follows it.
  for (let count = 0; count < 2; count++) await new Promise((resolve) => session.ping(resolve))
  skip(responseStallMsMax * 3)
  stream.resume()
  await vi.waitFor(() => {
    expect(stream.rstCode).toBe(constants.NGHTTP2_ENHANCE_YOUR_CALM)
  }, waitTimeoutMs)
  session.destroy()
  await listener.close({ graceMs: 0 })
})

test('unread unary responses count against the limit of their connection, and are released once read', async () => {
  let handledCount = 0
  const large = reject('INVALID_REQUEST', 'x'.repeat(4 * mib))
  const listener = await serve({
    'describe-health': async () => {
      handledCount += 1
      await vi.waitUntil(() => handledCount >= 20, waitTimeoutMs)
      return large
    },
  })
  const session = connectHttp2(`http://127.0.0.1:${listener.endpoint.port}`, {
    maxSessionMemory: 100,
  })
  const call = () => openCall(session, '/sluice.v1.Cluster/DescribeHealth').end(Buffer.alloc(5))
  const isLarge = async (stream: ReturnType<typeof call>) => {
    let bytes = 0
    await once(
      stream.on('data', (chunk: Buffer) => (bytes += chunk.length)),
      'end',
    )
    return bytes > mib
  }
  const unread = Array.from({ length: 20 }, call)
  await vi.waitUntil(() => unread.every(({ readableLength }) => readableLength > 0), waitTimeoutMs)
  expect((await Promise.all(unread.map(isLarge))).filter(Boolean)).toHaveLength(7)
  await vi.waitUntil(async () => isLarge(call()), waitTimeoutMs)
  session.destroy()
  await listener.close({ graceMs: 0 })
})

function openCall(session: ClientHttp2Session, path: string, metadata = {}) {
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
    ...metadata,
  })
  return stream.on('error', () => undefined)
}

function openFetch(session: ClientHttp2Session, metadata = {}) {
  const { service, method } = mappings.fetch
  const stream = openCall(session, `/${service}/${method}`, metadata)
  stream.write(framed(helloFrame('log', clientHello)))
  const send = (correlationId: number): void => {
    stream.write(framed(requestFrame(mappings.fetch, { correlationId, timeoutMs: 0, request })))
  }
  return { send, stream }
}

function framed(message: {
  readonly length: number
  readonly copy: (out: Buffer, at: number) => void
}): Buffer {
  const bytes = Buffer.alloc(5 + message.length)
  bytes.writeUInt32BE(message.length, 1)
  message.copy(bytes, 5)
  return bytes
}
