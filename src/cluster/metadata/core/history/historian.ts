/** The types shared by the historians, which turn the metadata log into readable events for `sluice why`. */
import { type Epoch, type NodeId } from '../../../../base/id.ts'
import { type PastEvent } from '../../../../protocol/core/api/explain.ts'
import { type MetadataRecord } from '../records/record.ts'

/** One batch of the metadata log: the records of one decision, or a quorum leader change. */
export interface LogEntry {
  readonly atMs: number
  readonly epoch: Epoch
  readonly records: readonly MetadataRecord[]
  /** The quorum leader from this entry on. */
  readonly leaderId?: NodeId
}

/** Reads the log in order, starting anywhere, and returns the events that concern one subject. */
export interface Historian {
  readonly read: (entry: LogEntry) => readonly PastEvent[]
}
