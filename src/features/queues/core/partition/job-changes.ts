/**
 * Turns the acknowledgements that a share-partition applies into changes of job statuses, and holds them until a save
 * has stored them. A job that is accepted on its first delivery without a report causes none.
 */
import { offset } from '../../../../base/id.ts'
import {
  type JobChange,
  type JobChanges,
  type JobReport,
  lostLockFailure,
  reportBytes,
} from '../api/jobs.ts'
import { type Acknowledgement, isMove, type OffsetRange } from '../api/share-groups.ts'
import { type Holder, type InFlightRange } from './open-ranges.ts'
import { type ArchivedRange, type SharePartition, type ShareRules } from './share-partition.ts'

/** What the share-partitions of a group on one broker have in common. */
export interface GroupJobChanges {
  /** The size of their unsaved changes, which all go into one request. */
  bytes: number
  /** Whether the job that a retry record names is the one at that position now. A restore reuses offsets. */
  readonly isCurrent: (job: NonNullable<JobReport['job']>) => boolean
}

/** Above this, acknowledgements with reports must wait for a save. */
const throttleBytes = 1024 * 1024
/** Above this, changes are dropped, and their jobs become unknown. Only other acknowledgements can get this far. */
const unsavedBytesMax = 3 * 1024 * 1024

export class PendingJobChanges {
  readonly #state: SharePartition
  readonly #group: GroupJobChanges
  #changes: JobChange[] = []
  #droppedEnd = 0
  #purgedEnd = 0
  /** The state's version after the last change, until that is saved. */
  #version: number | undefined

  constructor(state: SharePartition, group: GroupJobChanges) {
    this.#state = state
    this.#group = group
  }

  get isFull(): boolean {
    return this.#group.bytes >= throttleBytes
  }

  /** Applies acknowledgements to the share-partition, and returns the offsets for which they came too late. */
  acknowledgeAll(
    acks: readonly Acknowledgement[],
    holder: Holder,
    rules: ShareRules,
  ): readonly OffsetRange[] {
    const lost: OffsetRange[] = []
    for (const ack of acks)
      for (const range of this.#acknowledge(ack, holder, rules)) lost.push(range)
    return lost
  }

  #acknowledge(ack: Acknowledgement, holder: Holder, rules: ShareRules): readonly OffsetRange[] {
    const { type, report } = ack
    if (type === 'retry') {
      if (report?.successor !== undefined)
        this.#add({ offset: ack.first, event: 'retried', report })
      return this.#state.acknowledge(ack, holder, rules)
    }
    const isNotable =
      report !== undefined || type === 'reject' || (type === 'accept' && ack.deliveryCount !== 1)
    if (!isNotable && type !== 'discard') return this.#state.acknowledge(ack, holder, rules)
    const before = isNotable ? this.#state.openWithin(ack) : []
    const lost = this.#state.acknowledge(ack, holder, rules)
    if (type === 'discard') this.#noteDiscard(ack, before[0], lost.length > 0)
    else
      for (const range of before)
        if (!lost.some(({ first, last }) => first <= range.first && range.first <= last))
          this.#noteApplied(ack, range)
    return lost
  }

  /** Like the share-partition's method of this name. The records are noted as dead. */
  takeExhausted(): readonly ArchivedRange[] {
    const exhausted = this.#state.takeExhausted()
    for (const range of exhausted) this.noteExhausted(range)
    return exhausted
  }

  /** Notes records that have reached the delivery limit of Kafka's share consumers. */
  noteExhausted({ first, last, deliveryCount: attempts }: ArchivedRange): void {
    const report = { attempts, failure: 'the record reached share.delivery.count.limit' }
    for (let at: number = first; at <= last; at++)
      this.#add({ offset: offset(at), event: 'dead', report })
  }

  /** Returns what the next save must carry. */
  beginSave(): { readonly jobs?: JobChanges } {
    if (this.#version === undefined) return {}
    return {
      jobs: {
        changes: [...this.#changes],
        droppedEnd: this.#droppedEnd,
        purgedEnd: this.#purgedEnd,
      },
    }
  }

  /** Called when a save of the state with this version has succeeded. */
  completeSave(saved: JobChanges | undefined, version: number): void {
    if (saved === undefined) return
    this.#release(this.#changes.splice(0, saved.changes.length))
    if (version >= (this.#version ?? 0)) this.#version = undefined
  }

  /** Called when the claim has ended. The unsaved changes are lost together with the state that they describe. */
  end(): void {
    this.#release(this.#changes)
    this.#changes = []
  }

  #noteApplied(ack: Acknowledgement, range: Readonly<InFlightRange>): void {
    const { type, report } = ack
    const { first, last, deliveryCount } = range
    if (report === undefined && type === 'accept' && deliveryCount === 1) return
    const events = { accept: 'completed', reject: 'dead' } as const
    const event = isMove(ack)
      ? 'moved'
      : type === 'accept' || type === 'reject'
        ? events[type]
        : 'updated'
    // A late acknowledgement does not know of the deliveries that its expired lock has caused.
    const laterCount = deliveryCount - (ack.deliveryCount ?? deliveryCount)
    const full: JobReport = {
      ...(laterCount > 0 && { failure: `an attempt was repeated: ${lostLockFailure}` }),
      ...report,
      attempts:
        report?.attempts === undefined ? deliveryCount : report.attempts + Math.max(0, laterCount),
    }
    for (let at = first; at <= last; at++) this.#add({ offset: offset(at), event, report: full })
  }

  /** A record that was in no open range had either finished, or was beyond the cursor. */
  #noteDiscard(
    { first, last, report }: Acknowledgement,
    range: Readonly<InFlightRange> | undefined,
    wasFinished: boolean,
  ): void {
    if (report === undefined) {
      // Only a purge also ends the earlier jobs that have moved to the retry topic.
      if (first === 0) this.#purgedEnd = Math.max(this.#purgedEnd, last + 1)
      else this.#droppedEnd = Math.max(this.#droppedEnd, last + 1)
      this.#touch()
      return
    }
    const { phase = 'free', deliveryCount: attempts = 0, isDiscarded = false } = range ?? {}
    const isUnfinished = !wasFinished && !isDiscarded && (phase === 'free' || phase === 'held')
    const { job, continuesInFlow, hasEndedInFlow } = report
    const cancelledIn = phase === 'held' ? 'running' : attempts > 0 ? 'retrying' : 'waiting'
    this.#add({
      offset: first,
      event: 'cancelled',
      ...(isUnfinished && { cancelledIn }),
      report: {
        attempts,
        ...(job && { job }),
        ...(continuesInFlow && { continuesInFlow }),
        ...(hasEndedInFlow && { hasEndedInFlow }),
      },
    })
  }

  #add(change: JobChange): void {
    const { job } = change.report
    if (job !== undefined && !this.#group.isCurrent(job)) return
    if (this.#group.bytes < unsavedBytesMax) {
      this.#changes.push(change)
      this.#group.bytes += reportBytes(change.report)
    } else this.#droppedEnd = Math.max(this.#droppedEnd, change.offset + 1)
    this.#touch()
  }

  /** The coordinator ignores a save whose version it already has. */
  #touch(): void {
    this.#state.touch()
    this.#version = this.#state.version
  }

  #release(changes: readonly JobChange[]): void {
    for (const { report } of changes) this.#group.bytes -= reportBytes(report)
  }
}
