/**
 * The origins of a topic that continues the log of another one, after a restore or as a mirror. A record's ID contains
 * the ID of the topic in which it was first written, so it stays the same in every copy. An origin ends where the copy
 * does, because later offsets are used again for other records.
 *
 * The origins are a topic config, so that they are part of every backup: `TOPIC-ID:END,END,…;TOPIC-ID:END,END,…`, oldest
 * first, with one end offset per partition. An origin without end offsets is the source of a mirror that still copies.
 */
import { isUuid, offset, type Offset, topicId, type TopicId } from '../base/id.ts'
import { text } from './define.ts'

export const originsKey = 'sluice.record.origins'

/** A topic with this config is being restored, and accepts records only from the backup. */
export const restoreKey = 'remote.restore.from'

export const originsSetting = text(
  'static',
  '',
  'Topics in which the records of this topic were first written. A restore or a mirror sets it, so that record.id stays the same.',
)

export interface TopicOrigin {
  readonly topicId: TopicId
  /** By partition index. Undefined while the origin may still add records. */
  readonly ends?: readonly Offset[]
}

/** The records of one partition below `endOffset` that no older origin has. */
export interface PartitionOrigin {
  readonly topicId: TopicId
  readonly endOffset: Offset
}

/** Kafka's DescribeConfigs has strings of at most 32,767 bytes. */
const lengthMax = 32_000
const endsPattern = /^\d{1,15}(?:,\d{1,15})*$/

/** Returns undefined if the value is malformed. */
export function parseOrigins(value: string): readonly TopicOrigin[] | undefined {
  if (value.length > lengthMax) return undefined
  const origins: TopicOrigin[] = []
  for (const part of value === '' ? [] : value.split(';')) {
    const [id = '', ends] = part.split(/:(.*)/s)
    if (!isUuid(id) || (ends !== undefined && !endsPattern.test(ends))) return undefined
    const closed = ends !== undefined && { ends: ends.split(',').map((end) => offset(Number(end))) }
    origins.push({ topicId: topicId(id), ...closed })
  }
  return origins
}

/** The origins of a topic that copies the topic `sourceId`, whose own origins are `ofSource`. */
export function originsOfCopy(sourceId: string, ofSource = ''): readonly TopicOrigin[] {
  return [...(parseOrigins(ofSource) ?? []), ...(parseOrigins(sourceId) ?? [])]
}

/** Ends every origin at the latest where the copy ends. An origin that is left without records is removed. */
export function closeOrigins(
  origins: readonly TopicOrigin[],
  copyEnds: readonly Offset[],
): readonly TopicOrigin[] {
  let previous: readonly Offset[] = []
  return origins.flatMap((origin) => {
    const own = origin.ends ?? copyEnds
    const ends = copyEnds.map((end, at) => offset(Math.min(end, own[at] ?? 0)))
    if (ends.every((end, at) => end <= (previous[at] ?? 0))) return []
    previous = ends
    return [{ topicId: origin.topicId, ends }]
  })
}

/** Omits the oldest origins if the value would be too long. Their records then have other IDs, which are still unique. */
export function formatOrigins(origins: readonly TopicOrigin[]): string {
  const parts = origins.map(({ topicId: id, ends }) => (ends ? `${id}:${ends.join()}` : id))
  while (parts.join(';').length > lengthMax) parts.shift()
  return parts.join(';')
}

export function partitionOrigins(
  origins: readonly TopicOrigin[],
  partition: number,
): readonly PartitionOrigin[] {
  return origins.map(({ topicId: id, ends }) => ({
    topicId: id,
    endOffset: offset(ends === undefined ? Number.MAX_SAFE_INTEGER : (ends[partition] ?? 0)),
  }))
}
