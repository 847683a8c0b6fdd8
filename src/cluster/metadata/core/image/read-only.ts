/** Rejects writes to a mirror topic. A local record would take an offset that belongs to a record of the source. */
import { type TopicId } from '../../../../base/id.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type MetadataImage } from './image.ts'

/** Returns undefined if the topic is not a mirror topic or has been promoted. */
export function rejectMirrorWrite(
  { mirrors, topics }: MetadataImage,
  id: TopicId,
): Rejection | undefined {
  const mirrored = mirrors.topics.size === 0 ? undefined : mirrors.topics.get(id)
  if (mirrored === undefined || mirrored.phase === 'promoted') return undefined
  const name = topics.get(id)?.name ?? id
  // The error is retriable, because this broker may learn that the promotion is complete just after the producer does.
  if (mirrored.phase === 'promoting') return reject('NOT_READY', `topic ${name} is being promoted`)
  const from = mirrors.sources.get(mirrored.sourceId)?.settings.from ?? mirrored.sourceId
  return reject(
    'POLICY_VIOLATION',
    `topic ${name} is a read-only mirror of the topic at ${from}. Produce to the source, or promote the topic: sluice mirror promote --topics ${name}`,
  )
}
