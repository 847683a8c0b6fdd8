/**
 * Restores a restore point into a cluster that has none of its topics. The cluster config `backup.restore.from` records
 * the progress, so an interrupted restore resumes when it is run again:
 *
 *   unset ──▶ POINT ──configs, users, ACLs, topics, offsets, share states──▶ POINT/copied
 *         ──open the topics, enable the registry, set the quotas──▶ unset
 *
 * No topic accepts a record, and no scheduled record is delivered, until everything has been copied.
 */
import { scheduledTopic, schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { pointOwnership, restorableConfigs } from '../core/backup/point-ownership.ts'
import { type CredentialsDocument, type PointTopic } from '../core/backup/restore-point.ts'
import { hasTopicIds, withRenamedTopic } from '../core/backup/restored-state.ts'
import { isQuotaEntity } from '../../../config/client-quotas.ts'
import { clusterRestoreKey, seriesKey } from '../core/settings/backup-settings.ts'
import { restoreKey } from '../../../config/record-origins.ts'
import { deadLetterKey } from '../../../cluster/ownership/core/names.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import { auditTopicOf } from '../../../client/admin/audit-topic-name.ts'
import { SluiceError } from '../../../client/errors.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { type BackupLoss, type BackupReader } from './backup-reader.ts'
import { NewTopicIds } from './new-topic-ids.ts'
import {
  companionGaps,
  configDifferences,
  listing,
  mergeTopics,
  type NotRestored,
  orUnchecked,
  partialGaps,
  storeDifference,
} from './not-restored.ts'
import { type RestorePoint, topicBackupOf } from './point-reader.ts'
import {
  alterConfigs,
  restoreAcls,
  restoreConfigs,
  restoreMissingUsers,
  type RestoreTarget,
  targetOf,
  throwIfSet,
} from './restore-metadata.ts'
import { restoreShares } from './restore-shares.ts'
import { type RestoreOptions, restoreTopic, type RestoringClient } from './restore.ts'

export interface ClusterRestoreOptions extends Pick<
  RestoreOptions,
  'timeoutMs' | 'replicationFactor' | 'config' | 'onCopied' | 'isDryRun'
> {
  /** The decrypted credentials. Without them, no user is restored. */
  readonly credentials?: CredentialsDocument
  readonly skipsAcls?: boolean
  /** If set, the restore skips corrupt or missing records. */
  readonly onSkipped?: (topic: string, loss: BackupLoss) => void
  /** Called at once, because a resumed restore cannot distinguish these users from the ones that it has created. */
  readonly onUsersKept?: (kept: NotRestored) => void
}

/** The backup state of the cluster that receives a restore. */
export interface TargetState {
  /** The series of the cluster's own restore points. */
  readonly seriesId: string | undefined
  /** The restore point of an interrupted restore. */
  readonly pointId: string | undefined
  readonly isCopied: boolean
}

const clusterResource = { type: 'cluster', name: '' } as const
const topicConcurrencyMax = 4

export async function targetStateOf(admin: Admin): Promise<TargetState> {
  const config = await admin.describeConfig(clusterResource)
  const [seriesId, progress] = [seriesKey, clusterRestoreKey].map(
    (name) => config.find(({ key, value }) => key === name && value !== '')?.value,
  )
  const pointId = progress?.replace(/\/copied$/, '')
  return { seriesId, pointId, isCopied: pointId !== progress }
}

/**
 * Returns what the restored cluster lacks. Rejects with `SluiceError` or `ObjectStoreFault`. If the cluster has one of
 * the topics, the code is `TOPIC_ALREADY_EXISTS` and nothing has changed.
 */
export async function restoreCluster(
  client: RestoringClient,
  from: { readonly backups: BackupReader; readonly point: RestorePoint },
  options: ClusterRestoreOptions,
): Promise<readonly NotRestored[]> {
  // The cluster audits the restore itself, so its audit topic exists before any topic can be copied.
  const { backups, point } = from
  const audit = await auditTopicOf(client.admin)
  if (!point.document.topics.some(({ name }) => name === audit))
    return new ClusterRestore(client, from, options).run()
  const time = new Date(point.atMs).toISOString().replaceAll(/[-:]|\.\d+/g, '')
  const name = `${audit}-until-${time}`
  const renamed = { ...point, document: withRenamedTopic(point.document, audit, name) }
  const notRestored = await new ClusterRestore(client, { backups, point: renamed }, options).run()
  const message = `Topic ${audit} is the audit log of this cluster, so that of the source cluster was restored as ${name}.`
  return [...notRestored, { kind: 'topics', names: [audit], message }]
}

class ClusterRestore {
  readonly #client: RestoringClient
  readonly #backups: BackupReader
  readonly #point: RestorePoint
  readonly #options: ClusterRestoreOptions
  readonly #target: RestoreTarget
  readonly #newIds: NewTopicIds
  readonly #notRestored: NotRestored[] = []

  constructor(
    client: RestoringClient,
    { backups, point }: Parameters<typeof restoreCluster>[1],
    options: ClusterRestoreOptions,
  ) {
    const cluster = client.connection()
    this.#client = client
    this.#backups = backups
    this.#point = point
    this.#options = options
    this.#newIds = new NewTopicIds(cluster.ports.compressor)
    this.#target = targetOf(client, options)
  }

  async run(): Promise<readonly NotRestored[]> {
    const { admin } = this.#client
    const { id, document } = this.#point
    const acls = this.#options.skipsAcls === true ? [] : document.acls
    const { pointId, isCopied } = await targetStateOf(admin)
    if (pointId !== undefined && pointId !== id)
      throw new SluiceError(
        'POLICY_VIOLATION',
        `The cluster is being restored from ${pointId}. Finish that restore, or delete its topics and unset the cluster config ${clusterRestoreKey}.`,
      )
    if (pointId === undefined) {
      await this.#requireNoTopics()
      if (acls.length > 0) await this.#requireAuthorizer()
      await this.#setProgress(id)
    }
    const configs = Map.groupBy(restorableConfigs(document).configs, ({ resource }) =>
      isQuotaEntity(resource) ? 'quota' : resource.type,
    )
    if (!isCopied) {
      await restoreConfigs(this.#target, configs.get('cluster') ?? [])
      await this.#restoreUsers({ isResumed: pointId !== undefined })
      await restoreAcls(this.#target, acls)
      await this.#restoreTopics()
      await restoreConfigs(this.#target, configs.get('group') ?? [])
      await this.#restoreShares()
      await this.#setProgress(`${id}/copied`)
    }
    await this.#openTopics()
    if (document.hasRegistry && !this.#target.isDryRun)
      await admin.schemas.takeOver({ timeoutMs: this.#options.timeoutMs })
    // Quotas come last, because they would throttle the restore.
    await restoreConfigs(this.#target, configs.get('quota') ?? [])
    await this.#setProgress(undefined)
    const store = await orUnchecked('whether this cluster has an object store', async () =>
      storeDifference(admin),
    )
    const { credentials, skipsAcls = false } = this.#options
    const omissions = omissionsOf(this.#point, {
      restoresUsers: credentials !== undefined,
      skipsAcls,
    })
    return [...omissions, ...mergeTopics(this.#notRestored), ...store]
  }

  async #setProgress(value: string | undefined): Promise<void> {
    if (this.#target.isDryRun) return
    await this.#client.admin.alterConfig(clusterResource, { [clusterRestoreKey]: value })
  }

  async #requireNoTopics(): Promise<void> {
    const existing = await this.#client.admin.listTopics({ internal: true })
    const wanted = new Set(this.#point.document.topics.map(({ name }) => name))
    const names = existing.map(({ name }) => name).filter((name) => wanted.has(name))
    if (names.length === 0) return
    const more = names.length > 5 ? ` and ${names.length - 5} more` : ''
    throw new SluiceError(
      'TOPIC_ALREADY_EXISTS',
      `The cluster already has topics of the restore point: ${names.slice(0, 5).join(', ')}${more}. A restore never overwrites a topic. Restore into an empty cluster before any application connects, or name single topics with --point.`,
    )
  }

  /** Without an authorizer, the records that the ACLs protect would be open to every client. */
  async #requireAuthorizer(): Promise<void> {
    await this.#client.admin.acls.list().catch((cause: unknown) => {
      if (!(cause instanceof SluiceError) || cause.code !== 'SECURITY_DISABLED') throw cause
      const message =
        'The restore point has ACLs, but authorization is disabled in this cluster. Set authorizer.class.name on every node, or add --no-acls to restore without them.'
      throw new SluiceError(cause.code, message)
    })
  }

  async #restoreUsers({ isResumed }: { readonly isResumed: boolean }): Promise<void> {
    const { credentials, onUsersKept } = this.#options
    if (credentials === undefined) return
    const { kept } = await restoreMissingUsers(this.#target, credentials)
    const prefix = 'These users already existed in this cluster, and keep their credentials'
    for (const entry of listing('users', prefix, isResumed ? [] : kept)) {
      onUsersKept?.(entry)
      this.#notRestored.push(entry)
    }
  }

  /** After a failure no further topic is begun, and the running ones finish before the call rejects. */
  async #restoreTopics(): Promise<void> {
    const failures: unknown[] = []
    for (const isLate of [false, true]) {
      const topics = this.#point.document.topics.filter(({ name }) => hasTopicIds(name) === isLate)
      await mapBounded(topicConcurrencyMax, topics, async (topic) => {
        if (failures.length > 0) return
        await this.#restoreTopic(topic).catch((cause: unknown) => {
          const isDamaged = cause instanceof ObjectStoreFault && cause.code === 'damaged'
          const message = isDamaged && `Topic ${topic.name} has lost\n${cause.message}`
          failures.push(message === false ? cause : new ObjectStoreFault(message, 'damaged'))
        })
      })
    }
    if (failures.length > 0) throw failures[0]
  }

  async #restoreTopic(topic: PointTopic): Promise<void> {
    const { timeoutMs, replicationFactor, config, onCopied, onSkipped } = this.#options
    const { name } = topic
    const [backups, backup] = [this.#backups, await topicBackupOf(this.#point, topic)]
    const restored = await restoreTopic(
      this.#client,
      { backups, backup },
      {
        timeoutMs,
        keepsLocked: true,
        isDryRun: this.#target.isDryRun,
        clusterConfig:
          this.#point.document.configs.find(({ resource }) => resource.type === 'cluster')
            ?.values ?? {},
        ...this.#newIds.optionsFor(backup),
        ...(replicationFactor !== undefined && { replicationFactor }),
        ...(config !== undefined && name !== scheduledTopic && name !== schemasTopic && { config }),
        ...(onCopied && { onCopied }),
        ...(onSkipped && { onSkipped: onSkipped.bind(undefined, name) }),
      },
    )
    const [busy] = restored.groupsLeftOut
    if (busy !== undefined)
      throw new SluiceError(
        'NON_EMPTY_GROUP',
        `The offsets of group ${busy.group} cannot be restored, because ${busy.reason}. Stop the application, and run the command again.`,
      )
    const differences = await orUnchecked(`the configuration of topic ${name}`, async () =>
      configDifferences({ admin: this.#client.admin, backups }, { backup, restored }),
    )
    this.#notRestored.push(...differences)
  }

  async #restoreShares(): Promise<void> {
    for (const [group, error] of await restoreShares(
      this.#client.admin,
      this.#target,
      this.#point,
      this.#newIds,
    ))
      throwIfSet(error, `The state of queue ${group}`)
  }

  /** `__scheduled` is opened last, because a delivery to a topic that is still locked would be rejected. */
  async #openTopics(): Promise<void> {
    const resources = this.#point.document.topics.map(({ name }) => ({
      resource: { type: 'topic', name } as const,
      changes: [{ key: restoreKey }],
    }))
    for (const isScheduled of [false, true])
      await alterConfigs(
        this.#target,
        resources.filter(({ resource }) => (resource.name === scheduledTopic) === isScheduled),
      )
  }
}

