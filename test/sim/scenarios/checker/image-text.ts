/** Serializes a metadata image canonically: equal images give equal text, regardless of how they were built. */
import { type PersistentMap } from '../../../../src/base/persistent-map.ts'
import { type MetadataImage } from '../../../../src/cluster/metadata/core/image/image.ts'
import { mirrorRecords } from '../../../../src/cluster/metadata/core/image/mirrors.ts'

/** Caches the text of each entry, because consecutive images share most of their entries. */
const texts = new WeakMap<object, string>()

/** Serializes everything in the image except its offset, with sorted keys. */
export function imageText(image: MetadataImage): string {
  return JSON.stringify([
    image.epoch,
    sorted(image.brokers),
    sorted(image.topics),
    sorted(image.topicIds),
    sorted(image.configs),
    sorted(image.quotas),
    sorted(image.features),
    image.nextProducerId,
    withSortedKeys([...mirrorRecords(image.mirrors)]),
    sorted(image.acls),
    sorted(image.users),
  ])
}

function sorted<K extends string | number, V>(map: PersistentMap<K, V>): readonly unknown[] {
  return [...map.entries()]
    .map(([key, value]) => [String(key), textOf(value)] as const)
    .sort(([left], [right]) => (left < right ? -1 : 1))
}

function textOf(value: unknown): string {
  const cached = typeof value === 'object' && value !== null ? texts.get(value) : undefined
  if (cached !== undefined) return cached
  const text = JSON.stringify(withSortedKeys(value))
  if (typeof value === 'object' && value !== null) texts.set(value, text)
  return text
}

/**
 * Sorts an object's fields recursively. Their original order depends on which fields were updated, and on whether the
 * value was loaded from a snapshot.
 */
export function withSortedKeys(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(withSortedKeys)
  return Object.entries(value)
    .filter(([, field]) => field !== undefined)
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([key, field]) => [key, withSortedKeys(field)])
}
