/** Fetch responses are collected long before they would trigger a full garbage collection. */
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { countReceivedBytes } from '../../../../src/host/system/memory/fetch-buffers.ts'

const mib = 1_048_576

test('unreferenced responses do not accumulate, and gc is not exposed to other contexts', () => {
  const exposedBefore: unknown = runInNewContext('typeof gc')
  const startBytes = process.memoryUsage().arrayBuffers
  let peakBytes = 0
  for (let count = 0; count < 100; count++) {
    countReceivedBytes(Buffer.allocUnsafe(mib).length)
    peakBytes = Math.max(peakBytes, process.memoryUsage().arrayBuffers - startBytes)
  }
  expect(peakBytes).toBeLessThan(28 * mib)
  expect(runInNewContext('typeof gc')).toBe(exposedBefore)
})
