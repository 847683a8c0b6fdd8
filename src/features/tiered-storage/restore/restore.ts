/**
 * Restores one topic from a backup into a cluster, as a client of both. The topic config `remote.restore.from` records
 * the progress and blocks producers, so an interrupted restore resumes when it is run again:
 *
 *   no topic ──create──▶ CLUSTER/TOPIC ──copy all──▶ CLUSTER/TOPIC/copied ──finalize partitions, commit offsets──▶
 *   config removed
 *
 * Finalizing a partition uses up offsets. So nothing is copied after the second step, even if the backup of a live
 * cluster has grown since.
 */
import {
  offset,
  partitionIndex,
  topicId as toTopicId,
  type Offset,
  type TopicId,
} from '../../../base/id.ts'
import { isRetriable, type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type RestoreRecordsRequest } from '../core/api/restore-records.ts'
import { restoredPosition } from '../core/backup/restored-state.ts'
import {
  closeOrigins,
  formatOrigins,
  originsKey,
  originsOfCopy,
  restoreKey,
} from '../../../config/record-origins.ts'
import { tableNameKey } from '../../../cluster/ownership/core/names.ts'
import { countHosts } from '../../../cluster/metadata/core/hosts.ts'
import { encodeGap } from '../../../protocol/core/record/producer-reset.ts'
import { type StoredOffset } from '../core/tiered/documents.ts'
import { endOf } from '../core/tiered/manifest.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import { requestLeaders, retryUntilDone } from '../../../client/cluster/request-leaders.ts'
import { type ClusterView } from '../../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../../client/cluster/coordinator-client.ts'
import { isAuthorizationError } from '../../../client/cluster/permissions.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type Deadline } from '../../../client/cluster/deadline.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type BackupReader, type BackupLoss, type TopicBackup } from './backup-reader.ts'
import {
  asOverrides,
  type ConfigValue,
  groupsWithMembers,
  plannedConfig,
  type PlannedTopic,
} from './planned-topic.ts'
import { verifyTopic } from './verify.ts'

export interface RestoreOptions {
  /** Defaults to the original name. */
  readonly name?: string
  /** Defaults to the original replication factor, capped at the number of hosts. */
  readonly replicationFactor?: number
  /** Overrides applied on top of the original configuration. */
  readonly config?: Readonly<Record<string, string>>
  /** How long one step may take, including retries. */
  readonly timeoutMs: number
  /** Changes nothing. It reads the backup, and resolves or rejects as the restore would. */
  readonly isDryRun?: boolean
  /** The cluster settings that the caller restores first, which a dry run must assume. */
  readonly clusterConfig?: Readonly<Record<string, string>>
  /** Called with the size in bytes of each run of batches that the cluster has accepted. */
  readonly onCopied?: (bytes: number) => void
  /** If set, the restore skips corrupt or missing data. It is called for each loss before that loss is skipped. */
  readonly onSkipped?: (loss: BackupLoss) => void
  /** Leaves `remote.restore.from` set, so that the caller can open several topics at once. */
  readonly keepsLocked?: boolean
  /** Called with the topic's new ID. */
  readonly onCreated?: (id: TopicId) => void
  /** Called with the log end offset of each partition, once nothing more is appended. */
  readonly onFinalized?: (logEnds: readonly Offset[]) => void
  /** Changes each run of batches before it is sent. */
  readonly rewrite?: (batches: Uint8Array) => Promise<Uint8Array>
}

export interface RestoredTopic {
  readonly name: string
  /** The offset range restored in each partition. */
  readonly partitions: readonly { readonly start: Offset; readonly end: Offset }[]
  readonly groups: readonly string[]
  /** Groups whose committed offsets the cluster rejected, each with the reason. */
  readonly groupsLeftOut: readonly { readonly group: string; readonly reason: string }[]
  /** Configs in the backup that were not applied, because they refer to brokers of the source cluster. */
  readonly settingsLeftOut: readonly string[]
  /** False if a release without record origins began the restore, so that a queue gives the records new IDs. */
  readonly keepsRecordIds: boolean
  /** The losses that this run skipped. */
  readonly skipped: readonly BackupLoss[]
  /** Set by a dry run. */
  readonly planned?: PlannedTopic
}

