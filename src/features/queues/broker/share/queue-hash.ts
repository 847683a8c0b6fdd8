/** Finds the topics that are priority levels of one queue. The topic names are scanned once per change. */
import { utf8 } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { priorityParentOf } from '../../../../cluster/ownership/core/names.ts'

/** The queues that have levels, keyed by an image's topic names. */
const cache = new WeakMap<object, ReadonlySet<string>>()

/** A number that all levels of a queue share, and that is stored in key locks. Undefined for a queue without levels. */
export function queueHashOf({ topicIds }: MetadataImage, topic: string): number | undefined {
  const queues =
    cache.get(topicIds) ??
    new Set([...topicIds.entries()].flatMap(([name]) => priorityParentOf(name) ?? []))
  cache.set(topicIds, queues)
  const queue = priorityParentOf(topic) ?? topic
  return queues.has(queue) ? crc32c(utf8(queue)) : undefined
}
