/** Maps schedules and deduplication IDs to partitions of `__scheduled`. Clients and brokers must agree on it. */
import { utf8 } from '../../../../base/bytes.ts'
import { partitionOfKey } from '../../../../client/core/murmur2.ts'

/** Returns the partition that stores a topic's schedule or deduplication ID. A topic name contains no slash. */
export function partitionOfName(topic: string, name: string, partitionCount: number): number {
  return partitionOfKey(utf8(`${topic}/${name}`), partitionCount)
}
