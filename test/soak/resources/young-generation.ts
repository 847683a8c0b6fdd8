/**
 * V8 uses only a part of its young generation, and a different part after each idle period. Resident memory therefore
 * rises in steps until every page has been touched, which looks like a leak.
 */
import { getHeapSpaceStatistics } from 'node:v8'

/** Each takes 8 KiB. Together they fill both semi-spaces twice. */
const arrayCount = 32_768
const garbage: unknown[][] = []
let youngBytes = 0

/** Touches every page of the young generation, and returns its resident bytes. V8 keeps them when it shrinks it. */
export function fillYoungGeneration(): number {
  for (let index = 0; index < arrayCount; index += 1) garbage[0] = new Array<unknown>(1024)
  const space = getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space')
  youngBytes = Math.max(youngBytes, space?.physical_space_size ?? 0)
  return youngBytes
}
