/**
 * A queue worker's state for one partition: the records that it holds, and the acknowledgements that it has yet to send
 * to the leader.
 */
import { type Offset } from '../../../base/id.ts'
import { type Acknowledgement, type OffsetRange } from '../../../core/api/share-groups.ts'
import { retryBackoffMs } from '../../../core/client/retry-policy.ts'
import { type Job, type JobSource } from './job.ts'

type PendingAcknowledgement = { -readonly [Field in keyof Acknowledgement]: Acknowledgement[Field] }

export class SharedPartition<K, V> {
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
  /** After a failure, the partition is omitted from requests until this time. */
  retryAtMs = 0
  /** Time of the first of the consecutive failures. */
  failingSinceMs = 0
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
      this.#renewsUntilMs = acquiredAtMs
      return
    }
  }

  /** Takes the acknowledgements for a request. The caller must then call `onAcknowledged` or `failed`. */
  takeAcks(): readonly Acknowledgement[] {
    const acks = this.#acks
    const untilMs = this.#renewsUntilMs
    this.#acks = []
    this.#renewsUntilMs = undefined
    if (untilMs === undefined) return acks
    for (const [at, { acquiredAtMs, deliveryCount }] of this.held)
      if (acquiredAtMs <= untilMs)
        append(acks, { first: at, last: at, type: 'renew', deliveryCount })
    return acks
  }

  /**
   * Called when the leader has accepted the acknowledgements. Drops and returns the records whose locks it could not
   * renew.
   */
  onAcknowledged(
    acks: readonly Acknowledgement[],
    lost: readonly OffsetRange[],
  ): readonly Job<K, V>[] {
    this.onResponse()
    if (lost.length === 0) return []
    const gone = [...this.held.values()].filter(({ record: { offset }, deliveryCount }) => {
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

  /**
   * Called when a request has failed. Its acknowledgements are resent, which is harmless if they were already applied.
   */
  failed(
    acks: readonly Acknowledgement[],
    at: { readonly nowMs: number; readonly chance: number },
  ): void {
    if (this.#failureCount === 0) this.failingSinceMs = at.nowMs
    this.retryAtMs = at.nowMs + retryBackoffMs(this.#failureCount++, at.chance)
    const kept = acks.filter(({ type }) => type !== 'renew')
    this.#acks = [...kept, ...this.#acks]
    if (kept.length < acks.length) this.renew(at.nowMs)
  }
}

function append(acks: PendingAcknowledgement[], ack: Acknowledgement): void {
  const previous = acks.at(-1)
  const isSame =
    previous?.type === ack.type &&
    previous.deliveryCount === ack.deliveryCount &&
    previous.waitMs === ack.waitMs
  if (isSame && previous.last + 1 === ack.first) previous.last = ack.last
  else acks.push({ ...ack })
}
