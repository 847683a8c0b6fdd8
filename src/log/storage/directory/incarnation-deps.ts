/** The ports, settings and services that all components of one directory incarnation share. */
import { type Clock } from '../../../ports/clock.ts'
import { type FileStore } from '../../../ports/file-store.ts'
import { type Telemetry } from '../../../ports/telemetry.ts'
import { type Notifier } from '../../../runtime/notifier.ts'
import { type Lifecycle } from '../../../runtime/lifecycle.ts'
import { type SegmentFiles } from '../files/segment-files.ts'
import { type StorageSettings } from '../storage-settings.ts'
import { type CommitMark } from './commit-mark.ts'
import { type DirectorySpace } from './directory-space.ts'
import { type WriteGuard } from './write-guard.ts'

export interface IncarnationDeps {
  readonly clock: Clock
  readonly telemetry: Telemetry
  /** The path of the log directory. */
  readonly path: string
  readonly settings: StorageSettings
  readonly lifecycle: Lifecycle
  readonly guard: WriteGuard
  readonly mark: CommitMark
  /** True for the metadata log: each journal group is recorded in the commit mark before it is acknowledged. */
  readonly markEachGroup: boolean
  readonly fileStore: FileStore
  readonly files: SegmentFiles
  readonly disk: DirectorySpace
  /** Notified when appends that wait for space in the journal or in a segment file should retry. */
  readonly capacityFreed: Notifier
}
