/**
 * Restores one topic of a restore point with what belongs to it: its companion topics, committed offsets and queue
 * state. It names whatever else the topic had. No topic accepts writes until all of that is in place, so an interrupted
 * restore resumes when it is run again.
 */
import { type PointTopic } from '../core/backup/restore-point.ts'
import { pointOwnership } from '../core/backup/point-ownership.ts'
import { settledWithNewId } from '../core/backup/restored-state.ts'
import { originsKey, parseOrigins, restoreKey } from '../../../config/record-origins.ts'
import { type TopicOwnership } from '../../../cluster/ownership/core/topic-ownership.ts'
import { type ClusterClient } from '../../../client/client.ts'
import { isAuthorizationError } from '../../../client/cluster/permissions.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type BackupReader, type TopicBackup } from './backup-reader.ts'
import { backupRecords } from './backup-records.ts'
import { inRestoreOrder, NewTopicIds } from './new-topic-ids.ts'
import {
  type NotRestored,
  orUnchecked,
  type RestoredBackup,
  topicDifferences,
} from './not-restored.ts'
import { type RestorePoint, topicBackupOf } from './point-reader.ts'
import { alterConfigs, type RestoreTarget, targetOf } from './restore-metadata.ts'
import { restoreShares } from './restore-shares.ts'
import { type RestoreOptions, restoreTopic } from './restore.ts'
import { streamsSkew } from './streams-skew.ts'
import { unitGaps } from './unit-gaps.ts'

type Client = Pick<ClusterClient, 'admin' | 'connection' | 'producer'>

interface UnitSource {
  readonly backups: BackupReader
  readonly point: RestorePoint
  readonly topic: PointTopic
  /** The topics that the user named, to which `config` applies in full. */
  readonly named?: readonly PointTopic[]
}

export interface UnitOptions extends Pick<
  RestoreOptions,
  'name' | 'replicationFactor' | 'config' | 'timeoutMs' | 'isDryRun'
> {
  /** Returns the callbacks for a topic that is about to be restored under `name`. */
  readonly callbacksFor?: (
    backup: TopicBackup,
    name: string,
  ) => Pick<RestoreOptions, 'onCopied' | 'onSkipped'>
}

export interface TopicOutcome extends RestoredBackup {
  /** The share groups whose delivery state was restored. */
  readonly queues: readonly string[]
  readonly notRestored: NotRestored[]
}

/**
 * Returns `from.topic` first, with the entries that concern the whole unit. Rejects as `restoreTopic` does. A companion
 * that the cluster already has is not overwritten.
 */
export async function restoreUnit(
  client: Client,
  from: UnitSource,
  options: UnitOptions,
): Promise<readonly TopicOutcome[]> {
  return new UnitRestore(client, from, options).run()
}

class UnitRestore {
  readonly #client: Client
  readonly #from: UnitSource
  readonly #options: UnitOptions
  readonly #ownership: TopicOwnership
  readonly #newIds: NewTopicIds
  readonly #target: RestoreTarget

  constructor(client: Client, from: UnitSource, options: UnitOptions) {
    const cluster = client.connection()
    this.#client = client
    this.#from = from
    this.#options = options
    this.#ownership = pointOwnership(from.point)
    this.#newIds = new NewTopicIds(cluster.ports.compressor)
    this.#target = targetOf(client, options)
  }

