/** Rejects writes to a mirror topic. A local record would take an offset that belongs to a record of the source. */
import { type TopicId } from '../../../base/id.ts'
import { refuse, type Refusal } from '../../api/error-code.ts'
import { type MetadataImage } from './image.ts'

/** Returns undefined if the topic is not a mirror topic or has been promoted. */
export function refuseCopy({ mirrors, topics }: MetadataImage, id: TopicId): Refusal | undefined {
  const mirrored = mirrors.topics.size === 0 ? undefined : mirrors.topics.get(id)
  if (mirrored === undefined || mirrored.phase === 'promoted') return undefined
  const name = topics.get(id)?.name ?? id
  // The error is retriable, because this broker may learn that the promotion is complete just after the producer does.
  if (mirrored.phase === 'promoting') return refuse('NOT_READY', `${name} is being promoted`)
  const from = mirrors.sources.get(mirrored.sourceId)?.settings.from ?? mirrored.sourceId
  return refuse(
    'POLICY_VIOLATION',
    `${name} is a read-only mirror of the topic at ${from}. Produce to the source, or promote the topic: sluice mirror promote --topics ${name}`,
  )
}
