/**
 * Reads and writes the replica checkpoint of each log directory (`log/partitions/core/replica-checkpoint.ts`), and knows which
 * logs are in doubt: those that were found at startup, and whose replica has not been in the ISR since. It also stores
 * their append times, in a second file that is larger and written less often.
 */
import { present } from '../../../base/assert.ts'
import {
  type DirectoryId,
  type IncarnationId,
  type NodeId,
  partitionKey,
} from '../../../base/id.ts'
import { type LogDoubt } from '../../../protocol/core/api/broker-heartbeat.ts'
import { type PreviousRegistration } from '../../../protocol/core/api/register-broker.ts'
import { type PartitionRegistration } from '../../../cluster/metadata/core/image/image.ts'
import { type EpochEnd } from '../../../protocol/core/record/epoch-history.ts'
import { type PartitionId } from '../../partitions/core/fetch-session.ts'
import {
  type CommittedPrefix,
  checkedEntry,
  directoryDoubt,
  logDoubt,
  openedCheckpoint,
  replicaEntry,
  type ReplicaCheckpoint,
  type ReplicaEntry,
} from '../../partitions/core/replica-checkpoint.ts'
import {
  type FoundAppendTimes,
  type StoredAppendTime,
} from '../../partitions/append-time-tracker.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { CheckpointFile, type CheckpointPorts } from '../../storage/checkpoint-file.ts'
import { type LogDirectories } from '../../storage/log-directories.ts'
import { type ParentDirectory, type PartitionLog } from '../../storage/partition-log.ts'

interface CheckpointsOptions {
  readonly ports: CheckpointPorts
  readonly nodeId: NodeId
  readonly incarnationId: IncarnationId
  readonly directories: LogDirectories
}

/** By topic ID and partition. */
type ByPartition<T> = Readonly<Record<string, Readonly<Record<number, T>>>>
type StoredTimes = ByPartition<readonly StoredAppendTime[]>

interface DirectoryCheckpoint {
  readonly directory: ParentDirectory
  readonly file: CheckpointFile<ReplicaCheckpoint>
  /** As found at startup. */
  readonly stored: ReplicaCheckpoint | undefined
  readonly timesFile: CheckpointFile<StoredTimes>
  /** Whether the file names this incarnation. */
  readonly isOpened: boolean
  doubt: LogDoubt | undefined
  saveCount: number
}

/** A checkpoint lists every replica, so a broker with many writes it less often. */
const intervalMs = { min: 1000, perReplica: 1, max: 60_000 }
/** A crash loses the append times of this many checkpoints, and those records count as appended at the restart. */
const checkpointsPerTimesFile = 10

export class ReplicaCheckpoints {
  readonly #options: CheckpointsOptions
  readonly #directories: ReadonlyMap<DirectoryId | undefined, DirectoryCheckpoint>
  /** The stored entries of the logs that were found at startup. A log that replaces one has none. */
  readonly #entries = new WeakMap<PartitionLog, ReplicaEntry>()
  readonly #foundTimes = new WeakMap<PartitionLog, FoundAppendTimes>()
  /** The replicas that have been in the ISR in this incarnation. */
  readonly #verified = new Set<string>()
  /** The other replicas, if they are in the ELR. */
  readonly #eligible = new Map<string, PartitionId>()
  #isRegistered = false

  private constructor(
    options: CheckpointsOptions,
    directories: readonly DirectoryCheckpoint[],
    times: ReadonlyMap<DirectoryId, StoredTimes | undefined>,
  ) {
    this.#options = options
    this.#directories = new Map(directories.map((one) => [one.directory.directoryId, one]))
    for (const log of options.directories.logs()) {
      const { stored } = this.#directories.get(log.directory().directoryId) ?? {}
      const entry = stored?.replicas[log.topicId]?.[log.partition]
      if (entry !== undefined) this.#entries.set(log, checkedEntry(entry, log.endOffset()))
      const isOfOlderRelease = entry !== undefined && stored?.hasAppendTimes !== true
      const found = times.get(log.directory().directoryId)?.[log.topicId]?.[log.partition]
      // After a rollback, the stored times are still right, and later records count as appended now.
      this.#foundTimes.set(log, found ?? (isOfOlderRelease ? 'none' : []))
    }
  }

  /** Reads the checkpoints, and adds the new incarnation to each. */
  static async open(options: CheckpointsOptions): Promise<ReplicaCheckpoints> {
    const times = new Map<DirectoryId, StoredTimes | undefined>()
    const opening = options.directories
      .all()
      .map(async (directory): Promise<DirectoryCheckpoint> => {
        const path = `${directory.path}/replica-checkpoint`
        const file = new CheckpointFile<ReplicaCheckpoint>(options.ports, path)
        const stored = await file.load()
        const isOpened = await file.save(openedCheckpoint(stored, options.incarnationId))
        const timesPath = `${directory.path}/append-times`
        const timesFile = new CheckpointFile<StoredTimes>(options.ports, timesPath)
        times.set(directory.directoryId, await timesFile.load())
        return { directory, file, timesFile, stored, isOpened, doubt: 'unverified', saveCount: 0 }
      })
    return new ReplicaCheckpoints(options, await Promise.all(opening), times)
  }

