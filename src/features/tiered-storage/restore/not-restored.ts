/**
 * Lists what a restore did not bring back, by comparing the backup and its inventory with the target cluster. Anything
 * that cannot be checked is listed with the kind `unchecked`, so an empty list is never a guess.
 */
import { commandLine } from '../../../base/command-line.ts'
import {
  isInternalTopic,
  scheduledTopic,
  schemasTopic,
} from '../../../protocol/core/api/internal-topics.ts'
import { tableModeKey } from '../../../cluster/ownership/core/names.ts'
import { TopicOwnership } from '../../../cluster/ownership/core/topic-ownership.ts'
import { countedKinds, type Inventory } from '../core/tiered/inventory.ts'
import { describeGaps } from '../core/backup/partial-point.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import { SluiceError } from '../../../client/errors.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { type BackupReader, type TopicBackup } from './backup-reader.ts'
import { orDamage, type RestorePoint } from './point-reader.ts'
import { type RestoredTopic } from './restore.ts'

export interface NotRestored {
  readonly kind:
    | 'partitions'
    | 'transactions'
    | 'group-offsets'
    | 'replication-factor'
    | 'topic-config'
    | 'record-ids'
    | 'tables'
    | 'partial-point'
    | 'streams-state'
    | 'compacted-topics'
    | 'topics'
    | 'queue-state'
    | 'scheduled-records'
    | 'schedules'
    | 'schemas'
    | 'cluster-config'
    | 'group-config'
    | (typeof countedKinds)[number]
    | 'tiered-storage'
    | 'unchecked'
  /** The topics, partitions, groups or configuration keys concerned. */
  readonly names: readonly string[]
  readonly message: string
  /** Set if the message is `Topic TOPIC has …`, so that `mergeTopics` can combine it with others. */
  readonly topic?: string
}

interface ComparisonDeps {
  readonly admin: Admin
  readonly backups: BackupReader
}

/** A topic's backup and the result of restoring it. */
export interface RestoredBackup {
  readonly backup: TopicBackup
  readonly restored: RestoredTopic
}

const countedNames = { users: 'Users', acls: 'ACLs', quotas: 'Quotas', mirrors: 'Mirrors' }

/** Returns one entry that lists `names` after `prefix`, or no entry if there are no names. */
export function listing(
  kind: NotRestored['kind'],
  prefix: string,
  names: readonly string[],
  advice = '',
): readonly NotRestored[] {
  const message = `${prefix}: ${names.join(', ')}. ${advice}`.trimEnd()
  return names.length === 0 ? [] : [{ kind, names, message }]
}

/** Reports a failed check instead of throwing, because the restore itself has succeeded and cannot be run again. */
export async function orUnchecked(
  what: string,
  check: () => Promise<readonly NotRestored[]>,
): Promise<readonly NotRestored[]> {
  try {
    return await check()
  } catch (cause) {
    if (!(cause instanceof SluiceError || cause instanceof ObjectStoreFault)) throw cause
    return [{ kind: 'unchecked', names: [], message: `Cannot check ${what}: ${cause.message}` }]
  }
}

/** Lists how a restored topic differs from the original. */
export async function topicDifferences(
  deps: ComparisonDeps,
  done: RestoredBackup,
): Promise<readonly NotRestored[]> {
  const { name } = done.restored
  return [
    ...(await orUnchecked(`what topic ${name} lacks`, async () => dataDifferences(deps, done))),
    ...(await orUnchecked(`the configuration of topic ${name}`, async () =>
      configDifferences(deps, done),
    )),
  ]
}

