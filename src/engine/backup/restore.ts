/**
 * Restores one topic of a backup into a cluster, as a client of both. The topic's own setting `remote.restore.from` says how far that has come,
 * and keeps producers out meanwhile. So a restore that was ended anywhere goes on when it is run again:
 *
 *   no topic ──create──▶ CLUSTER/TOPIC ──copy all──▶ CLUSTER/TOPIC/copied ──end each partition, commit positions──▶ no setting
 *
 * Ending a partition takes offsets. So nothing is copied after the second step, though the backup of a living cluster may have grown by then.
 */
import { offset, partitionIndex, type Offset, type TopicId } from '../../base/id.ts'
import { type ConfigEntry } from '../../core/api/cluster-admin.ts'
import { isRetriable, type Outcome } from '../../core/api/error-code.ts'
import { type RestoreRecordsRequest } from '../../core/api/restore-records.ts'
import { restoreKey } from '../../core/config/remote-settings.ts'
import { countMachines } from '../../core/metadata/machines.ts'
import { encodeGap } from '../../core/record/producer-reset.ts'
import { type StoredPosition } from '../../core/tiered/documents.ts'
import { endOf } from '../../core/tiered/manifest.ts'
import { type Admin } from '../client/admin.ts'
import { askLeaders, untilAnswered } from '../client/ask-leaders.ts'
import { type ClusterView } from '../client/cluster-view.ts'
import { CoordinatorCalls } from '../client/coordinator-calls.ts'
import { SluiceError } from '../client/errors.ts'
import { type Deadline } from '../client/waiting.ts'
import { ObjectStoreFault } from '../ports/object-store.ts'
import { mapBounded } from '../runtime/gate.ts'
import { sleep } from '../runtime/sleep.ts'
import { type Backups, type Damage, type TopicBackup } from './backups.ts'

export interface RestoreOptions {
  /** Default: the name that it had. */
  readonly name?: string
  /** Default: as it was, or the number of machines if they are fewer. */
  readonly replicationFactor?: number
  /** Laid over the settings that it had. */
  readonly config?: Readonly<Record<string, string>>
  /** How long one step may be tried. */
  readonly timeoutMs: number
  /** Called with the topic's effective configuration before any record is copied. */
  readonly onConfigured?: (config: readonly ConfigEntry[]) => void
  /** Called with the bytes of each run of batches that the cluster has taken. */
  readonly onCopied?: (bytes: number) => void
  /** Lets the restore go on without what the backup has lost, and is told of each loss before it is passed by. */
  readonly onSkipped?: (damage: Damage) => void
}

export interface RestoredTopic {
  readonly name: string
  /** The offsets that came from the backup. */
  readonly partitions: readonly { readonly start: Offset; readonly end: Offset }[]
  readonly groups: readonly string[]
  /** Groups whose positions the cluster did not take, each with the reason. */
  readonly groupsLeftOut: readonly { readonly group: string; readonly reason: string }[]
  /** Settings of the backup that the topic does not get, since they name brokers of the old cluster. */
  readonly settingsLeftOut: readonly string[]
  /** The losses of the backup that this run has passed by. */
  readonly skipped: readonly Damage[]
}

/** The part of a client that a restore uses. */
export interface RestoringClient {
  readonly admin: Admin
  readonly connection: () => ClusterView
}

const partitionsTogetherMax = 4
const attemptMsMax = 10_000
const unknownPauseMs = 100
/** Settings that name brokers of the old cluster. */
const leftBehind = /\.throttled\.replicas$/

/**
 * Rejects with `SluiceError` or `ObjectStoreFault`; with `TOPIC_ALREADY_EXISTS` when a topic of the name is not this restore's. Without
 * `onSkipped` it copies each partition up to its first damage, and rejects with the code `damaged`: the object may yet be put back.
 */
export async function restoreTopic(
  client: RestoringClient,
  from: { readonly backups: Backups; readonly backup: TopicBackup },
  options: RestoreOptions,
): Promise<RestoredTopic> {
  const cluster = client.connection()
  const name = options.name ?? from.backup.facts.name
  cluster.use(name)
  try {
    return await new Restore({ ...from, admin: client.admin, cluster, name, options }).run()
  } finally {
    cluster.release(name)
  }
}

/** Such as `offsets 10 to 19 of partition 2: REASON`. */
export function describeDamage({ partition, offsets, reason }: Damage): string {
  if (partition === undefined) return `the committed offsets of some groups: ${reason}`
  const which =
    offsets === undefined ? 'all records' : `offsets ${offsets.from} to ${offsets.to - 1}`
  return `${which} of partition ${partition}: ${reason}`
}

