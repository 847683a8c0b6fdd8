/** The boxes and edges of a Streams application's diagram, which `topology.tsx` lays out. */
import type { GroupView } from '../../../protocol/http/core/views.ts'
import { counted, progress, sumIfKnown } from '../../../console/format.ts'

interface Box {
  readonly title: string
  readonly detail: string
  /** Absent for a subtopology. */
  readonly topic?: string
}

export function graphOf({ group, state, topology, partitions, members }: GroupView): {
  readonly boxes: ReadonlyMap<string, Box>
  readonly edges: readonly (readonly [string, string])[]
} {
  const boxes = new Map<string, Box>()
  const internal = new Set(topology.flatMap(({ writes, changelogs }) => [...writes, ...changelogs]))
  const shortName = (topic: string): string =>
    internal.has(topic) && topic.startsWith(`${group}-`) ? topic.slice(group.length + 1) : topic
  const edges = topology.flatMap(({ id, reads, writes, outputs, changelogs }) => {
    const tasks = members.flatMap((member) =>
      member.tasks.filter(({ task, role }) => role === 'active' && task.startsWith(`${id}_`)),
    )
    const stores = changelogs.map((topic) => shortName(topic).replace(/-changelog$/, ''))
    boxes.set(`part ${id}`, {
      title: `Subtopology ${id}: ${counted(tasks.length, 'task')}`,
      detail: stores.length === 0 ? 'no stores' : `stores: ${stores.join(', ')}`,
    })
    for (const topic of outputs)
      if (!boxes.has(topic)) boxes.set(topic, { title: topic, topic, detail: 'output' })
    for (const topic of [...reads, ...writes]) {
      const lag = sumIfKnown(
        partitions.filter((each) => each.topic === topic).map((each) => each.lag),
      )
      boxes.set(topic, {
        title: shortName(topic),
        topic,
        detail: progress({ lag: lag ?? 0, isLagKnown: lag !== null && state !== 'Unknown' }),
      })
    }
    return [
      ...reads.map((topic) => [topic, `part ${id}`] as const),
      ...[...writes, ...outputs].map((topic) => [`part ${id}`, topic] as const),
    ]
  })
  return { boxes, edges }
}
