/** Reads how much memory this process may use, for `core/config/memory-plan.ts`. */
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { type MemoryLimits } from '../../core/config/memory-plan.ts'

/** Node reads the limit from cgroup v1 or v2. Without one it reports 0 or a number beyond any host's memory. */
export function memoryLimits(containerBytes = process.constrainedMemory()): MemoryLimits {
  const totalBytes = containerBytes > 0 ? Math.min(containerBytes, totalmem()) : totalmem()
  return { totalBytes, heapBytes: getHeapStatistics().heap_size_limit }
}
