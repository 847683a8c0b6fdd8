/** Lists what belonged to the topics of `restore-unit.ts` in the restore point, and is not back. */
import { counted } from '../../../base/counted.ts'
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import { queuesOf } from '../core/backup/point-ownership.ts'
import { type TopicOwnership } from '../../../cluster/ownership/core/topic-ownership.ts'
import { type Acl, aclKey } from '../../../protocol/core/security/acl.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type BackupReader } from './backup-reader.ts'
import { scheduledOf } from './backup-records.ts'
import {
  companionGaps,
  listing,
  type NotRestored,
  orUnchecked,
  type RestoredBackup,
} from './not-restored.ts'
import { type RestorePoint } from './point-reader.ts'
import { type RestoringClient } from './restore.ts'

interface RestoredUnit {
  readonly backups: BackupReader
  readonly point: RestorePoint
  readonly ownership: TopicOwnership
  readonly done: readonly RestoredBackup[]
  /** The companions that the cluster already had: their names there, by their names in the restore point. */
  readonly existing: ReadonlyMap<string, string>
  /** The result of `restoreShares`. */
  readonly queues: ReadonlyMap<string, ItemError | undefined>
}

export async function unitGaps(
  client: RestoringClient,
  unit: RestoredUnit,
): Promise<readonly NotRestored[]> {
  return [
    ...[...unit.queues].flatMap(([group, error]): NotRestored[] => {
      if (error === undefined) return []
      const reason = error.code === 'NON_EMPTY_GROUP' ? 'it has workers.' : error.message
      const message = `The state of queue ${group} is not restored, so its completed jobs run again: ${reason} To restore the state, stop the workers, delete the topic and restore it again.`
      return [{ kind: 'queue-state', names: [group], message }]
    }),
    ...[...unit.existing].map(([old, name]) => existingCompanion(unit.ownership, old, name)),
    ...(await orUnchecked('which related topics this cluster lacks', async () =>
      absentTopics(client, unit),
    )),
    ...(await orUnchecked('which scheduled records and schedules are lost', async () =>
      scheduledState(client, unit),
    )),
    ...(await orUnchecked('which ACLs and group configs are lost', async () =>
      accessState(client, unit),
    )),
  ]
}

function existingCompanion(ownership: TopicOwnership, old: string, name: string): NotRestored {
  const isRetry = ownership.ownerOf(old)?.role === 'retry'
  const effect = isRetry
    ? 'Its waiting jobs run if the workers have describe-configs on the restored topic. Otherwise they are dead-lettered or skipped.'
    : 'It may be newer than the restore point.'
  const message = `Topic ${name}, ${ownership.describe(old)}, already exists and was not changed. ${effect} To restore both, delete them and run the command again.`
  return { kind: 'topics', names: [name], message }
}

async function absentTopics(
  { admin }: RestoringClient,
  { point, ownership, done, existing, queues }: RestoredUnit,
): Promise<readonly NotRestored[]> {
  const restored = done.map(({ backup }) => backup.spec.name)
  const live = new Set((await admin.listTopics()).map(({ name }) => name))
  const isAbsent = (name: string): boolean =>
    !live.has(name) && !existing.has(name) && !restored.includes(name)
  const unit = ownership.withCompanions(restored)
  const others = queuesOf(point)
    .filter(({ id }) => queues.has(id))
    .flatMap(({ topics = [] }) => topics.filter((name) => isAbsent(name) && !unit.has(name)))
  const groups = done.flatMap((one) => one.restored.groups)
  // Under another name, a topic lacks a companion even if the original is still in the cluster.
  const isRenamed = done.some((one) => one.restored.name !== one.backup.spec.name)
  const isMissing = (name: string): boolean =>
    isRenamed && ownership.applicationOf(name) === undefined
      ? !existing.has(name) && ownership.ownerOf(name)?.role !== 'settled'
      : isAbsent(name)
  return [
    ...companionGaps(ownership, { restored, groups, isMissing }),
    ...listing(
      'topics',
      'The queues of this topic also read',
      [...new Set(others)],
      'If one of these is their retry.topic, restore it too.',
    ),
  ]
}

