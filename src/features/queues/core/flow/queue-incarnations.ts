/**
 * Tells the jobs of a deleted queue from those of a new one with its name. An incarnation starts with the ID of the queue's
 * topic. A restore of the cluster writes the new IDs into the rows, because a topic without records has no origins.
 */
import { lenientTextOf, utf8 } from '../../../../base/bytes.ts'
import { type TopicId } from '../../../../base/id.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { originsKey, parseOrigins } from '../../../../config/record-origins.ts'
import { decodeRow, encodeRow, isRowOf } from './flow-rows.ts'

const topicIdLength = 22

/** Undefined if the queue does not exist. */
export function incarnationOf({ topicIds }: MetadataImage, queue: string): string | undefined {
  return topicIds.get(queue)
}

/** Whether a queue has been deleted and created again since this incarnation. A row without one belongs to any. */
export function isReplaced(
  image: MetadataImage,
  queue: string,
  incarnation: string | undefined,
): boolean {
  const currentId = image.topicIds.get(queue)
  if (incarnation === undefined || currentId === undefined || incarnation.startsWith(currentId))
    return false
  const origins = parseOrigins(image.configs.get(topicResource(queue))?.[originsKey] ?? '') ?? []
  return !origins.some(({ topicId }) => incarnation.startsWith(topicId))
}

/** The name under which an incarnation's jobs are listed and counted. No topic name has a slash. */
export function listedQueue(queue: string, incarnation = ''): string {
  return `${queue}/${incarnation}`
}

export function queueOfListed(name: string): string {
  return name.slice(0, name.indexOf('/'))
}

/** Returns the queue whose jobs are listed under this name, unless another queue has replaced it. */
export function currentQueueOf(image: MetadataImage, name: string): string | undefined {
  const queue = queueOfListed(name)
  return isReplaced(image, queue, name.slice(queue.length + 1)) ? undefined : queue
}

/** Replaces the IDs of restored topics in the incarnations of a row, in place. `ids` has them by their IDs in the backup. */
export function renewIncarnations(
  key: Uint8Array,
  value: Uint8Array | undefined,
  ids: ReadonlyMap<string, TopicId>,
): void {
  const renewed = (text: string, at: number): string => {
    const id = ids.get(text.slice(at, at + topicIdLength))
    return id === undefined ? text : text.slice(0, at) + id + text.slice(at + topicIdLength)
  }
  if (isRowOf('c', key) || isRowOf('l', key)) {
    const at = key.indexOf('/'.charCodeAt(0)) + 1
    const id = key.subarray(at, at + topicIdLength)
    id.set(utf8(ids.get(lenientTextOf(id)) ?? ''))
  } else if (value !== undefined && isRowOf('g', key)) {
    const group = decodeRow('g', value)
    group.incarnations = group.incarnations?.map((name) => renewed(name, name.indexOf('/') + 1))
    value.set(encodeRow(group))
  } else if (value !== undefined && isRowOf('j', key)) {
    const job = decodeRow('j', value)
    if (job.incarnation === undefined) return
    job.incarnation = renewed(job.incarnation, 0)
    value.set(encodeRow(job))
  }
}