  /** The pause between two checkpoints. */
  static intervalMs(replicaCount: number): number {
    return Math.min(intervalMs.max, Math.max(intervalMs.min, replicaCount * intervalMs.perReplica))
  }

  get incarnationId(): IncarnationId {
    return this.#options.incarnationId
  }

  /** Whether every directory names this incarnation, so that a later one may rely on that. */
  areAllOpened(): boolean {
    return this.#directories.values().every(({ isOpened }) => isOpened)
  }

  /** How far this node's metadata log once reached. A shorter one has been rolled back. */
  metadataEnd(): EpochEnd | undefined {
    const ends = [...this.#directories.values()].flatMap(({ stored }) => stored?.metadataEnd ?? [])
    return ends.toSorted((left, right) => right.endOffset - left.endOffset)[0]
  }

  /** Compares the directories with the registration that this incarnation's first one replaced. */
  registered(previous: PreviousRegistration | undefined): void {
    if (this.#isRegistered) return
    this.#isRegistered = true
    for (const one of this.#directories.values()) {
      const { directoryId, path } = one.directory
      one.doubt = directoryDoubt(directoryId, one.stored, previous)
      if (one.doubt === 'stale')
        this.#options.ports.telemetry.log('error', 'directory-rolled-back', { path })
    }
  }

  /** Applies a partition's state in an up-to-date image. It is undefined if the topic was deleted. */
  update(id: PartitionId, registration: PartitionRegistration | undefined): void {
    const { nodeId } = this.#options
    const key = partitionKey(id)
    this.#eligible.delete(key)
    if (registration?.replicas.includes(nodeId) !== true) this.#verified.delete(key)
    else if (registration.isr.includes(nodeId)) this.#verified.add(key)
    else if (registration.elr.includes(nodeId) && !this.#verified.has(key))
      this.#eligible.set(key, id)
  }

  /** Undefined if the replica's log has everything that it ever acknowledged. */
  doubtOf(id: PartitionId): LogDoubt | undefined {
    if (this.#verified.has(partitionKey(id))) return undefined
    const log = this.#options.directories.find(id.topicId, id.partition)
    const entry = log && this.#entries.get(log)
    if (entry !== undefined)
      return logDoubt(this.#directories.get(log?.directory().directoryId)?.doubt, entry)
    // The log may have been in any directory.
    return this.#directories.values().some(({ doubt }) => doubt === 'stale')
      ? 'stale'
      : 'unverified'
  }

  /** Whether the log of any ELR member on this broker is in doubt. */
  hasEligibleInDoubt(): boolean {
    for (const id of this.#eligible.values()) if (this.doubtOf(id) !== undefined) return true
    return false
  }

  /** The records that an earlier incarnation knew to be committed. */
  committedOf(log: PartitionLog): CommittedPrefix | undefined {
    const entry = this.#entries.get(log)
    return entry && { endOffset: entry[0], lossCount: entry[1], divergedFrom: entry[3] }
  }

  /** The append times that an earlier incarnation stored. They are valid only until the log changes. */
  takeAppendTimes(log: PartitionLog): FoundAppendTimes | undefined {
    const found = this.#foundTimes.get(log)
    this.#foundTimes.delete(log)
    return found
  }

  /** Writes the checkpoint of one directory. `hosted` must have all replicas of an up-to-date image. */
  async save(
    directory: ParentDirectory,
    hosted: readonly HostedPartition[],
    state: Pick<ReplicaCheckpoint, 'isFinal' | 'metadataEnd'>,
  ): Promise<void> {
    const { incarnationId } = this.#options
    const checkpoint = present(this.#directories.get(directory.directoryId), 'an open directory')
    const { file, timesFile, stored } = checkpoint
    const savesTimes =
      checkpoint.saveCount++ % checkpointsPerTimesFile === 0 || state.isFinal === true
    const own = hosted.filter(({ log }) => log.directory() === directory)
    for (const { appendTimes } of own) appendTimes.catchUp()
    if (directory.state() === 'offline') return
    const replicas = byPartition(own, (one) =>
      replicaEntry(one.state.committed(), this.doubtOf(one)),
    )
    const times = savesTimes
      ? byPartition(own, ({ appendTimes }) => appendTimes.stored())
      : undefined
    const { openedBy } = openedCheckpoint(stored, incarnationId)
    await file.save({
      openedBy,
      writtenBy: incarnationId,
      hasAppendTimes: true,
      ...state,
      replicas,
    })
    if (times !== undefined) await timesFile.save(times)
  }
}

function byPartition<T>(
  hosted: readonly HostedPartition[],
  valueOf: (hosted: HostedPartition) => T,
): ByPartition<T> {
  const topics: Record<string, Record<number, T>> = {}
  for (const one of hosted) (topics[one.topicId] ??= {})[one.partition] = valueOf(one)
  return topics
}