/** The part of a client that a restore uses. */
export interface RestoringClient {
  readonly admin: Admin
  readonly connection: () => ClusterView
}

const partitionConcurrencyMax = 4
const hasMembers = 'it has members'
const attemptMsMax = 10_000
const unknownTopicBackoffMs = 100
/** Configs that refer to brokers of the source cluster. */
const sourceOnlyPattern = /\.throttled\.replicas$/

/**
 * Rejects with `SluiceError` or `ObjectStoreFault`. The code is `TOPIC_ALREADY_EXISTS` if a topic with this name exists
 * and does not belong to this restore. Without `onSkipped`, it copies each partition up to its first loss and rejects
 * with the code `damaged`, because the object may still be recoverable.
 */
export async function restoreTopic(
  client: RestoringClient,
  from: { readonly backups: BackupReader; readonly backup: TopicBackup },
  options: RestoreOptions,
): Promise<RestoredTopic> {
  const cluster = client.connection()
  const name = options.name ?? from.backup.spec.name
  cluster.use(name, 'inspect')
  try {
    const restore = new Restore({ ...from, admin: client.admin, cluster, name, options })
    return await (options.isDryRun === true ? restore.dryRun() : restore.run())
  } finally {
    cluster.release(name, 'inspect')
  }
}

/** Formats a loss, for example `offsets 10 to 19 of partition 2: REASON`. */
export function describeBackupLoss({ partition, offsets, reason }: BackupLoss): string {
  if (partition === undefined) return `the committed offsets of some groups: ${reason}`
  const which =
    offsets === undefined ? 'all records' : `offsets ${offsets.from} to ${offsets.to - 1}`
  return `${which} of partition ${partition}: ${reason}`
}

interface RestoreDeps {
  readonly backups: BackupReader
  readonly backup: TopicBackup
  readonly admin: Admin
  readonly cluster: ClusterView
  readonly name: string
  readonly options: RestoreOptions
}

interface NewTopic {
  readonly isNew: boolean
  readonly replicationFactor: number
  readonly overrides: Readonly<Record<string, string>>
}

type FinalizedPartition = RestoredTopic['partitions'][number] & { readonly logEnd: Offset }

class Restore {
  readonly #deps: RestoreDeps
  readonly #source: string
  readonly #losses: BackupLoss[] = []

  constructor(deps: RestoreDeps) {
    this.#deps = deps
    const { clusterId, topicId, point } = deps.backup
    this.#source = `${point?.id ?? clusterId}/${topicId}`
  }

