/** Reads how much memory this process may use, for `config/memory-plan.ts`. */
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { type MemoryLimits } from '../../../config/memory-plan.ts'
import { cgroupLimitBytes } from './cgroup-limit.ts'

/** Without a limit, `containerBytes` is 0 or beyond any host's memory. */
export function memoryLimits(containerBytes = containerLimitBytes()): MemoryLimits {
  const totalBytes = containerBytes > 0 ? Math.min(containerBytes, totalmem()) : totalmem()
  const heapBytes = Math.min(getHeapStatistics().heap_size_limit, oldGenerationBytes())
  return { totalBytes, heapBytes }
}

/** Node's figure also covers the soft limit of cgroup v1. It is 0 if there is none. */
function containerLimitBytes(): number {
  return Math.min(cgroupLimitBytes(), ...[process.constrainedMemory()].filter((bytes) => bytes > 0))
}

/**
 * The value of `--max-old-space-size`, or infinity. V8's own figure adds the young generation, which is 192 MiB on a large host
 * however small the flag is, and which cannot keep a request.
 */
function oldGenerationBytes(): number {
  const flags = [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ')
  const mib = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1] ?? 0)
  return mib > 0 ? mib * 1024 * 1024 : Infinity
}
