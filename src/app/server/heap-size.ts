/** Decides whether a node that has just started can afford a forced garbage collection. */
import { getHeapStatistics } from 'node:v8'

const smallHeapBytesMax = 128 * 1024 * 1024

/**
 * Whether a full collection would end well within the quorum's fetch timeout. It blocks the process for a time that
 * grows with the heap, which is seconds with 20,000 partitions. The quorum would then elect another leader.
 */
export function isHeapSmall(): boolean {
  return getHeapStatistics().used_heap_size <= smallHeapBytesMax
}
