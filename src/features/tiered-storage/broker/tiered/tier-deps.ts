/** The broker components that tiered storage depends on, and the resources that all tiered partitions share. */
import { type ClusterId } from '../../../../base/id.ts'
import { type NodeConfigContext } from '../../../../config/effective-config.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { type ObjectIndex } from '../../core/tiered/object-index.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import {
  type LimitRemoval,
  type InspectRetention,
  type PlanRetention,
} from '../../../../log/partitions/log-retention.ts'
import { type StorageFailureHandler } from '../../../../log/partitions/storage-failure-handler.ts'
import { type Ports } from '../../../../ports/ports.ts'
import { type Semaphore } from '../../../../runtime/semaphore.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { type SteadyTime } from '../../../../runtime/steady-time.ts'
import { type StoreMarks } from './store-marks.ts'
import { type Bucket } from './bucket.ts'
import { type ReadCache } from './read-cache.ts'

/** The dependencies that a broker passes to `RemoteLogManager`. */
export interface TierBrokerDeps {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry'>
  readonly time: SteadyTime
  readonly clusterId: ClusterId
  readonly nodeConfig: NodeConfigContext
  readonly background: Lifecycle
  readonly marks: StoreMarks
  readonly storage: Pick<StorageFailureHandler, 'readFailed'>
  readonly image: () => MetadataImage
  readonly hosted: () => Iterable<HostedPartition>
  readonly limitRemoval: LimitRemoval
  /** Whether `image` has the latest configs. */
  readonly confirmConfigs: () => Promise<boolean>
  /** Like `confirmConfigs`, and updates what `planRetention` knows of unfinished jobs. */
  readonly prepareRetention: () => Promise<boolean>
  readonly planRetention: PlanRetention
  readonly inspectRetention: InspectRetention
  /** False while this broker is fenced, in which case other brokers lead its partitions. */
  readonly isServing: () => boolean
  /** Notifies followers and delayed requests that a partition has changed. */
  readonly onPartitionChanged: (hosted: HostedPartition) => void
}

/** Runs a transfer of `bytes` bytes once the concurrency limit and the bandwidth limit allow it. */
export type Transfer = <T>(bytes: number, work: () => Promise<T>) => Promise<T>

export interface TierDeps extends TierBrokerDeps {
  readonly bucket: Bucket
  /** Resolves once the store is known to enforce conditional writes. */
  readonly ensureChecked: () => Promise<void>
  /** A separate concurrency limit for small requests, so that they never wait behind uploads. */
  readonly controlRequests: Semaphore
  readonly upload: Transfer
  readonly download: Transfer
  readonly indexes: ReadCache<ObjectIndex>
  readonly blocks: ReadCache<Uint8Array>
}