/** In their own cluster, schedules continue, because they name their topic. Scheduled records name its old ID. */
async function scheduledState(
  client: RestoringClient,
  { backups, point, ownership, done }: RestoredUnit,
): Promise<readonly NotRestored[]> {
  const names = new Map(done.map(({ backup, restored }) => [backup.spec.name, restored.name]))
  const { compressor } = client.connection().ports
  const tally = await scheduledOf(compressor, { backups, point }, names.keys())
  const found: NotRestored[] = []
  for (const [old, name] of names) {
    const { pendingCount, windowCount, schedules } = tally.of(old)
    const what =
      ownership.ownerOf(old)?.role === 'retry' ? 'the jobs in a long backoff' : 'delayed records'
    const message = `Topic ${old} had ${counted(pendingCount, 'scheduled record')} (${what}). Only --whole-cluster restores scheduled records.`
    if (pendingCount > 0) found.push({ kind: 'scheduled-records', names: [name], message })
    if (windowCount > 0) {
      const windows = `Topic ${old} had ${counted(windowCount, 'deduplication window')}. Only --whole-cluster restores those, so their IDs are free again.`
      found.push({ kind: 'scheduled-records', names: [name], message: windows })
    }
    if (tally.flowJobCount(old) > 0) {
      const flows = `Queue ${old} had ${counted(tally.flowJobCount(old), 'waiting or dead job')} in flows. Only --whole-cluster restores flows.`
      found.push({ kind: 'scheduled-records', names: [name], message: flows })
    }
    const live = schedules.length === 0 ? [] : await client.admin.schedules.list()
    const lost = schedules.filter(
      (one) => !live.some((other) => other.topic === name && other.name === one),
    )
    found.push(...listing('schedules', `Topic ${name} lacks its schedules`, lost))
  }
  return found
}

async function accessState(
  { admin }: RestoringClient,
  { point, done, queues }: RestoredUnit,
): Promise<readonly NotRestored[]> {
  const { acls, configs } = point.document
  const groups = new Set([...queues.keys(), ...done.flatMap(({ restored }) => restored.groups)])
  const configured: string[] = []
  for (const { resource, values } of configs) {
    if (resource.type !== 'group' || !groups.has(resource.name)) continue
    const live = new Map((await admin.describeConfig(resource)).map((one) => [one.key, one.value]))
    if (Object.entries(values).some(([key, value]) => live.get(key) !== value))
      configured.push(resource.name)
  }
  const patternsOn = (all: readonly Acl[], topic: string): readonly Acl[] =>
    all.filter(
      ({ resourceType, patternType, name }) =>
        resourceType === 'topic' &&
        (patternType === 'literal' ? name === topic || name === '*' : topic.startsWith(name)),
    )
  const hadAcls = done.filter(({ backup }) => patternsOn(acls, backup.spec.name).length > 0)
  const liveAcls = hadAcls.length === 0 ? [] : await listAcls(admin)
  const grantOf = (acl: Acl): string => aclKey({ ...acl, patternType: 'literal', name: '' })
  const protectedTopics = hadAcls.flatMap(({ backup, restored: { name } }) => {
    const grants = new Set(patternsOn(liveAcls, name).map(grantOf))
    return patternsOn(acls, backup.spec.name).every((acl) => grants.has(grantOf(acl))) ? [] : name
  })
  return [
    ...listing(
      'group-config',
      'Only --whole-cluster restores group configs. These groups had others',
      configured,
    ),
    ...listing(
      'acls',
      'Only --whole-cluster restores ACLs. These topics lack some that they had',
      protectedTopics,
    ),
  ]
}

async function listAcls(admin: RestoringClient['admin']): Promise<readonly Acl[]> {
  return admin.acls.list().catch((cause: unknown) => {
    if (cause instanceof SluiceError && cause.code === 'SECURITY_DISABLED') return []
    throw cause
  })
}