  async run(): Promise<readonly TopicOutcome[]> {
    const { backups, point, topic } = this.#from
    const { admin } = this.#client
    const unit = this.#ownership.withCompanions([topic.name])
    const others = point.document.topics.filter((one) => unit.has(one.name) && one !== topic)
    const companions = inRestoreOrder(others, ({ name }) => name)
    const done = [await this.#restore(topic, this.#options.name ?? topic.name)]
    const existing = new Map<string, string>()
    for (const companion of companions) {
      const name = this.#nameOf(companion.name)
      if (name === undefined) continue
      try {
        done.push(await this.#restore(companion, name))
      } catch (cause) {
        // Such a companion is listed as missing. The new name may be too long for its suffix.
        if (isAuthorizationError(cause) || hasCode(cause, 'INVALID_TOPIC_EXCEPTION')) continue
        if (!hasCode(cause, 'TOPIC_ALREADY_EXISTS')) throw cause
        if (this.#ownership.ownerOf(companion.name)?.role === 'settled')
          await this.#appendSettled(companion, name)
        else existing.set(companion.name, name)
      }
    }
    const queues = await restoreShares(admin, this.#target, point, this.#newIds)
    await alterConfigs(
      this.#target,
      done.map(({ restored: { name } }) => ({
        resource: { type: 'topic', name },
        changes: [{ key: restoreKey }],
      })),
    )
    const ownership = this.#ownership
    const gaps = await unitGaps(this.#client, { backups, point, ownership, done, existing, queues })
    const skew = await orUnchecked('the state of Streams applications', async () =>
      streamsSkew(admin, { point, ownership, done }),
    )
    const outcomes: TopicOutcome[] = []
    for (const one of done) {
      const readers = point.shares.filter(({ topicId }) => topicId === one.backup.topicId)
      const restoredQueues = [...new Set(readers.map(({ group }) => group))]
        .filter((group) => queues.get(group) === undefined)
        .toSorted()
      const differences = await topicDifferences({ admin, backups }, one)
      const notRestored =
        outcomes.length === 0 ? [...differences, ...gaps, ...skew] : [...differences]
      outcomes.push({ ...one, queues: restoredQueues, notRestored })
    }
    return outcomes
  }

  /** Under a new name, only the companions whose names derive from the topic's are restored. */
  #nameOf(companion: string): string | undefined {
    const { name: old } = this.#from.topic
    const { name = old } = this.#options
    if (name === old) return companion
    return companion.startsWith(`${old}.`) ? name + companion.slice(old.length) : undefined
  }

  async #restore(topic: PointTopic, name: string): Promise<RestoredBackup> {
    const { backups, point } = this.#from
    const { timeoutMs, replicationFactor, callbacksFor } = this.#options
    const backup = await topicBackupOf(point, topic)
    const restored = await restoreTopic(
      this.#client,
      { backups, backup },
      {
        name,
        timeoutMs,
        keepsLocked: true,
        isDryRun: this.#target.isDryRun,
        config: this.#configOf(topic),
        ...(replicationFactor !== undefined && { replicationFactor }),
        ...callbacksFor?.(backup, name),
        ...this.#newIds.optionsFor(backup),
      },
    )
    return { backup, restored }
  }

  /** A companion that holds jobs takes the retention that was given for the topic. Other overrides could break it. */
  #configOf(topic: PointTopic): Readonly<Record<string, string>> {
    const { config = {} } = this.#options
    if (topic === this.#from.topic || this.#from.named?.includes(topic) === true) return config
    const role = this.#ownership.ownerOf(topic.name)?.role
    if (role !== 'retry' && role !== 'dead-letter' && role !== 'priority') return {}
    return Object.fromEntries(Object.entries(config).filter(([key]) => key === 'retention.ms'))
  }

  /**
   * A `.settled` topic that outlived its dead-letter topic names the old topic ID, so the handled records would be
   * listed again. Appending an entry twice is harmless.
   */
  async #appendSettled(topic: PointTopic, name: string): Promise<void> {
    if (this.#target.isDryRun) return
    const { backups, point } = this.#from
    const from = { backups, backup: await topicBackupOf(point, topic) }
    await using producer = this.#client.producer({ lingerMs: 0 })
    for await (const { value } of backupRecords(this.#target.cluster.ports.compressor, from)) {
      const rewritten = value && settledWithNewId(value, this.#newIds)
      if (rewritten !== undefined) await producer.send(name, { value: rewritten })
    }
  }
}

/**
 * Whether the topic is a companion that an earlier run has restored with another topic. A script that restores each
 * topic in turn must not fail on it.
 */
export async function isRestoredCompanion(
  { admin }: Client,
  { point, topic }: Pick<UnitSource, 'point' | 'topic'>,
): Promise<boolean> {
  const ownership = pointOwnership(point)
  if (ownership.ownerOf(topic.name) === undefined || ownership.unitOf(topic.name).size === 1)
    return false
  if (!(await admin.listTopics()).some(({ name }) => name === topic.name)) return false
  const config = await admin.describeConfig({ type: 'topic', name: topic.name })
  const valueOf = (wanted: string): string => config.find(({ key }) => key === wanted)?.value ?? ''
  const origin = parseOrigins(valueOf(originsKey))?.at(-1)
  // A topic that was empty has no origin.
  const isEmpty = topic.partitions.every(({ end }) => end === 0)
  return valueOf(restoreKey) === '' && (isEmpty || origin?.topicId === topic.id)
}

function hasCode(cause: unknown, code: SluiceError['code']): boolean {
  return cause instanceof SluiceError && cause.code === code
}
