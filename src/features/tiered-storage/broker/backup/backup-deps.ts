/** The broker components that restore points depend on. `tiered-storage-service.ts` provides them. */
import { type ClusterId, type NodeId, type PartitionIndex } from '../../../../base/id.ts'
import { type BackupStepRequest, type BackupStepResponse } from '../../core/api/backup.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type GroupsDocument } from '../../core/backup/restore-point.ts'
import { type NodeConfigContext } from '../../../../config/effective-config.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { ObjectStoreFault, StorageFault } from '../../../../ports/fault.ts'
import { type Ports } from '../../../../ports/ports.ts'
import { type MetadataPublisher } from '../../../../cluster/raft/metadata-publisher.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { type SteadyTime } from '../../../../runtime/steady-time.ts'
import { type StoreMarks } from '../tiered/store-marks.ts'
import { StoredSeries } from '../tiered/stored-series.ts'
import { type TierDeps } from '../tiered/tier-deps.ts'

/** The object store, with the upload limits that it shares with tiered storage. */
export type BackupStore = Pick<TierDeps, 'bucket' | 'ensureChecked' | 'upload' | 'storage'>

/** A pause of this broker's transaction commits. */
export interface PausedCommits {
  /** Resolves with true once every commit in these partitions of `__transaction_state` has all its markers, except skipped ones. */
  readonly drain: (
    partitions: readonly PartitionIndex[],
    isSkipped: (of: { readonly topic: string; readonly partition: number }) => boolean,
  ) => Promise<boolean>
  /** Returns false if the pause had already timed out. */
  readonly end: () => boolean
}

/** Reads a coordinator shard's committed state. The leadership is not confirmed. */
type ReadShard<T> = (partition: PartitionIndex, deadlineAtMs: number) => Promise<Outcome<T>>

export interface BackupDeps {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry' | 'cipher'>
  readonly time: SteadyTime
  readonly clusterId: ClusterId
  readonly nodeConfig: NodeConfigContext
  readonly background: Lifecycle
  readonly marks: StoreMarks
  readonly metadata: MetadataPublisher
  /** Undefined if no object store is configured. */
  readonly store: BackupStore | undefined
  readonly hosted: () => Iterable<HostedPartition>
  readonly isServing: () => boolean
  /** Whether the image has the latest configs. */
  readonly confirmConfigs: () => Promise<boolean>
  readonly isHighWatermarkCurrent: (hosted: HostedPartition) => boolean
  /** Resolves with true once the followers confirm that this broker still leads the partition. */
  readonly confirmLeadership: (hosted: HostedPartition, deadlineAtMs: number) => Promise<boolean>
  /** The partitions, on any broker, that have rejected a commit marker of this broker's coordinators. */
  readonly blockingCommits: () => readonly {
    readonly topic: string
    readonly partition: PartitionIndex
  }[]
  readonly pauseCommits: (durationMsMax: number) => PausedCommits
  readonly readOffsets: ReadShard<GroupsDocument['offsets']>
  readonly readShares: ReadShard<GroupsDocument['shares']>
  /** Requests that the controller set a cluster config. It may fail silently. */
  readonly alterCluster: (key: string, value: string) => Promise<void>
  /** Resolves to undefined if no response arrives. */
  readonly callBroker: (
    to: NodeId,
    request: BackupStepRequest,
    timeoutMs: number,
  ) => Promise<Outcome<BackupStepResponse> | undefined>
}

/** Ends an attempt to take a restore point. The attempt is repeated later. */
export class AttemptFailure extends Error {
  override readonly name = 'AttemptFailure'
}

/** Returns why an attempt failed. Rethrows any other error, which is a bug. */
export function reasonOf(cause: unknown): string {
  const isExpected =
    cause instanceof AttemptFailure ||
    cause instanceof ObjectStoreFault ||
    cause instanceof StorageFault
  if (isExpected) return cause.message
  throw cause
}

export function requireStore({ store, nodeConfig }: BackupDeps): BackupStore {
  if (store !== undefined) return store
  throw new AttemptFailure(`remote.log.storage.url is not set on broker ${nodeConfig.nodeId}`)
}

export function openSeries(deps: BackupDeps, seriesId: string): StoredSeries {
  return new StoredSeries(requireStore(deps).bucket, { clusterId: deps.clusterId, seriesId })
}

/** Whether an object is corrupt or missing. */
export function isCorruption(cause: unknown): cause is ObjectStoreFault {
  return cause instanceof ObjectStoreFault && cause.code === 'damaged'
}

/** Resolves to undefined if the object is corrupt or missing. */
export async function unlessDamaged<T>(read: Promise<T>): Promise<T | undefined> {
  return read.catch((cause: unknown) => {
    if (isCorruption(cause)) return undefined
    throw cause
  })
}
