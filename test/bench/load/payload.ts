/** Generates record values of random capital letters, like Kafka's `ProducerPerformance`. */
import { randomBytes } from 'node:crypto'

/** Few enough to stay in the CPU caches, like values that an application has just created. */
const valueCount = 1000
const letterCount = 26
const capitalA = 65

/** Returns distinct values of one size, which the workloads cycle through. */
export function payloads(bytes: number): readonly Uint8Array[] {
  return Array.from({ length: valueCount }, () =>
    randomBytes(bytes).map((byte) => capitalA + (byte % letterCount)),
  )
}