/** Lists what the source cluster had and the restore leaves out. */
export function omissionsOf(
  point: RestorePoint,
  { restoresUsers, skipsAcls }: { readonly restoresUsers: boolean; readonly skipsAcls: boolean },
): readonly NotRestored[] {
  const { document } = point
  const { topics, mirrorCount, brokerConfigs } = document.omitted
  const { addressLimits } = restorableConfigs(document)
  const message = `Mirrors are not backed up: the source cluster had ${mirrorCount}. Their topics are restored as ordinary topics.`
  return [
    ...listing('topics', 'The restore point does not include these topics', topics),
    ...partialGaps(point),
    ...dependentGaps(point),
    ...listing(
      'users',
      document.credentials === undefined
        ? 'The source cluster had no backup.encryption.key, so these users are not backed up'
        : 'These users were skipped',
      restoresUsers ? [] : document.userNames,
      document.credentials === undefined
        ? 'Create them again with: sluice user set NAME'
        : `To restore them later, run: sluice backup restore --users-only --point ${point.id} --key-file FILE`,
    ),
    ...listing(
      'cluster-config',
      'The dynamic configs of single brokers are not backed up',
      brokerConfigs,
    ),
    ...listing(
      'cluster-config',
      'These connection limits are made for the hosts of the source cluster, and are not restored',
      addressLimits.map(([key]) => key),
      `Set them again for the new hosts. They were: ${addressLimits.map((entry) => entry.join('=')).join(' ')}`,
    ),
    ...(skipsAcls && document.acls.length > 0
      ? [
          {
            kind: 'acls',
            names: [],
            message: `ACLs were skipped: the source cluster had ${document.acls.length}.`,
          } as const,
        ]
      : []),
    ...(mirrorCount > 0 ? [{ kind: 'mirrors', names: [], message } as const] : []),
  ]
}

