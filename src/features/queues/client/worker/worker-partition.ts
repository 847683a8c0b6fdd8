/**
 * A queue worker's state for one partition: the records that it holds, and the acknowledgements that it has yet to send
 * to the leader.
 */
import { offset as offsetOf, type Offset } from '../../../../base/id.ts'
import { type JobReport, reportBytes } from '../../core/api/jobs.ts'
import { type Acknowledgement, type OffsetRange } from '../../core/api/share-groups.ts'
import { retryBackoffMs } from '../../../../client/core/retry-policy.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type Job, type JobSource } from './job.ts'

type PendingAcknowledgement = { -readonly [Field in keyof Acknowledgement]: Acknowledgement[Field] }

export class WorkerPartition<K, V> {
  readonly source: JobSource<K, V>
  readonly from: 'earliest' | 'latest'
  readonly held = new Map<Offset, Job<K, V>>()
  /**
   * True while an acknowledgement request is in flight. There is only one at a time, so acknowledgements arrive in
   * order.
   */
  isAcknowledging = false
  /** True if the worker has returned an unstarted record of this partition and has not fetched from it since. */
  isSkipped = false
  /** True once the leader has said that the group is ordered by key. */
  isOrdered = false
  /** After a failure, the partition is omitted from requests until this time. */
  retryAtMs = 0
  /** Time of the first of the consecutive failures. */
  failingSinceMs = 0
  /**
   * True from a failed `return` until the leader has confirmed all returns. The failed one may have been applied, and
   * the next delivery of its record then has the same delivery count, so the resent one would unlock that delivery.
   * The partition is therefore not fetched meanwhile.
   */
  isResendingReturns = false
  /** Increases whenever a `return` fails. The records of a fetch that was in flight at that time must not start. */
  returnFailureCount = 0
  #failureCount = 0
  #acks: PendingAcknowledgement[] = []
  /** The next request renews the locks of the records that were acquired at or before this time. */
  #renewsUntilMs: number | undefined

  constructor(source: JobSource<K, V>, from: 'earliest' | 'latest') {
    this.source = source
    this.from = from
  }

  get hasPendingAcks(): boolean {
    return this.#acks.length > 0 || this.#renewsUntilMs !== undefined
  }

  /** Queues an acknowledgement. Identical acknowledgements of adjacent offsets are merged into one range. */
  addAck(ack: Acknowledgement): void {
    append(this.#acks, ack)
  }

  /** Schedules a lock renewal for the records that were acquired at or before `acquiredAtMs`. */
  renew(acquiredAtMs: number): void {
    for (const job of this.held.values()) {
      if (job.acquiredAtMs > acquiredAtMs) continue
      this.#renewsUntilMs = Math.max(this.#renewsUntilMs ?? acquiredAtMs, acquiredAtMs)
      return
    }
  }

  /**
   * Takes the acknowledgements for a request, with reports of about `bytesMax` at most. The caller must then call
   * `onAcknowledged` or `failed`.
   */
  takeAcks(bytesMax: number): readonly Acknowledgement[] {
    let bytes = 0
    const end = this.#acks.findIndex(
      ({ report }) => report !== undefined && (bytes += reportBytes(report)) > bytesMax,
    )
    const acks = this.#acks.splice(0, end < 0 ? this.#acks.length : end + 1)
    const untilMs = this.#renewsUntilMs
    this.#renewsUntilMs = undefined
    if (untilMs === undefined) return acks
    // Renewals have their own allowance, so that a stream of results does not hold back progress.
    bytes = 0
    for (const [at, job] of this.held) {
      if (job.acquiredAtMs > untilMs) continue
      const renewal = {
        first: at,
        last: at,
        type: 'renew',
        deliveryCount: job.deliveryCount,
      } as const
      const report = bytes < bytesMax ? job.report : undefined
      append(acks, report === undefined ? renewal : { ...renewal, report })
      if (report === undefined) continue
      bytes += reportBytes(report)
      job.report = undefined
    }
    return acks
  }