async function dataDifferences(
  { backups }: ComparisonDeps,
  { backup, restored }: RestoredBackup,
): Promise<readonly NotRestored[]> {
  const { name, partitions } = restored
  const indexes = partitions.map((_, partition) => partition)
  const named = (some: readonly number[]): readonly string[] => some.map((at) => `${name}-${at}`)
  const aborted: number[] = []
  for (const at of indexes) if (await backups.endsInTransaction(backup, at)) aborted.push(at)
  const { groupOffsets } = await backups.groupOffsets(backup)
  const ahead = groupOffsets.filter(
    ({ group, partition, committed }) =>
      committed > (partitions[partition]?.end ?? -1) && restored.groups.includes(group),
  )
  return [
    ...listing(
      'partitions',
      'These partitions have no backup and are empty',
      named(indexes.filter((at) => !backup.manifests.has(at))),
    ),
    ...listing(
      'transactions',
      'The backup ends inside a transaction, which is aborted although it may have committed, in',
      named(aborted),
    ),
    ...listing(
      'group-offsets',
      `These groups had consumed records of ${name} that the backup lacks, and resume at its end`,
      [...new Set(ahead.map(({ group }) => group))].toSorted(),
    ),
  ]
}

export async function configDifferences(
  { admin, backups }: ComparisonDeps,
  { backup, restored: { name, keepsRecordIds, planned } }: RestoredBackup,
): Promise<readonly NotRestored[]> {
  const { spec } = backup
  const topicDefaults = await backups.topicDefaults(backup)
  const factor =
    planned?.replicationFactor ??
    (await admin.describeTopic(name)).partitions[0]?.replicas.length ??
    0
  const config = await (planned?.config() ?? admin.describeConfig({ type: 'topic', name }))
  const found: NotRestored[] = []
  const add = (kind: NotRestored['kind'], names: readonly string[], what: string): void => {
    found.push({ kind, names, message: `Topic ${name} has ${what}`, topic: name })
  }
  let cap = ''
  for (const { key, value, source } of config) {
    const before = topicDefaults[key] ?? value
    if (source === 'topic' || before === value) continue
    // The reported value is capped at the replication factor, so it says nothing about this cluster's default.
    if (key === 'min.insync.replicas' && Number(value) === factor && Number(before) > factor)
      cap = `, which limits ${key} to ${value}`
    else
      add(
        'topic-config',
        [key],
        `${key}=${value}, the default of this cluster. The default of the source cluster was ${before}.`,
      )
  }
  if (factor < spec.replicationFactor)
    add(
      'replication-factor',
      [name],
      `replication factor ${factor} instead of ${spec.replicationFactor}${cap}.`,
    )
  if ((spec.configs[tableModeKey] ?? 'disabled') !== 'disabled')
    add(
      'tables',
      [name],
      'no Iceberg table in the backup. A new table gets only the restored records.',
    )
  if (!keepsRecordIds)
    add(
      'record-ids',
      [name],
      'new values of record.id, because an earlier release began its restore.',
    )
  return found
}

/** Says what a partial restore point lacks, and why. */
export function partialGaps({ document, series }: RestorePoint): readonly NotRestored[] {
  const { topics = [], coordinators = [] } = document.partial ?? {}
  const names = [...topics.map(({ name }) => [name]), ...coordinators.map(({ groups }) => groups)]
  return describeGaps(document, series.location.seriesId).map((message, at) => ({
    kind: 'partial-point',
    names: names[at] ?? [],
    message,
  }))
}

/** Combines the entries that say the same about several topics, in the place of the first one. */
export function mergeTopics(entries: readonly NotRestored[]): readonly NotRestored[] {
  const whatOf = ({ topic = '', message }: NotRestored): string =>
    message.slice(`Topic ${topic} has `.length)
  const alike = Map.groupBy(entries, (entry) => (entry.topic === undefined ? entry : whatOf(entry)))
  return [...alike.values()].flatMap((same) => {
    const [first, second] = same
    if (first === undefined || second === undefined) return same
    const topics = same.flatMap(({ topic }) => topic ?? []).toSorted()
    const names = [...new Set(same.flatMap((entry) => entry.names))].toSorted()
    const message = `${topics.length} topics have ${whatOf(first)} They are: ${topics.join(', ')}.`
    return { kind: first.kind, names, message }
  })
}