  async run(): Promise<RestoredTopic> {
    const { admin, backups, backup, name } = this.#deps
    const resource = { type: 'topic', name } as const
    const copied = `${this.#source}/copied`
    // Read the committed offsets first, because later commits may point beyond the copied records.
    const { groupOffsets, damaged } = await backups.groupOffsets(backup)
    await this.#create()
    const config = await this.#retryUnknownTopic(async () => admin.describeConfig(resource))
    const progress = this.#progressIn(config)
    const changes = await this.#configChanges(config)
    if (Object.keys(changes).length > 0) await admin.alterConfig(resource, changes)
    const origins = config.find(({ key }) => key === originsKey)?.value
    // The backup of a live cluster may have grown since the run that created the topic.
    if (progress !== copied && origins !== undefined && origins !== this.#origins())
      await admin.alterConfig(resource, { [originsKey]: this.#origins() })
    const { id, partitions: described } = await this.#retryUnknownTopic(async () =>
      admin.describeTopic(name),
    )
    this.#deps.options.onCreated?.(id)
    const indexes = described.map(({ partition }) => partition)
    for (const loss of [...backup.damaged, ...damaged]) this.#recordLoss(loss)
    if (progress !== copied)
      await mapBounded(partitionConcurrencyMax, indexes, async (index) => this.#copy(index))
    const skipped = this.#skippedLosses()
    if (progress !== copied) await admin.alterConfig(resource, { [restoreKey]: copied })
    const finalized = await mapBounded(partitionConcurrencyMax, indexes, async (index) =>
      this.#finalize(index),
    )
    this.#deps.options.onFinalized?.(finalized.map(({ logEnd }) => logEnd))
    const partitions = finalized.map(({ start, end }) => ({ start, end }))
    const groups = await this.#commitAll(id, groupOffsets, finalized)
    if (this.#deps.options.keepsLocked !== true)
      await admin.alterConfig(resource, { [restoreKey]: undefined })
    const keepsRecordIds = origins !== undefined
    return {
      name,
      partitions,
      ...groups,
      settingsLeftOut: this.#settingsLeftOut(),
      keepsRecordIds,
      skipped,
    }
  }

  async dryRun(): Promise<RestoredTopic> {
    const { admin, backups, backup, name, options } = this.#deps
    const { isNew, replicationFactor, overrides } = await this.#create()
    const clusterConfig = options.clusterConfig ?? {}
    const current = async (): Promise<readonly ConfigValue[]> =>
      isNew
        ? plannedConfig(admin, { overrides, replicationFactor, clusterConfig })
        : admin.describeConfig({ type: 'topic', name })
    const config = await current().catch((cause: unknown) => {
      if (isNew && isAuthorizationError(cause)) return asOverrides(overrides)
      throw cause
    })
    this.#progressIn(config)
    const changes = await this.#configChanges(config)
    options.onCreated?.(toTopicId(backup.topicId))
    for (const loss of await verifyTopic(backups, backup, (bytes) => options.onCopied?.(bytes)))
      this.#recordLoss(loss)
    const skipped = this.#skippedLosses()
    const { groupOffsets } = await backups.groupOffsets(backup)
    const groups = [...new Set(groupOffsets.map(({ group }) => group))].toSorted()
    const busy = groups.length === 0 ? new Set() : await groupsWithMembers(admin)
    return {
      name,
      partitions: this.#ranges(),
      groups: groups.filter((group) => !busy.has(group)),
      groupsLeftOut: groups.flatMap((group) =>
        busy.has(group) ? { group, reason: hasMembers } : [],
      ),
      settingsLeftOut: this.#settingsLeftOut(),
      keepsRecordIds: config.some(({ key }) => key === originsKey),
      skipped,
      planned: {
        replicationFactor,
        config: async () => [
          ...(await current()).filter(({ key }) => !(key in changes)),
          ...asOverrides(changes),
        ],
      },
    }
  }

  /** Throws unless the topic with this configuration belongs to this restore. */
  #progressIn(config: readonly ConfigValue[]): string {
    const progress = config.find(({ key }) => key === restoreKey)?.value
    if (progress === this.#source || progress === `${this.#source}/copied`) return progress
    throw new SluiceError(
      'TOPIC_ALREADY_EXISTS',
      `Topic ${this.#deps.name} exists, and a restore never overwrites a topic: delete it, or restore under another name with --as`,
    )
  }

  /** Throws if there are losses and the restore may not skip them. */
  #skippedLosses(): readonly BackupLoss[] {
    const skipped = this.#losses.toSorted(
      (one, other) => (one.partition ?? -1) - (other.partition ?? -1),
    )
    if (skipped.length === 0 || this.#deps.options.onSkipped !== undefined) return skipped
    throw new ObjectStoreFault(skipped.map(describeBackupLoss).join('\n'), 'damaged')
  }

  /** A copy under another name must not take the catalog name of the original's table. */
  #isSourceOnly(key: string): boolean {
    const { backup, name } = this.#deps
    return sourceOnlyPattern.test(key) || (key === tableNameKey && name !== backup.spec.name)
  }

  #settingsLeftOut(): readonly string[] {
    const { backup, options } = this.#deps
    return Object.entries(backup.spec.configs)
      .filter(([key, value]) => this.#isSourceOnly(key) && value !== '')
      .flatMap(([key]) => (options.config?.[key] === undefined ? key : []))
      .toSorted()
  }

  /** Records a loss. Returns true if the restore skips it and continues. */
  #recordLoss(loss: BackupLoss): boolean {
    const { onSkipped } = this.#deps.options
    this.#losses.push(loss)
    onSkipped?.(loss)
    return onSkipped !== undefined
  }

  /** Creates the topic unless it exists. A dry run only validates the request. */
  async #create(): Promise<NewTopic> {
    const { admin, backup, name, options } = this.#deps
    const { spec } = backup
    const { brokers } = await admin.describeCluster()
    const kept = Object.entries(spec.configs).filter(
      ([key]) => !this.#isSourceOnly(key) && key !== originsKey,
    )
    const config = { ...Object.fromEntries(kept), ...options.config, [restoreKey]: this.#source }
    const replicationFactor =
      options.replicationFactor ?? Math.min(spec.replicationFactor, countHosts(brokers))
    const overrides = { ...config, [originsKey]: this.#origins() }
    const { isNew } = await admin.createTopic(name, {
      partitions: spec.partitionCount,
      replicationFactor,
      config: overrides,
      ifNotExists: true,
      validateOnly: options.isDryRun === true,
    })
    return { isNew, replicationFactor, overrides }
  }

  /** The records of the backup keep their IDs. Later offsets belong to the new topic. */
  #origins(): string {
    const { topicId, spec } = this.#deps.backup
    const ends = this.#ranges().map(({ end }) => end)
    return formatOrigins(closeOrigins(originsOfCopy(topicId, spec.configs[originsKey]), ends))
  }

  /** The offsets that the backup has of each partition. */
  #ranges(): RestoredTopic['partitions'] {
    const { spec, manifests } = this.#deps.backup
    return Array.from({ length: spec.partitionCount }, (_, partition) => {
      const manifest = manifests.get(partition)
      return {
        start: manifest?.start ?? offset(0),
        end: manifest === undefined ? offset(0) : endOf(manifest),
      }
    })
  }

