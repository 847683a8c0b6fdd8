/** Options for formatting a log directory, opening it, and creating a log in it. */
import {
  type ClusterId,
  type DirectoryId,
  type NodeId,
  type PartitionIndex,
  type TopicId,
} from '../../base/id.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Notifier } from '../../runtime/notifier.ts'
import { type DiskHang } from '../../runtime/disk-hang.ts'
import { type LogPolicy } from './log-policy.ts'
import { type StorageSettings } from './storage-settings.ts'
import { type LogRole } from './table/rows.ts'

/** Options of `LogDirectory.format`, which initializes `path` for one node of one cluster. */
export interface FormatDirectoryOptions {
  readonly files: Ports['files']
  readonly stores: Ports['stores']
  readonly entropy: Ports['entropy']
  readonly path: string
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
  /** Default: a random ID. */
  readonly directoryId?: DirectoryId
}

export interface OpenDirectoryOptions {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'files' | 'stores' | 'telemetry'>
  readonly path: string
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
  readonly settings: StorageSettings
  /** Notified after each change of the directory's state. Default: a new notifier. */
  readonly stateChanged?: Notifier
  /** Tells whether the directory at a path hangs. Without it, reads wait for the disk however long it takes. */
  readonly hangOf?: (path: string) => DiskHang
  /**
   * True for the metadata log: each journal group is recorded in the commit mark before it is acknowledged. Default:
   * false.
   */
  readonly markEachGroup?: boolean
}

export interface CreateLogOptions {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly policy: LogPolicy
  /**
   * `future` creates the destination of a move from another directory. The default, `current`, creates a log that is
   * served immediately.
   */
  readonly role?: LogRole
  /** The log's copy number, see `LogRow.copy`. Default: 0, for a partition that has no other log on this broker. */
  readonly copy?: number
}