interface Restored {
  /** The restored topics, by their names in the backup. */
  readonly restored: readonly string[]
  /** The groups whose committed offsets were restored. */
  readonly groups: Iterable<string>
  readonly isMissing: (name: string) => boolean
}

/** Names the missing topics that restored topics and groups depend on, and what that costs. */
export function companionGaps(
  ownership: TopicOwnership,
  { restored, groups, isMissing }: Restored,
): readonly NotRestored[] {
  const missing = ownership.missingFrom(restored).filter(({ name }) => isMissing(name))
  const withOffsets = new Set(groups)
  const applications = new Set([
    ...withOffsets,
    ...missing.flatMap(({ name }) => ownership.applicationOf(name) ?? []),
  ])
  const ofQueues = missing.filter(({ name }) => ownership.applicationOf(name) === undefined)
  return [
    ...ofQueues.map(({ name, description }): NotRestored => {
      // Of a topic that was not backed up, only the name is known.
      const effect =
        ownership.ownerOf(name)?.role === 'settled'
          ? 'those records are listed again, and a retry would run them twice'
          : 'the jobs in it are lost'
      const message = `Topic ${name} is not restored. If it is ${description}, ${effect}.`
      return { kind: 'queue-state', names: [name], message }
    }),
    ...[...applications].flatMap((id) =>
      listing(
        'streams-state',
        `Streams application ${id} ${withOffsets.has(id) ? 'has its offsets back, but not' : 'lacks'} the state in`,
        ownership
          .applicationTopics(id)
          .filter((name) => isMissing(name) && !restored.includes(name))
          .filter((name) => ownership.ownerOf(name)?.role !== 'tasks'),
        `Before you start it, make it rebuild its state from its input: ${commandLine('streams reset', [id])}`,
      ),
    ),
  ]
}

/** The topics of one source cluster that were restored, and whether its schemas were. */
interface RestoredSource {
  readonly clusterId: string
  readonly done: readonly RestoredBackup[]
  readonly hasSchemas: boolean
}

/** Lists what the source cluster had, apart from the restored topics, that the target lacks. */
export async function clusterDifferences(
  deps: ComparisonDeps,
  source: RestoredSource,
): Promise<readonly NotRestored[]> {
  const queues = async (): Promise<readonly NotRestored[]> =>
    listing(
      'queue-state',
      'The state of queues (share groups) is not backed up',
      await deps.backups.shareGroups(source.clusterId),
      'In a restored topic, client.queue handles every record again, and Kafka share consumers start at share.auto.offset.reset.',
    )
  const message =
    'Records and commits after the last upload are not in the backup. To see the time of that upload: sluice backup list'
  return [
    ...(await orUnchecked('what else the source cluster had', async () =>
      inventoryDifferences(deps, source),
    )),
    ...(await orUnchecked('which queues have lost their state', queues)),
    ...(await orUnchecked('whether this cluster has an object store', async () =>
      storeDifference(deps.admin),
    )),
    { kind: 'unchecked', names: [], message },
  ]
}

