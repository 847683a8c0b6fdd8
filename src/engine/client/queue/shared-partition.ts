/**
 * A queue worker's state for one partition: the records that it holds, and the acknowledgements that it has yet to send
 * to the leader.
 */
import { type Offset } from '../../../base/id.ts'
import { type Acknowledgement, type OffsetRange } from '../../../core/api/share-groups.ts'
import { retryPauseMs } from '../../../core/client/retry-policy.ts'
import { type Job, type JobSource } from './job.ts'

type OpenAcknowledgement = { -readonly [Field in keyof Acknowledgement]: Acknowledgement[Field] }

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
  isPassedOver = false
  /** After a failure, the partition is omitted from requests until this time. */
  retryAtMs = 0
  /** Time of the first of the consecutive failures. */
  failingSinceMs = 0
  #failureCount = 0
  #words: OpenAcknowledgement[] = []
  /** The next request renews the locks of the records that were acquired at or before this time. */
  #renewsUntilMs: number | undefined

  constructor(source: JobSource<K, V>, from: 'earliest' | 'latest') {
    this.source = source
    this.from = from
  }

  get hasWords(): boolean {
    return this.#words.length > 0 || this.#renewsUntilMs !== undefined
  }

  /** Queues an acknowledgement. Identical acknowledgements of adjacent offsets are merged into one range. */
  say(word: Acknowledgement): void {
    append(this.#words, word)
  }

  /** Schedules a lock renewal for the records that were acquired at or before `acquiredAtMs`. */
  renew(takenAtMs: number): void {
    for (const job of this.held.values()) {
      if (job.takenAtMs > takenAtMs) continue
      this.#renewsUntilMs = takenAtMs
      return
    }
  }

  /** Takes the acknowledgements for a request. The caller must then call `onAcknowledged` or `failed`. */
  takeWords(): readonly Acknowledgement[] {
    const words = this.#words
    const untilMs = this.#renewsUntilMs
    this.#words = []
    this.#renewsUntilMs = undefined
    if (untilMs === undefined) return words
    for (const [at, { takenAtMs, deliveryCount }] of this.held)
      if (takenAtMs <= untilMs) append(words, { first: at, last: at, type: 'renew', deliveryCount })
    return words
  }

  /**
   * Called when the leader has accepted the acknowledgements. Drops and returns the records whose locks it could not
   * renew.
   */
  onAcknowledged(
    words: readonly Acknowledgement[],
    lost: readonly OffsetRange[],
  ): readonly Job<K, V>[] {
    this.reached()
    if (lost.length === 0) return []
    const gone = [...this.held.values()].filter(({ record: { offset }, deliveryCount }) => {
      const covers = ({ first, last }: OffsetRange): boolean => first <= offset && offset <= last
      const about = lost.some(covers) ? words.filter(covers) : []
      // An acknowledgement of an earlier delivery of the same record says nothing about this delivery.
      return (
        about.length === 1 && about[0]?.type === 'renew' && about[0].deliveryCount === deliveryCount
      )
    })
    for (const { record } of gone) this.held.delete(record.offset)
    return gone
  }

  /** Called when the leader has responded for this partition. */
  reached(): void {
    this.#failureCount = 0
  }

  /**
   * Called when a request has failed. Its acknowledgements are resent, which is harmless if they were already applied.
   */
  failed(
    words: readonly Acknowledgement[],
    at: { readonly nowMs: number; readonly chance: number },
  ): void {
    if (this.#failureCount === 0) this.failingSinceMs = at.nowMs
    this.retryAtMs = at.nowMs + retryPauseMs(this.#failureCount++, at.chance)
    const kept = words.filter(({ type }) => type !== 'renew')
    this.#words = [...kept, ...this.#words]
    if (kept.length < words.length) this.renew(at.nowMs)
  }
}

function append(words: OpenAcknowledgement[], word: Acknowledgement): void {
  const before = words.at(-1)
  const isSame =
    before?.type === word.type &&
    before.deliveryCount === word.deliveryCount &&
    before.waitMs === word.waitMs
  if (isSame && before.last + 1 === word.first) before.last = word.last
  else words.push({ ...word })
}
