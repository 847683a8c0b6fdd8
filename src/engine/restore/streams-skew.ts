/**
 * Finds the Streams applications of which a restore of single topics has rewound one half: the state, or the offsets
 * in an input topic. The halves agree only if both come from the same restore point.
 */
import { commandLine } from '../../base/command-line.ts'
import { type PointTopic } from '../../core/backup/restore-point.ts'
import {
  closeOrigins,
  formatOrigins,
  originsKey,
  originsOfCopy,
} from '../../core/config/record-origins.ts'
import { type TopicOwnership } from '../../core/ownership/topic-ownership.ts'
import { type Admin } from '../client/admin/admin.ts'
import { listing, type NotRestored, type RestoredBackup } from './not-restored.ts'
import { type RestorePoint } from './point-reader.ts'

interface RestoredUnit {
  readonly point: RestorePoint
  readonly ownership: TopicOwnership
  readonly done: readonly RestoredBackup[]
}

// @warning known-fault: A restore of single topics rewound the state or the input of a Streams application, but not both. It can miss or repeat records until it is reset.
export async function streamsSkew(
  admin: Admin,
  unit: RestoredUnit,
): Promise<readonly NotRestored[]> {
  const liveIds = new Map((await admin.listTopics()).map(({ name, id }) => [name, id]))
  const found: NotRestored[] = []
  for (const [id, others] of otherHalves(unit)) {
    const skewed: string[] = []
    for (const topic of others.filter(({ name }) => liveIds.has(name)))
      if (liveIds.get(topic.name) === topic.id || !(await hasOriginsOf(admin, topic)))
        skewed.push(topic.name)
    found.push(
      ...listing(
        'streams-state',
        `Streams application ${id} is back at the restore point, except in`,
        skewed,
        `If it processed records in between, its results miss them or count them twice. To rebuild its state from its input: ${commandLine('streams reset', [id])}`,
      ),
    )
  }
  return found
}

/** By application: its inputs if its state was restored, or its state if it reads records of a restored input again. */
function otherHalves({
  point,
  ownership,
  done,
}: RestoredUnit): ReadonlyMap<string, readonly PointTopic[]> {
  const { topics } = point.document
  const isState = (name: string): boolean => ownership.ownerOf(name)?.role !== 'tasks'
  const stateOf = (id: string): readonly PointTopic[] =>
    topics.filter(({ name }) => ownership.applicationOf(name) === id && isState(name))
  const inputsOf = (id: string): readonly PointTopic[] =>
    topics.filter(
      (topic) =>
        ownership.applicationOf(topic.name) !== id &&
        point.offsets.get(topic.id)?.some(({ group }) => group === id) === true,
    )
  const halves = new Map<string, readonly PointTopic[]>()
  for (const { backup, restored } of done) {
    if (restored.name !== backup.spec.name) continue
    const owner = ownership.applicationOf(restored.name)
    if (owner !== undefined && isState(restored.name)) halves.set(owner, inputsOf(owner))
    for (const { group, partition, committed } of point.offsets.get(backup.topicId) ?? []) {
      const hasLag = committed < (restored.partitions[partition]?.end ?? 0)
      if (hasLag && !halves.has(group) && restored.groups.includes(group))
        halves.set(group, stateOf(group))
    }
  }
  return halves
}

/** Whether the live topic was restored from exactly this copy. Below `metadata.version` 6, only an empty one counts. */
async function hasOriginsOf(admin: Admin, topic: PointTopic): Promise<boolean> {
  const config = await admin.describeConfig({ type: 'topic', name: topic.name })
  const origins = originsOfCopy(topic.id, topic.configs[originsKey])
  const ends = topic.partitions.map(({ end }) => end)
  const live = config.find(({ key }) => key === originsKey)?.value ?? ''
  return live === formatOrigins(closeOrigins(origins, ends))
}
