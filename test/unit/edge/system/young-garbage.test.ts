/** Answers that a program has read are freed long before V8 would mark its whole heap for them. */
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { noteReceived } from '../../../../src/edge/system/young-garbage.ts'

const mib = 1_048_576

test('answers that nobody keeps never gather, and the collector is exposed to nobody', () => {
  const exposedBefore: unknown = runInNewContext('typeof gc')
  const startBytes = process.memoryUsage().arrayBuffers
  let gatheredBytesMax = 0
  for (let count = 0; count < 100; count++) {
    noteReceived(Buffer.allocUnsafe(mib).length)
    gatheredBytesMax = Math.max(gatheredBytesMax, process.memoryUsage().arrayBuffers - startBytes)
  }
  expect(gatheredBytesMax).toBeLessThan(28 * mib)
  expect(runInNewContext('typeof gc')).toBe(exposedBefore)
})