/** Says what the topics that the restore point lacks mean for its queues and Streams applications. */
function dependentGaps(point: RestorePoint): readonly NotRestored[] {
  const { topics, omitted } = point.document
  const missing = new Set(omitted.topics)
  const included = new Set<string>(topics.map(({ id }) => id))
  const queuesOf = (isIncluded: boolean): readonly string[] =>
    point.shares.flatMap(({ group, topicId }) =>
      included.has(topicId) === isIncluded ? group : [],
    )
  const restoredQueues = new Set(queuesOf(true))
  const partial = new Set(queuesOf(false).filter((group) => restoredQueues.has(group)))
  return [
    ...companionGaps(pointOwnership(point), {
      restored: topics.map(({ name }) => name),
      groups: topics.flatMap(({ id }) => (point.offsets.get(id) ?? []).map(({ group }) => group)),
      isMissing: (name) => missing.has(name),
    }),
    ...listing(
      'queue-state',
      'These queues also read topics that the restore point does not include',
      missing.size === 0 ? [] : [...partial].toSorted(),
      'If one of those is a retry topic, the jobs in it are lost.',
    ),
    ...listing(
      'group-config',
      `The restore point lacks the topic that ${deadLetterKey} named, so it is unset for groups`,
      restorableConfigs(point.document).withoutDeadLetters,
      'Until you set it again, their failed records are discarded.',
    ),
  ]
}
