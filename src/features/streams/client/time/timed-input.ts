/** What `WatermarkInputs` needs from one input partition. `SourceInput` and `RepartitionInput` implement it. */
import { type RecordHeader } from '../../core/topology/record.ts'
import { type OrderedInput } from '../../core/topology/time/input-order.ts'
import { type InputReport } from '../../core/topology/time/input-report.ts'
import { type Stamped } from '../../core/topology/time/stamped-queue.ts'
import { type FailedRecord } from '../streams-options.ts'
import { type SourcePosition, type TaskSource } from '../tasks/task-inputs.ts'
import { type SourceTime } from './source-time.ts'

/** A record that has been read and waits for its turn. */
export interface WaitingRecord extends Stamped<WaitingRecord> {
  readonly record: FailedRecord
  /** The user's headers. */
  readonly headers: readonly RecordHeader[]
}

export interface TimedInput extends OrderedInput {
  readonly source: TaskSource
  readonly head: WaitingRecord | undefined
  readonly secondaryTimes: readonly SourceTime[]
  isLeading: boolean
  /** The number of records that have been read but not processed. */
  readonly waitingCount: number
  /** Reads fetched records until `head` is known. */
  readonly fill: () => void
  /** Removes `head`. */
  readonly take: () => void
  readonly position: () => SourcePosition
  readonly report: () => InputReport
}
