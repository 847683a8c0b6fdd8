/**
 * Represents sets of tasks as `TopicPartitions` in which the "topic" is a role and a subtopology ID, such as
 * `standby 1`. This lets streams groups reuse the reconciliation code of consumer groups.
 */
import { partitionIndex } from '../../../../base/id.ts'
import { type TaskList, type TaskSets } from '../../../../protocol/core/api/streams-tasks.ts'
import { type TopicPartitions } from '../../../../log/coordinators/core/assignor/assignor.ts'

/** The role in which a member holds a task. See `TaskSets`. */
export type TaskRole = keyof TaskSets

/** One partition of a subtopology. */
export interface Task {
  readonly subtopologyId: string
  readonly partition: number
}

export const taskRoles = ['active', 'standby', 'warmup'] as const satisfies readonly TaskRole[]

/** Returns the `TopicPartitions` key for a subtopology's tasks in one role. */
export function roleKey(role: TaskRole, subtopologyId: string): string {
  return `${role} ${subtopologyId}`
}

/** The inverse of `roleKey`. */
export function parseRoleKey(topic: string): {
  readonly role: TaskRole
  readonly subtopologyId: string
} {
  const role = taskRoles.find((each) => topic.startsWith(`${each} `)) ?? 'active'
  return { role, subtopologyId: topic.slice(role.length + 1) }
}

/** The name of a task, as in Kafka Streams: `0_3`. */
export function taskName({ subtopologyId, partition }: Task): string {
  return `${subtopologyId}_${partition}`
}

/** Yields each task with its role. */
export function* tasksIn(
  tasks: TopicPartitions,
): Generator<Task & { readonly role: TaskRole; readonly topic: string }> {
  for (const [topic, partitions] of tasks) {
    for (const partition of partitions) yield { ...parseRoleKey(topic), topic, partition }
  }
}

/** Converts to the form used in requests and responses. */
export function toTaskSets(tasks: TopicPartitions): TaskSets {
  const listOf = (listedRole: TaskRole): readonly TaskList[] =>
    [...tasks]
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .flatMap(([topic, partitions]) => {
        const { role, subtopologyId } = parseRoleKey(topic)
        return role === listedRole
          ? [{ subtopologyId, partitions: partitions.map(partitionIndex) }]
          : []
      })
  return { active: listOf('active'), standby: listOf('standby'), warmup: listOf('warmup') }
}

/** Converts from the request form, sorting partitions and removing duplicates. */
export function fromTaskSets(sets: TaskSets): TopicPartitions {
  const tasks = new Map<string, readonly number[]>()
  for (const role of taskRoles) {
    for (const { subtopologyId, partitions } of sets[role]) {
      const topic = roleKey(role, subtopologyId)
      const all = new Set<number>([...(tasks.get(topic) ?? []), ...partitions])
      if (all.size === 0) continue
      tasks.set(
        topic,
        [...all].sort((one, other) => one - other),
      )
    }
  }
  return tasks
}
