/** Names the state outside a topic's log that belongs to the topic, and says what a deletion does to it. */
import { counted } from '../../../base/counted.ts'
import { commandLine } from '../../../base/command-line.ts'

/** A topic that belongs to another topic or to a group. */
export interface RelatedTopic {
  /** Name of the topic. */
  readonly name: string
  /** What it is, such as `a retry topic of jobs`. The wording may change. */
  readonly description: string
}

/**
 * What belongs to a topic. Deleting the topic also removes the committed offsets of its consumer groups and the
 * delivery state of its queues. Everything else stays.
 */
export interface TopicDependents {
  /** Set if the topic itself belongs to a feature, such as `a retry topic of jobs`. The wording may change. */
  readonly owner?: string
  /** Its retry, dead-letter and `.settled` topics, or the other internal topics of its Streams application. */
  readonly topics: readonly RelatedTopic[]
  /** The share groups that have delivery state in it. */
  readonly queues: readonly string[]
  /** Records that are scheduled for it and not yet due. */
  readonly scheduledCount: number
  /** Jobs that wait in a long backoff for one of its retry topics. */
  readonly retryCount: number
  /** The names of its schedules. */
  readonly schedules: readonly string[]
  /** Its subjects in the schema registry. */
  readonly subjects: readonly string[]
  /** If it has an Iceberg table: the name that the table has once the topic is deleted. */
  readonly table?: string
  /** The kinds of state that could not be read, each with the reason. The fields above then omit them. */
  readonly unchecked: readonly string[]
}

/** The subjects that belong to a topic by their names. */
export function subjectsOf(topic: string): readonly string[] {
  return [`${topic}-key`, `${topic}-value`]
}

/** One sentence for each consequence of deleting a topic. It reads correctly before and after the deletion. */
export function deletionEffects(topic: string, dependents: TopicDependents): readonly string[] {
  const { owner, topics, queues, scheduledCount, retryCount, schedules, subjects } = dependents
  const sentences = [
    owner !== undefined && `${topic} is ${owner}, which loses that data.`,
    queues.length > 0 && `The unfinished jobs of these queues go with it: ${queues.join(', ')}.`,
    topics.length > 0 && `These related topics are not deleted: ${listTopics(topics)}.`,
    retryCount > 0 &&
      `Jobs in a long backoff are dead-lettered or skipped when they are due: ${counted(retryCount, 'job')}.`,
    scheduledCount > 0 &&
      `Scheduled records become dead-letter records when they are due, even if the topic is recreated: ${counted(scheduledCount, 'record')}.`,
    schedules.length > 0 &&
      `These schedules stay, and are blocked until the topic is recreated: ${schedules.join(', ')}.`,
    subjects.length > 0 && `These schema subjects stay: ${subjects.join(', ')}.`,
    dependents.table !== undefined &&
      `Its Iceberg table keeps its rows, and gets no more. To delete it too: ${commandLine('table delete', [dependents.table])}`,
    ...dependents.unchecked.map((what) => `Cannot check ${what}`),
  ]
  return sentences.filter((sentence) => sentence !== false)
}

/** Like `deletionEffects`, for a share group with these retry topics or a Streams application with these topics. */
export function groupDeletionEffects(
  group: string,
  { topics, isQueue, retryCount }: GroupDependents,
): readonly string[] {
  if (topics.length === 0) return []
  const kept = `These related topics are not deleted: ${listTopics(topics)}.`
  if (!isQueue) return [kept, `To delete them, run: ${commandLine('streams reset', [group])}`]
  const pending =
    retryCount === 0 ? '' : `, including ${counted(retryCount, 'job')} in a long backoff`
  return [
    kept,
    `A new group with this name receives the retries there${pending}, unless it starts from 'latest'.`,
  ]
}

export interface GroupDependents {
  readonly topics: readonly RelatedTopic[]
  readonly isQueue: boolean
  readonly retryCount: number
}

function listTopics(topics: readonly RelatedTopic[]): string {
  return topics.map(({ name, description }) => `${name} (${description})`).join(', ')
}
