/** The parts of a broker that this folder uses, and those that all its partitions share. */
import { type ClusterId } from '../../base/id.ts'
import { type ConfigViewer } from '../../core/config/effective-config.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { type ObjectIndex } from '../../core/tiered/object-index.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type StorageFailures } from '../partitions/storage-failures.ts'
import { type Ports } from '../ports/ports.ts'
import { type Gate } from '../runtime/gate.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'
import { type SteadyTime } from '../runtime/steady-time.ts'
import { type Bucket } from './bucket.ts'
import { type ReadCache } from './read-cache.ts'

/** The parts that a broker gives to `Tiers`. */
export interface TierSurroundings {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry'>
  readonly time: SteadyTime
  readonly clusterId: ClusterId
  readonly viewer: ConfigViewer
  readonly background: Lifecycle
  readonly storage: Pick<StorageFailures, 'readFailed'>
  readonly image: () => MetadataImage
  readonly hosted: () => Iterable<HostedPartition>
  /** False while this broker is fenced: others lead its partitions then. */
  readonly isServing: () => boolean
  /** Tells followers and waiting requests that something of a partition has changed. */
  readonly moved: (hosted: HostedPartition) => void
}

/** Runs a transfer of so many bytes when it is its turn, by the number of transfers and the bytes a second. */
export type Transfer = <T>(bytes: number, work: () => Promise<T>) => Promise<T>

export interface TierParts extends TierSurroundings {
  readonly bucket: Bucket
  /** Resolves once the store is known to keep conditional writes. */
  readonly checked: () => Promise<void>
  /** For requests that move few bytes, so that they never wait behind uploads. */
  readonly errands: Gate
  readonly upload: Transfer
  readonly download: Transfer
  readonly indexes: ReadCache<ObjectIndex>
  readonly blocks: ReadCache<Uint8Array>
}
