/** Tests, over a real socket, the client option that disables forced garbage collection. */
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { expect, test } from 'vitest'
import { Client } from '../../../../src/app/sdk/client.ts'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { serve, topic } from '../../../unit/protocol/grpc/fixture.ts'

test.each([
  [{}, true],
  [{ forceGarbageCollection: false }, false],
])('with %o, 9 MB of responses force a collection: %s', async (options, isForced) => {
  const topicPartition = { topicId: topic, partition: partitionIndex(0) }
  const ends = { highWatermark: offset(9), lastStableOffset: offset(9), logStartOffset: offset(0) }
  const bytesMax = 900_000
  const partitions = [{ ...topicPartition, ...ends, records: [new Uint8Array(bytesMax)] }]
  const listener = await serve({
    fetch: async () => Promise.resolve({ ok: true, value: { partitions } }),
  })
  const request = {
    waitMsMax: 0,
    bytesMin: 1,
    bytesMax,
    isolation: 'uncommitted',
    partitions: [{ ...topicPartition, fetchOffset: offset(0), bytesMax }],
  } as const
  const entries: unknown[] = []
  const observer = new PerformanceObserver((list) => entries.push(...list.getEntries()))
  observer.observe({ entryTypes: ['gc'] })
  try {
    await using client = new Client({
      bootstrap: `127.0.0.1:${listener.endpoint.port}`,
      ...options,
    })
    for (let count = 0; count < 10; count++) {
      const fetching = client
        .connection()
        .requestAt(listener.endpoint, 'fetch', request, { timeoutMs: 20_000 })
      expect((await fetching).ok).toBe(true)
    }
    await new Promise((resolve) => setImmediate(resolve))
    entries.push(...observer.takeRecords())
  } finally {
    observer.disconnect()
    await listener.close({ graceMs: 0 })
  }
  const forced = (entries as { detail: { flags: number } }[]).filter(
    ({ detail }) => (detail.flags & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED) !== 0,
  )
  expect(forced.length > 0).toBe(isForced)
})

test('forceGarbageCollection must be a boolean', () => {
  expect(() => new Client({ forceGarbageCollection: 'false' as never })).toThrow('true or false')
})
