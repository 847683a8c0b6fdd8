/** The priority levels of a queue. Each level is a topic, so every way to send a record can choose one. */
import { priorityLevelsMax } from '../../core/api/share-groups.ts'
import {
  isPriorityName,
  normalPriority,
  priorityTopic,
} from '../../../../cluster/ownership/core/names.ts'
import { checkCount, rejectOption } from '../../../../client/handler/options.ts'
import { handleOf, type TopicHandle } from '../../../../client/topic-handle.ts'

const levelCountMax = priorityLevelsMax
const weightMax = 1000
const example = 'priorities: { high: 4, normal: 2, low: 1 }'

/**
 * Returns the topic of one priority level of a queue: `TOPIC.priority.LEVEL` with the same serdes, or the queue's own
 * topic for `normal`. Sends no request.
 *
 * @example
 * await producer.send(withPriority(jobs, 'high'), { value })
 */
export function withPriority<K = Uint8Array | string, V = Uint8Array | string | undefined>(
  topic: TopicHandle<K, V> | string,
  level: string,
): TopicHandle<K, V> {
  checkLevel(level)
  const handle = handleOf(topic)
  return level === normalPriority ? handle : { ...handle, name: priorityTopic(handle.name, level) }
}

/** Throws `INVALID_ARGUMENT` unless this is a valid `priorities` option. */
export function checkPriorities(priorities: Readonly<Record<string, number>>): void {
  const given: unknown = priorities // untyped callers may pass anything
  if (typeof given !== 'object' || given === null || Array.isArray(given))
    rejectOption(`priorities must give each level a weight, such as ${example}`)
  const levels = Object.entries(priorities)
  if (levels.length > levelCountMax)
    rejectOption(`priorities has ${levels.length} levels, it may have ${levelCountMax}`)
  for (const [level, weight] of levels) {
    checkLevel(level)
    if (!(weight <= weightMax))
      rejectOption(`priorities.${level} must be an integer from 1 to ${weightMax}`)
    checkCount(`priorities.${level}`, weight)
  }
  if (!Object.hasOwn(priorities, normalPriority))
    rejectOption(`priorities needs the level normal, for the queue's own topic: use ${example}`)
}

function checkLevel(level: unknown): void {
  if (typeof level === 'string' && isPriorityName(level)) return
  rejectOption(
    `${String(level)} is not a priority level: use a name such as 'high', of up to 32 lowercase letters, digits and hyphens, other than dead, retry and settled`,
  )
}