async function inventoryDifferences(
  { admin, backups }: ComparisonDeps,
  { clusterId, done, hasSchemas }: RestoredSource,
): Promise<readonly NotRestored[]> {
  const inventory = await orDamage(backups.checkedInventory(clusterId))
  if (inventory === undefined || typeof inventory === 'string') {
    const reason = inventory === undefined ? '' : ` (${inventory})`
    const message = `The backup of cluster ${clusterId} has no readable inventory${reason}, so what it lacks cannot be listed. Topics without tiered storage, compacted topics, Streams changelogs, queue state, scheduled records, users, ACLs, quotas and cluster configuration are never restored. Reset each Streams application before you start it: sluice streams reset APPLICATION`
    return [{ kind: 'unchecked', names: [], message }]
  }
  const isSameCluster = (await admin.describeCluster()).clusterId === clusterId
  const liveIds = (await admin.listTopics({ internal: true })).map(({ id }) => id)
  const presentIds = new Set<unknown>([...liveIds, ...done.map(({ backup }) => backup.topicId)])
  const absent = inventory.topics.filter(({ id }) => !presentIds.has(id))
  const groups = new Set(done.flatMap(({ restored }) => restored.groups))
  const restored = done.map(({ backup }) => backup.spec.name)
  // A failure to read the share groups is reported by `clusterDifferences`.
  const queues = await backups.shareGroups(clusterId).catch(() => [])
  return [
    ...absentTopics(inventory, { absent, restored, groups, queues, hasSchemas }),
    ...(isSameCluster ? [] : clusterState(inventory)),
  ]
}

interface RestoredInventory {
  readonly absent: Inventory['topics']
  readonly restored: readonly string[]
  /** The groups whose committed offsets were restored. */
  readonly groups: ReadonlySet<string>
  readonly queues: readonly string[]
  readonly hasSchemas: boolean
}

function absentTopics(
  { topics }: Inventory,
  { absent, restored, groups, queues, hasSchemas }: RestoredInventory,
): readonly NotRestored[] {
  const ownership = new TopicOwnership({
    topics: topics.map(({ name }) => ({ name })),
    groups: [...groups, ...queues].map((id) => ({ id })),
  })
  const remaining = new Map(absent.map((topic) => [topic.name, topic]))
  const isMissing = (name: string): boolean => remaining.has(name)
  const found = [...companionGaps(ownership, { restored, groups, isMissing })]
  for (const group of groups)
    for (const name of ownership.applicationTopics(group)) remaining.delete(name)
  if (remaining.has(scheduledTopic)) {
    const message = 'Scheduled records that were not yet due are not backed up.'
    found.push({ kind: 'scheduled-records', names: [scheduledTopic], message })
  }
  if (remaining.delete(schemasTopic) && !hasSchemas)
    found.push({
      kind: 'schemas',
      names: [schemasTopic],
      message: 'The schema registry is not restored.',
    })
  const namesOf = (isCompacted: boolean): readonly string[] =>
    [...remaining.values()]
      .filter((topic) => topic.isCompacted === isCompacted && !isInternalTopic(topic.name))
      .map(({ name }) => name)
  return [
    ...found,
    ...listing('compacted-topics', 'Compacted topics are not backed up', namesOf(true)),
    ...listing(
      'topics',
      'This run did not restore these topics of the source cluster',
      namesOf(false),
      'To see which topics have a backup: sluice backup list',
    ),
  ]
}

function clusterState({
  clusterConfigKeys,
  configuredGroups,
  counts,
}: Inventory): readonly NotRestored[] {
  return [
    ...listing('cluster-config', 'The cluster configuration is not backed up', clusterConfigKeys),
    ...listing('group-config', 'The configuration of groups is not backed up', configuredGroups),
    ...countedKinds
      .filter((kind) => counts[kind] > 0)
      .map((kind) => ({
        kind,
        names: [],
        message: `${countedNames[kind]} are not backed up: the source cluster had ${counts[kind]}.`,
      })),
  ]
}

export async function storeDifference(admin: Admin): Promise<readonly NotRestored[]> {
  const brokersWithoutStore: string[] = []
  const { brokers } = await admin.describeCluster()
  for (const { id } of brokers.filter(({ isFenced }) => !isFenced)) {
    const directories = await admin.describeLogDirs(id, { topics: [] })
    if (directories.every(({ objectStore }) => (objectStore?.url ?? '') === ''))
      brokersWithoutStore.push(String(id))
  }
  return listing(
    'tiered-storage',
    'The restored topics have no backup from now on, because remote.log.storage.url is not set on brokers',
    brokersWithoutStore,
  )
}
