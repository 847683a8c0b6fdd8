/** Estimates the heap of a group's topology for `StateBudget`. It can be as large as a request, and outlives the members. */
import { type TopologySpec } from '../../api/streams-groups.ts'

/** A string, number, list or object, with its slot in its parent. */
const valueBytes = 64
/** The estimate is needed for each record of the group. */
const estimates = new WeakMap<TopologySpec, number>()

export function topologyBytes(topology: TopologySpec | undefined): number {
  if (topology === undefined) return 0
  const bytes = estimates.get(topology) ?? bytesOf(topology)
  estimates.set(topology, bytes)
  return bytes
}

function bytesOf(value: unknown): number {
  if (typeof value === 'string') return valueBytes + value.length
  if (typeof value !== 'object' || value === null) return valueBytes
  return Object.entries(value).reduce(
    (sum, [key, item]) => sum + key.length + bytesOf(item),
    valueBytes,
  )
}
