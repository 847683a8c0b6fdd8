/**
 * Keeps the number that a client gave as a topic's `flush.messages`, beside the `flush=interval` that it stands for.
 * It has no effect, but declarative tools compare what they read with what they set. Every change of `flush` replaces
 * or removes it, so the two never contradict each other.
 */
import { topicResource } from '../../../../config/effective-config.ts'
import { flushCountKey, topicConfigOf } from '../../../../config/kafka-names.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { type ConfigRecord } from '../../../metadata/core/records/config.ts'

/** `changes` are valid, and have the keys and values that the client sent. */
export function flushCountRecords(
  image: MetadataImage,
  topic: string,
  changes: readonly { readonly key: string; readonly value?: string | undefined }[],
): readonly ConfigRecord[] {
  const last = changes.findLast(({ key }) => topicConfigOf(key, undefined)[0] === 'flush')
  if (last === undefined) return []
  const count = Number(last.value)
  const value = Number.isSafeInteger(count) && count > 1 ? String(count) : undefined
  const resource = topicResource(topic)
  if (value === image.configs.get(resource)?.[flushCountKey]) return []
  return [{ type: 'config', resource, key: flushCountKey, ...(value !== undefined && { value }) }]
}