interface RestoreParts {
  readonly backups: Backups
  readonly backup: TopicBackup
  readonly admin: Admin
  readonly cluster: ClusterView
  readonly name: string
  readonly options: RestoreOptions
}

class Restore {
  readonly #parts: RestoreParts
  readonly #source: string
  readonly #damages: Damage[] = []

  constructor(parts: RestoreParts) {
    this.#parts = parts
    this.#source = `${parts.backup.clusterId}/${parts.backup.topicId}`
  }

  async run(): Promise<RestoredTopic> {
    const { admin, backups, backup, name } = this.#parts
    const resource = { type: 'topic', name } as const
    const copied = `${this.#source}/copied`
    // Read first: later ones may lie beyond what is copied.
    const { positions, damaged } = await backups.positions(backup)
    await this.#create()
    const config = await this.#onceKnown(async () => admin.describeConfig(resource))
    const mark = config.find(({ key }) => key === restoreKey)?.value
    if (mark !== this.#source && mark !== copied)
      throw new SluiceError(
        'TOPIC_ALREADY_EXISTS',
        `Topic ${name} exists, and a restore never overwrites a topic: delete it, or restore under another name with --as`,
      )
    await this.#configure(config)
    const { id, partitions: described } = await this.#onceKnown(async () =>
      admin.describeTopic(name),
    )
    const indexes = described.map(({ partition }) => partition)
    for (const damage of [...backup.damaged, ...damaged]) this.#skips(damage)
    if (mark !== copied)
      await mapBounded(partitionsTogetherMax, indexes, async (index) => this.#copy(index))
    const skipped = this.#damages.toSorted(
      (one, other) => (one.partition ?? -1) - (other.partition ?? -1),
    )
    if (skipped.length > 0 && this.#parts.options.onSkipped === undefined)
      throw new ObjectStoreFault(skipped.map(describeDamage).join('\n'), 'damaged')
    if (mark !== copied) await admin.alterConfig(resource, { [restoreKey]: copied })
    const partitions = await mapBounded(partitionsTogetherMax, indexes, async (index) =>
      this.#end(index),
    )
    const groups = await this.#commitAll(id, positions, partitions)
    await admin.alterConfig(resource, { [restoreKey]: undefined })
    const { config: given = {} } = this.#parts.options
    const settingsLeftOut = Object.entries(backup.facts.configs)
      .filter(([key, value]) => leftBehind.test(key) && value !== '' && given[key] === undefined)
      .map(([key]) => key)
      .toSorted()
    return { name, partitions, ...groups, settingsLeftOut, skipped }
  }

  /** Notes a damage; true when the restore goes on beyond it. */
  #skips(damage: Damage): boolean {
    const { onSkipped } = this.#parts.options
    this.#damages.push(damage)
    onSkipped?.(damage)
    return onSkipped !== undefined
  }

  async #create(): Promise<void> {
    const { admin, backup, name, options } = this.#parts
    const { facts } = backup
    const { brokers } = await admin.describeCluster()
    const kept = Object.entries(facts.configs).filter(([key]) => !leftBehind.test(key))
    await admin.createTopic(name, {
      partitions: facts.partitionCount,
      replicationFactor:
        options.replicationFactor ?? Math.min(facts.replicationFactor, countMachines(brokers)),
      config: { ...Object.fromEntries(kept), ...options.config, [restoreKey]: this.#source },
      ifNotExists: true,
    })
  }

