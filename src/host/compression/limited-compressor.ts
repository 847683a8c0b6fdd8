/**
 * Limits the memory of a node's concurrent decompressions. Each may produce 128 MiB from a few kilobytes, and produce validation,
 * compaction, time lookups, dead-letter queues and Subscribe all start them independently.
 */
import { type Compressor } from '../../ports/compressor.ts'
import { StorageFault } from '../../ports/fault.ts'
import { Semaphore } from '../../runtime/semaphore.ts'

/** Batches that decompress to at most this size, as nearly all do, never wait for a larger one. */
const ordinaryBytesMax = 8 * 1024 * 1024
const ordinaryCountMax = 8

/** Wraps a compressor so that it decompresses at most a few ordinary batches and one large batch at a time. */
export function limitedCompressor(compressor: Compressor): Compressor {
  // Each caller waits for one batch at a time, so the number of callers limits the queues.
  const ordinary = new Semaphore({ concurrencyMax: ordinaryCountMax, queueCountMax: Infinity })
  const large = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  return {
    ...compressor,
    decompress: async (codec, compressed, plainBytesMax) => {
      if (codec === 'none') return compressor.decompress(codec, compressed, plainBytesMax)
      const firstBytesMax = Math.min(plainBytesMax, ordinaryBytesMax)
      try {
        return await ordinary.run(async () =>
          compressor.decompress(codec, compressed, firstBytesMax),
        )
      } catch (cause) {
        const isLarge = cause instanceof StorageFault && cause.code === 'too-large'
        if (!isLarge || firstBytesMax === plainBytesMax) throw cause
        return await large.run(async () => compressor.decompress(codec, compressed, plainBytesMax))
      }
    },
  }
}