  /**
   * Called when the leader has accepted the acknowledgements. Drops and returns the records whose locks it could not
   * renew. A discarded record is aborted, but stays held until its handler ends.
   */
  onAcknowledged(
    acks: readonly Acknowledgement[],
    { lost = [], discarded = [] }: Partial<Record<'lost' | 'discarded', readonly OffsetRange[]>>,
  ): readonly Job<K, V>[] {
    this.onResponse()
    this.isResendingReturns &&= this.#acks.some(isReturn)
    for (const job of this.#reportedBy(acks).keys()) job.isReported = true
    if (lost.length === 0) return []
    const cancelled = new Set(
      discarded.length === 0
        ? []
        : [...this.held.values()].filter(({ record: { offset } }) =>
            discarded.some(({ first, last }) => first <= offset && offset <= last),
          ),
    )
    for (const job of cancelled)
      if (!job.isAborted()) job.abort(new SluiceError('JOB_CANCELLED', 'the job was cancelled'))
    const gone = [...this.held.values()].filter((job) => {
      if (cancelled.has(job)) return false
      const {
        record: { offset },
        deliveryCount,
      } = job
      const covers = ({ first, last }: OffsetRange): boolean => first <= offset && offset <= last
      const matching = lost.some(covers)
        ? acks.filter((ack) => covers(ack) && ack.type !== 'start')
        : []
      // An acknowledgement of an earlier delivery of the same record says nothing about this delivery.
      return (
        matching.length === 1 &&
        matching[0]?.type === 'renew' &&
        matching[0].deliveryCount === deliveryCount
      )
    })
    for (const { record } of gone) this.held.delete(record.offset)
    return gone
  }

  /** Called when the leader has responded for this partition. */
  onResponse(): void {
    this.#failureCount = 0
  }

  /** Called when a request has failed. Its acknowledgements are resent, although they may have been applied. */
  failed(
    acks: readonly Acknowledgement[],
    at: { readonly nowMs: number; readonly chance: number },
  ): void {
    if (this.#failureCount === 0) this.failingSinceMs = at.nowMs
    this.retryAtMs = at.nowMs + retryBackoffMs(this.#failureCount++, at.chance)
    const kept = acks.filter(({ type }) => type !== 'renew')
    const resent = this.#withoutAppliedReturns(kept)
    if (resent.some(isReturn)) {
      this.isResendingReturns = true
      this.returnFailureCount += 1
    }
    this.#acks = [...resent, ...this.#acks]
    if (kept.length < acks.length) this.renew(at.nowMs)
    for (const [job, report] of this.#reportedBy(acks)) job.report ??= report
  }

  /** Omits the returns of records that the worker has received again since it sent them. */
  #withoutAppliedReturns(acks: readonly Acknowledgement[]): readonly Acknowledgement[] {
    if (!acks.some(isReturn)) return acks
    const received = new Set([...this.held.keys(), ...this.#acks.flatMap(offsetsOf)])
    const kept: PendingAcknowledgement[] = []
    for (const ack of acks) {
      if (!isReturn(ack)) kept.push(ack)
      const returned = isReturn(ack) ? offsetsOf(ack).filter((at) => !received.has(at)) : []
      for (const at of returned) append(kept, { ...ack, first: at, last: at })
    }
    return kept
  }

  /** The held records whose renewals have a report. */
  #reportedBy(acks: readonly Acknowledgement[]): ReadonlyMap<Job<K, V>, JobReport> {
    const reports = new Map<Job<K, V>, JobReport>()
    for (const { type, first, report } of acks) {
      const job = type === 'renew' && report !== undefined ? this.held.get(first) : undefined
      if (job !== undefined && report !== undefined) reports.set(job, report)
    }
    return reports
  }
}

function isReturn({ type }: Acknowledgement): boolean {
  return type === 'return'
}

function offsetsOf({ first, last }: OffsetRange): readonly Offset[] {
  return Array.from({ length: last - first + 1 }, (_, index) => offsetOf(first + index))
}

function append(acks: PendingAcknowledgement[], ack: Acknowledgement): void {
  const previous = acks.at(-1)
  const isSame =
    previous?.type === ack.type &&
    previous.deliveryCount === ack.deliveryCount &&
    previous.waitMs === ack.waitMs &&
    (previous.report ?? ack.report) === undefined
  if (isSame && previous.last + 1 === ack.first) previous.last = ack.last
  else acks.push({ ...ack })
}