  /**
   * Applies `options.config`, which may have changed since the run that created the topic. A topic that inherited a longer retention than
   * this cluster's default gets it as an override: otherwise the cluster would delete what was just restored.
   */
  async #configure(config: readonly ConfigEntry[]): Promise<void> {
    const { admin, backups, backup, name, options } = this.#parts
    const resource = { type: 'topic', name } as const
    const { topicDefaults = {} } = (await backups.inventory(backup.clusterId)) ?? {}
    const limitOf = (value: string): number => (Number(value) < 0 ? Infinity : Number(value))
    const inherited = config.flatMap(({ key, value, source }) => {
      const before = topicDefaults[key] ?? value
      const isRetention = key === 'retention.ms' || key === 'retention.bytes'
      const isShorter = isRetention && source !== 'topic' && limitOf(value) < limitOf(before)
      return isShorter ? [[key, before] as const] : []
    })
    const changes: Readonly<Record<string, string>> = {
      ...Object.fromEntries(inherited),
      ...options.config,
    }
    if (Object.keys(changes).length > 0) await admin.alterConfig(resource, changes)
    options.onConfigured?.(config.map((one) => ({ ...one, value: changes[one.key] ?? one.value })))
  }

  /** A broker that has not yet replayed the creation of the topic denies that it exists. */
  async #onceKnown<T>(describe: () => Promise<T>): Promise<T> {
    const { clock } = this.#parts.cluster.ports
    const { atMs } = this.#deadline()
    for (;;)
      try {
        return await describe()
      } catch (cause) {
        const isUnknown =
          cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_OR_PARTITION'
        if (!isUnknown || clock.nowMs() >= atMs) throw cause
        await sleep(clock, unknownPauseMs)
      }
  }

  async #copy(partition: number): Promise<void> {
    const { backups, backup, options } = this.#parts
    const start = backup.manifests.get(partition)?.start ?? offset(0)
    let reached = await this.#send(partition, { reached: offset(0), records: [] })
    const from = offset(Math.max(start, reached))
    for await (const { bytes, damage } of backups.batches(backup, partition, from)) {
      if (damage !== undefined && !this.#skips(damage)) return
      reached = await this.#send(partition, { reached, records: [bytes] })
      options.onCopied?.(bytes.length)
    }
    // All its records were deleted, and new ones must not get their offsets.
    if (reached < start) await this.#send(partition, { reached, records: [encodeGap(start)] })
  }

  async #end(partition: number): Promise<RestoredTopic['partitions'][number]> {
    const manifest = this.#parts.backup.manifests.get(partition)
    const start = manifest?.start ?? offset(0)
    const logEnd = await this.#send(partition, {
      reached: offset(0),
      records: [],
      finalStart: start,
    })
    return { start, end: offset(Math.min(manifest === undefined ? 0 : endOf(manifest), logEnd)) }
  }

  /** Gives the end of the partition's log. Each request may be repeated. */
  async #send(
    partition: number,
    request: Omit<RestoreRecordsRequest, 'topicId' | 'partition'>,
  ): Promise<Offset> {
    const { cluster, name: topic, options } = this.#parts
    const inquiry = { topic, partition }
    const timeoutMs = Math.min(attemptMsMax, options.timeoutMs)
    const answers = await untilAnswered(cluster, [inquiry], this.#deadline(), async (open) => {
      const outcomes = await askLeaders(cluster, open, {
        onFault: 'BROKER_NOT_AVAILABLE',
        ask: async (leader, [located]) => {
          if (located === undefined) return { ok: true, value: [] }
          const whole = { ...located.place, ...request }
          const outcome = await cluster.request(leader, 'restore-records', whole, { timeoutMs })
          return { ok: true, value: [outcome] }
        },
      })
      return outcomes.map(passing)
    })
    return answers.get(inquiry)?.endOffset ?? request.reached
  }

  /** A position beyond the backup's end is of records that are lost: left so, the group would pass by as many new ones. */
  async #commitAll(
    topicId: TopicId,
    positions: readonly StoredPosition[],
    ranges: RestoredTopic['partitions'],
  ): Promise<Pick<RestoredTopic, 'groups' | 'groupsLeftOut'>> {
    const groups: string[] = []
    const groupsLeftOut: { group: string; reason: string }[] = []
    for (const group of [...new Set(positions.map((position) => position.group))].toSorted()) {
      const partitions = positions.flatMap((position) => {
        const { partition, committed, metadata = '', isFromStart } = position
        const range = ranges[partition]
        if (position.group !== group || range === undefined || committed < 0) return []
        // The leader epoch of a commit is not restored: the restored batches have this cluster's epochs.
        const at = offset(isFromStart === true ? range.start : Math.min(committed, range.end))
        return [{ topicId, partition: partitionIndex(partition), offset: at, metadata }]
      })
      const calls = new CoordinatorCalls(this.#parts.cluster, { type: 'group', key: group })
      const outcome = await calls.ask(
        'commit-offsets',
        { groupId: group, partitions },
        this.#deadline(),
      )
      const error = outcome.ok ? outcome.value.partitions.find((one) => one.error)?.error : outcome
      if (error === undefined) groups.push(group)
      // A caller that is no member may commit only while the group has none.
      else if (error.code === 'UNKNOWN_MEMBER_ID')
        groupsLeftOut.push({ group, reason: 'it has members' })
      else
        throw new SluiceError(error.code, `committed offsets of group ${group}: ${error.message}`)
    }
    return { groups, groupsLeftOut }
  }

  #deadline(): Deadline {
    const { cluster, options } = this.#parts
    return { atMs: cluster.ports.clock.nowMs() + options.timeoutMs }
  }
}

/** An unknown outcome is worth another try here, and so is a full disk, on which uploads make room. */
function passing<T>(outcome: Outcome<T>): Outcome<T> {
  if (outcome.ok || isRetriable(outcome.code)) return outcome
  const passes = outcome.code === 'UNKNOWN_OUTCOME' || outcome.code === 'STORAGE_FULL'
  return passes ? { ...outcome, code: 'NOT_READY' } : outcome
}
