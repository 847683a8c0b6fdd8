/** The client option that turns off forced garbage collections, over a real socket. */
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { expect, test } from 'vitest'
import { Client } from '../../../../src/app/sdk/client.ts'
import { refuse } from '../../../../src/core/api/error-code.ts'
import { serve } from '../../edge/grpc/fixture.ts'

test.each([
  [{}, true],
  [{ forceGarbageCollection: false }, false],
])('with %o, 9 MB of responses force a collection: %s', async (options, isForced) => {
  let responseCount = 0
  const listener = await serve({
    metadata: async () => {
      responseCount += 1
      return Promise.resolve(refuse('INVALID_REQUEST', 'x'.repeat(900_000)))
    },
  })
  const entries: unknown[] = []
  const observer = new PerformanceObserver((list) => entries.push(...list.getEntries()))
  observer.observe({ entryTypes: ['gc'] })
  try {
    await using client = new Client({
      bootstrap: `127.0.0.1:${listener.endpoint.port}`,
      ...options,
    })
    while (responseCount < 11) await expect(client.admin.listTopics()).rejects.toThrow('xxx')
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
