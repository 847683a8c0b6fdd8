/** Writes a metadata image as text that is equal for equal images, whatever their history. */
import { type PersistentMap } from '../../base/persistent-map.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { mirrorRecords } from '../../core/metadata/image/mirrors.ts'

/** Most entries of an image are those of the image before it. */
const texts = new WeakMap<object, string>()

/** The whole image but its offset, with keys in order. */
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
    ordered([...mirrorRecords(image.mirrors)]),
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
  const known = typeof value === 'object' && value !== null ? texts.get(value) : undefined
  if (known !== undefined) return known
  const text = JSON.stringify(ordered(value))
  if (typeof value === 'object' && value !== null) texts.set(value, text)
  return text
}

/** The value with its fields in order: their order depends on what was changed, and on whether a snapshot was read. */
export function ordered(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(ordered)
  return Object.entries(value)
    .filter(([, field]) => field !== undefined)
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([key, field]) => [key, ordered(field)])
}
