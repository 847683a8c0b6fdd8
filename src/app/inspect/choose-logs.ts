/** Picks logs of a directory by topic and partition. */
import { isUuid } from '../../base/id.ts'
import { type DumpedRow } from './dump-log-directory.ts'
import { topicNamesIn } from './topic-names.ts'

/** The topic and partition that were asked for; all, where they are absent. */
export interface ChosenLogs {
  /** Name or id. */
  readonly topic?: string | undefined
  readonly partition?: number | undefined
}

/** The rows of these logs. Rejects with a sentence when the metadata log does not have the topic. */
export async function chooseLogs(
  metadata: string,
  rows: readonly DumpedRow[],
  { topic, partition }: ChosenLogs,
): Promise<readonly DumpedRow[]> {
  const topicId = topic === undefined ? undefined : await topicIdOf(metadata, topic)
  return rows.filter(
    (one) =>
      one.row === 'log' &&
      (topicId === undefined || one['topicId'] === topicId) &&
      (partition === undefined || one['partition'] === partition),
  )
}

/** The id of a topic that is named by id or, if the metadata log has it, by name. */
async function topicIdOf(metadata: string, topic: string): Promise<string> {
  for (const [id, name] of await topicNamesIn(metadata)) if (name === topic) return id
  if (isUuid(topic)) return topic
  throw new Error(
    `No topic '${topic}' in the metadata log ${metadata}: pass its directory (metadata.log.dir) with --metadata, or specify the topic by its ID`,
  )
}
