/** Selects logs of a log directory by topic and partition. */
import { isUuid } from '../../base/id.ts'
import { type DumpedRow } from './dump-log-directory.ts'
import { topicNamesIn } from './topic-names.ts'

/** An absent field matches all logs. */
export interface LogFilter {
  /** A topic name or ID. */
  readonly topic?: string | undefined
  readonly partition?: number | undefined
}

/** The `log` rows that match. Rejects if the topic is not in the metadata log. */
export async function selectLogs(
  metadata: string,
  rows: readonly DumpedRow[],
  { topic, partition }: LogFilter,
): Promise<readonly DumpedRow[]> {
  const topicId = topic === undefined ? undefined : await topicIdOf(metadata, topic)
  return rows.filter(
    (one) =>
      one.row === 'log' &&
      (topicId === undefined || one['topicId'] === topicId) &&
      (partition === undefined || one['partition'] === partition),
  )
}

/** Resolves a topic name through the metadata log. A topic ID is returned as is. */
async function topicIdOf(metadata: string, topic: string): Promise<string> {
  for (const [id, name] of await topicNamesIn(metadata)) if (name === topic) return id
  if (isUuid(topic)) return topic
  throw new Error(
    `No topic '${topic}' in the metadata log ${metadata}: pass its directory (metadata.log.dir) with --metadata, or specify the topic by its ID`,
  )
}
