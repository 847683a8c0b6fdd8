/**
 * What a log directory remembers about its replicas across a restart, and what that proves. A directory cannot tell on
 * its own that it was restored from an older copy, so its checkpoint is compared with the broker's previous registration.
 */
import { type DirectoryId, type IncarnationId } from '../../../base/id.ts'
import { type LogDoubt } from '../../../protocol/core/api/broker-heartbeat.ts'
import { type PreviousRegistration } from '../../../protocol/core/api/register-broker.ts'
import { type EpochEnd } from '../../../protocol/core/record/epoch-history.ts'

/** The records of a replica that are known to be committed. It is void once an election may have lost records. */
export interface CommittedPrefix {
  readonly endOffset: number
  /** The partition's `lossCountOf` at the time. */
  readonly lossCount: number
  /** Set if a leader lacked these records from this offset on. */
  readonly divergedFrom?: number | undefined
}

/** A stored format: a replica's `CommittedPrefix`, and the doubt about its log if there was one. */
export type ReplicaEntry = readonly [
  endOffset: number,
  lossCount: number,
  doubt?: LogDoubt,
  divergedFrom?: number,
]

/** A stored format. */
export interface ReplicaCheckpoint {
  /** The last incarnations that opened the directory. Each adds itself before it registers. */
  readonly openedBy: readonly IncarnationId[]
  /** The registered incarnation that wrote `replicas`. */
  readonly writtenBy?: IncarnationId
  /** That incarnation acknowledged nothing afterwards. */
  readonly isFinal?: boolean
  /** That incarnation kept append times. Older releases neither write nor keep this field. */
  readonly hasAppendTimes?: boolean
  /** The end of the committed entries in this node's metadata log. */
  readonly metadataEnd?: EpochEnd | undefined
  /** By topic ID and partition. */
  readonly replicas: Readonly<Record<string, Readonly<Record<number, ReplicaEntry>>>>
}

const openedByCountMax = 16

/** The checkpoint that an incarnation stores before it registers. */
export function openedCheckpoint(
  stored: ReplicaCheckpoint | undefined,
  id: IncarnationId,
): ReplicaCheckpoint {
  const openedBy = [...(stored?.openedBy ?? []), id].slice(-openedByCountMax)
  return { replicas: {}, ...stored, openedBy }
}

/** Returns undefined if the directory is exactly as the previously registered incarnation left it. */
export function directoryDoubt(
  directoryId: DirectoryId,
  stored: ReplicaCheckpoint | undefined,
  previous: PreviousRegistration | undefined,
): LogDoubt | undefined {
  if (stored === undefined || previous === undefined) return 'unverified'
  const { incarnationId, checkpointedDirectoryIds } = previous
  // A crash cannot be distinguished from a copy that was taken while the broker ran.
  if (stored.writtenBy === incarnationId) return stored.isFinal === true ? undefined : 'unverified'
  // Many starts that fail to register push the last registered incarnation out of the list.
  const isListComplete =
    stored.openedBy.length < openedByCountMax ||
    stored.openedBy.some((id) => id === stored.writtenBy)
  const hasMissedIt =
    isListComplete &&
    checkpointedDirectoryIds.includes(directoryId) &&
    !stored.openedBy.includes(incarnationId)
  return hasMissedIt ? 'stale' : 'unverified'
}

/** A diverged replica is outside the ISR, so its log is always in doubt. */
export function replicaEntry(
  { endOffset, lossCount, divergedFrom }: CommittedPrefix,
  doubt: LogDoubt | undefined,
): ReplicaEntry {
  if (divergedFrom !== undefined) return [endOffset, lossCount, doubt ?? 'unverified', divergedFrom]
  return doubt === undefined ? [endOffset, lossCount] : [endOffset, lossCount, doubt]
}

/** A log that ends before its committed records is older than its checkpoint, as after a copy file by file. */
export function checkedEntry(entry: ReplicaEntry, logEndOffset: number): ReplicaEntry {
  const [endOffset, lossCount, doubt = 'unverified', ...rest] = entry
  return logEndOffset < endOffset ? [endOffset, lossCount, doubt, ...rest] : entry
}

/** A doubt about a log survives clean restarts. Only rejoining the ISR ends it. */
export function logDoubt(
  directory: LogDoubt | undefined,
  [, , stored]: ReplicaEntry,
): LogDoubt | undefined {
  return directory === 'stale' ? directory : (stored ?? directory)
}