  /**
   * Returns `options.config`, which may have changed since the run that created the topic. If the topic inherited a
   * longer retention or another cleanup policy than this cluster's default, it becomes an override. Otherwise the cluster would
   * delete what was just restored.
   */
  async #configChanges(config: readonly ConfigValue[]): Promise<Readonly<Record<string, string>>> {
    const { backups, backup, options } = this.#deps
    const topicDefaults = await backups.topicDefaults(backup)
    const limitOf = (value: string): number => (Number(value) < 0 ? Infinity : Number(value))
    const inherited = config.flatMap(({ key, value, source }) => {
      const before = topicDefaults[key] ?? value
      const isRetention = key === 'retention.ms' || key === 'retention.bytes'
      const isShorter = isRetention && source !== 'topic' && limitOf(value) < limitOf(before)
      const isOtherPolicy = key === 'cleanup.policy' && source !== 'topic' && value !== before
      return isShorter || isOtherPolicy ? [[key, before] as const] : []
    })
    return { ...Object.fromEntries(inherited), ...options.config }
  }

  /** A broker that has not yet replayed the topic's creation reports it as unknown. */
  async #retryUnknownTopic<T>(describe: () => Promise<T>): Promise<T> {
    const { clock } = this.#deps.cluster.ports
    const { atMs } = this.#deadline()
    for (;;)
      try {
        return await describe()
      } catch (cause) {
        const isUnknown =
          cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_OR_PARTITION'
        if (!isUnknown || clock.nowMs() >= atMs) throw cause
        await sleep(clock, unknownTopicBackoffMs)
      }
  }

  async #copy(partition: number): Promise<void> {
    const { backups, backup, options } = this.#deps
    const start = backup.manifests.get(partition)?.start ?? offset(0)
    let reached = await this.#send(partition, { reached: offset(0), records: [] })
    const from = offset(Math.max(start, reached))
    for await (const { bytes, loss } of backups.batches(backup, partition, from)) {
      if (loss !== undefined && !this.#recordLoss(loss)) return
      reached = await this.#send(partition, {
        reached,
        records: [(await options.rewrite?.(bytes)) ?? bytes],
      })
      options.onCopied?.(bytes.length)
    }
    // All records of the partition were deleted, and new records must not reuse their offsets.
    if (reached < start) await this.#send(partition, { reached, records: [encodeGap(start)] })
  }

  async #finalize(partition: number): Promise<FinalizedPartition> {
    const manifest = this.#deps.backup.manifests.get(partition)
    const start = manifest?.start ?? offset(0)
    const logEnd = await this.#send(partition, {
      reached: offset(0),
      records: [],
      finalStart: start,
    })
    return {
      start,
      end: offset(Math.min(manifest === undefined ? 0 : endOf(manifest), logEnd)),
      logEnd,
    }
  }

  /** Returns the partition's log end offset. The request is idempotent. */
  async #send(
    partition: number,
    request: Omit<RestoreRecordsRequest, 'topicId' | 'partition'>,
  ): Promise<Offset> {
    const { cluster, name: topic, options } = this.#deps
    const target = { topic, partition }
    const timeoutMs = Math.min(attemptMsMax, options.timeoutMs)
    const responses = await retryUntilDone(cluster, [target], this.#deadline(), async (pending) => {
      const outcomes = await requestLeaders(cluster, pending, {
        onFault: 'BROKER_NOT_AVAILABLE',
        send: async (leader, [located]) => {
          if (located === undefined) return { ok: true, value: [] }
          const fullRequest = { ...located.topicIdPartition, ...request }
          const outcome = await cluster.request(leader, 'restore-records', fullRequest, {
            timeoutMs,
          })
          return { ok: true, value: [outcome] }
        },
      })
      return outcomes.map(asRetriable)
    })
    return responses.get(target)?.endOffset ?? request.reached
  }

  async #commitAll(
    topicId: TopicId,
    positions: readonly StoredOffset[],
    ranges: readonly FinalizedPartition[],
  ): Promise<Pick<RestoredTopic, 'groups' | 'groupsLeftOut'>> {
    const groups: string[] = []
    const groupsLeftOut: { group: string; reason: string }[] = []
    for (const group of [...new Set(positions.map((position) => position.group))].toSorted()) {
      const partitions = positions.flatMap((position) => {
        const { partition, committed, metadata = '', isFromStart } = position
        const range = ranges[partition]
        if (position.group !== group || range === undefined || committed < 0) return []
        // The leader epoch of a commit is not restored, because the restored batches have this cluster's epochs.
        const at = restoredPosition(isFromStart === true ? range.start : committed, range)
        return [{ topicId, partition: partitionIndex(partition), offset: at, metadata }]
      })
      const calls = new CoordinatorClient(this.#deps.cluster, { type: 'group', key: group })
      const outcome = await calls.request(
        'commit-offsets',
        { groupId: group, partitions },
        this.#deadline(),
      )
      const error = outcome.ok ? outcome.value.partitions.find((one) => one.error)?.error : outcome
      if (error === undefined) groups.push(group)
      // A non-member may commit only while the group is empty.
      else if (error.code === 'UNKNOWN_MEMBER_ID') groupsLeftOut.push({ group, reason: hasMembers })
      else
        throw new SluiceError(error.code, `committed offsets of group ${group}: ${error.message}`)
    }
    return { groups, groupsLeftOut }
  }

  #deadline(): Deadline {
    const { cluster, options } = this.#deps
    return { atMs: cluster.ports.clock.nowMs() + options.timeoutMs }
  }
}

/**
 * Makes two more errors retriable: an unknown outcome, because the request is idempotent, and a full disk, because
 * uploads free space.
 */
function asRetriable<T>(outcome: Outcome<T>): Outcome<T> {
  if (outcome.ok || isRetriable(outcome.code)) return outcome
  const isTransient = outcome.code === 'UNKNOWN_OUTCOME' || outcome.code === 'STORAGE_FULL'
  return isTransient ? { ...outcome, code: 'NOT_READY' } : outcome
}
