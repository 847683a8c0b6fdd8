/**
 * The bytes of a request count against its connection until its handler finishes, even if the client has cancelled it.
 */
import { randomBytes } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { epoch, offset, partitionIndex } from '../../../../../src/base/id.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { nativeCompressor } from '../../../../../src/host/compression/codecs.ts'
import { connectionBytesMax } from '../../../../../src/protocol/listener/limits.ts'
import { LogValidator } from '../../../../../src/log/partitions/log-validator.ts'
import { writePolicyOf } from '../../../../../src/log/partitions/write-policy.ts'
import { SteadyTime } from '../../../../../src/runtime/steady-time.ts'
import { connect, producedAt, serve, hostDeps, topic } from '../fixture.ts'

const config = {
  'compression.type': 'gzip',
  'cleanup.policy': ['delete'],
  'max.message.bytes': 2_000_000,
  'message.timestamp.before.max.ms': -1,
  'message.timestamp.after.max.ms': Infinity,
} as never

test('cancelled requests count against the limit while the broker still holds their records', async () => {
  const { clock } = hostDeps
  const time = new SteadyTime(clock)
  const policy = writePolicyOf(config, {}, 0 as never)
  const validator = new LogValidator({ clock, time, compressor: nativeCompressor() })
  let heldBytes = 0
  let peakBytes = 0
  const listener = await serve({
    // Recompress the records, as the broker does for a topic with a configured codec.
    produce: async ({ partitions }, { deadlineAtMs }) => {
      const bytes = partitions.reduce((sum, { records }) => sum + records.length, 0)
      heldBytes += bytes
      peakBytes = Math.max(peakBytes, heldBytes)
      const entry = { key: 'p', policy: () => policy, deadlineAtMs }
      for (const { records } of partitions)
        await validator.enqueue({ ...entry, records }, () => undefined)
      heldBytes -= bytes
      return producedAt(1)
    },
  })
  const channel = connect(listener.endpoint.port)
  const records = encodeBatch({
    records: [{ value: randomBytes(900_000), timestampMs: Date.now() }],
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
  const request = {
    acks: 'all' as const,
    partitions: [{ topicId: topic, partition: partitionIndex(0), records }],
  }
  await channel.request('produce', request, { timeoutMs: 60_000 }) // Establishes the connection.
  // Send twice as many bytes as a connection may hold.
  for (let count = 0; count < 75; count++) {
    const abort = new AbortController()
    const sent = channel
      .request('produce', request, { timeoutMs: 60_000, signal: abort.signal })
      .catch(() => undefined)
    await nextTurn() // The request is sent before its cancellation.
    abort.abort()
    await sent
  }
  await vi.waitFor(() => {
    expect(heldBytes).toBe(0)
  }, 50_000)
  await channel.close()
  await listener.close({ graceMs: 0 })
  expect(peakBytes).toBeLessThanOrEqual(connectionBytesMax)
}, 60_000)

test("unary requests count against the connection's memory limit, as stream requests do", async () => {
  let bytes = 0
  const listener = await serve({
    'create-topics': async ({ topics }) => {
      for (const { name } of topics) bytes += name.length
      return new Promise<never>(() => undefined) // As if forwarded to an unreachable controller.
    },
  })
  const channel = connect(listener.endpoint.port)
  const topics = [{ name: 'x'.repeat(1_000_000), configs: {} }]
  for (let count = 0; count < 120; count++)
    channel
      .request('create-topics', { topics, validateOnly: false }, { timeoutMs: 60_000 })
      .catch(() => undefined)
  let before = 0
  const polling = { interval: 300, timeout: 20_000 }
  await vi.waitFor(() => {
    const isStable = bytes > 0 && bytes === before
    before = bytes
    expect(isStable).toBe(true) // No more requests are admitted.
  }, polling)
  await channel.close()
  await listener.close({ graceMs: 0 })
  expect(bytes).toBeLessThanOrEqual(connectionBytesMax)
}, 30_000)
