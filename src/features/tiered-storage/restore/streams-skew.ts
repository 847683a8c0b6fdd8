/**
 * Finds the Streams applications of which a restore of single topics rewinds one half: the state, or the offsets
 * in an input topic. The halves agree only if both come from the same restore point.
 */
import { commandLine } from '../../../base/command-line.ts'
import { pointOwnership } from '../core/backup/point-ownership.ts'
import { type PointTopic } from '../core/backup/restore-point.ts'
import {
  closeOrigins,
  formatOrigins,
  originsKey,
  originsOfCopy,
  restoreKey,
} from '../../../config/record-origins.ts'
import { type TopicOwnership } from '../../../cluster/ownership/core/topic-ownership.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import { SluiceError } from '../../../client/errors.ts'
import { listing, type NotRestored, type RestoredBackup } from './not-restored.ts'
import { type RestorePoint } from './point-reader.ts'

interface RestoredUnit {
  readonly point: RestorePoint
  readonly ownership: TopicOwnership
  readonly done: readonly RestoredBackup[]
}

/** A topic that is restored under its own name. */
interface Rewound {
  readonly id: string
  readonly name: string
  readonly partitions: readonly { readonly end: number }[]
  /** The groups whose offsets are restored. Default: all. */
  readonly groups?: readonly string[]
}

/** Rejects with `INVALID_REQUEST` if a restore of the topics, with their companions, would rewind only one half. */
export async function rejectStreamsSkew(
  admin: Admin,
  point: RestorePoint,
  names: readonly string[],
): Promise<void> {
  const ownership = pointOwnership(point)
  const unit = ownership.withCompanions(names)
  const topics = point.document.topics.filter(({ name }) => unit.has(name))
  if ([...otherHalves(point, ownership, topics).values()].flat().length === 0) return
  const live = new Set((await admin.listTopics()).map(({ name }) => name))
  const rewound: PointTopic[] = []
  // An existing topic is left alone, unless an interrupted restore created it.
  for (const topic of topics)
    if (!live.has(topic.name) || (await configOf(admin, topic, restoreKey)) !== '')
      rewound.push(topic)
  const skew = await findSkew(admin, otherHalves(point, ownership, rewound), rewound)
  const reasons = Array.from(
    skew,
    ([id, skewed]) =>
      `Streams application ${id} would be back at the restore point, except in ${skewed.join(', ')}, so its results could miss records or count them twice. Delete those topics and restore them in the same command, or add --force and then run: ${commandLine('streams reset', [id])}`,
  )
  if (reasons.length > 0)
    throw new SluiceError('INVALID_REQUEST', `Nothing was restored. ${reasons.join('\n')}`)
}

// @warning requested: `restore --force` rewound the state or the input of a Streams application, but not both. Reset the application before it starts.
export async function streamsSkew(
  admin: Admin,
  { point, ownership, done }: RestoredUnit,
): Promise<readonly NotRestored[]> {
  const rewound = done
    .filter(({ backup, restored }) => restored.name === backup.spec.name)
    .map(({ backup, restored }) => ({ ...restored, id: backup.topicId }))
  const skew = await findSkew(admin, otherHalves(point, ownership, rewound), [])
  return [...skew].flatMap(([id, skewed]) =>
    listing(
      'streams-state',
      `Streams application ${id} is back at the restore point, except in`,
      skewed,
      `If it processed records in between, its results miss them or count them twice. To rebuild its state from its input: ${commandLine('streams reset', [id])}`,
    ),
  )
}

/** By application: the topics of its other half that are from another time, and are not about to be restored. */
async function findSkew(
  admin: Admin,
  halves: ReadonlyMap<string, readonly PointTopic[]>,
  planned: readonly PointTopic[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const liveIds = new Map((await admin.listTopics()).map(({ name, id }) => [name, id]))
  const found = new Map<string, readonly string[]>()
  for (const [id, others] of halves) {
    const skewed: string[] = []
    for (const topic of others.filter((one) => liveIds.has(one.name) && !planned.includes(one)))
      if (liveIds.get(topic.name) === topic.id || !(await hasOriginsOf(admin, topic)))
        skewed.push(topic.name)
    if (skewed.length > 0) found.set(id, skewed)
  }
  return found
}

/** By application: its inputs if its state was restored, or its state if it reads records of a restored input again. */
function otherHalves(
  point: RestorePoint,
  ownership: TopicOwnership,
  rewound: readonly Rewound[],
): ReadonlyMap<string, readonly PointTopic[]> {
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
  for (const restored of rewound) {
    const owner = ownership.applicationOf(restored.name)
    if (owner !== undefined && isState(restored.name)) halves.set(owner, inputsOf(owner))
    for (const { group, partition, committed } of point.offsets.get(restored.id) ?? []) {
      const hasLag = committed < (restored.partitions[partition]?.end ?? 0)
      if (hasLag && !halves.has(group) && restored.groups?.includes(group) !== false)
        halves.set(group, stateOf(group))
    }
  }
  return halves
}

/** Whether the live topic was restored from exactly this copy. Without origins, only an empty one counts. */
async function hasOriginsOf(admin: Admin, topic: PointTopic): Promise<boolean> {
  const origins = originsOfCopy(topic.id, topic.configs[originsKey])
  const ends = topic.partitions.map(({ end }) => end)
  const live = await configOf(admin, topic, originsKey)
  return live === formatOrigins(closeOrigins(origins, ends))
}

async function configOf(admin: Admin, { name }: PointTopic, wanted: string): Promise<string> {
  const config = await admin.describeConfig({ type: 'topic', name })
  return config.find(({ key }) => key === wanted)?.value ?? ''
}
