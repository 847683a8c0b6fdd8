/** The records that a worker holds of one partition, and what it has still to tell the partition's leader about them. */
import { type Offset } from '../../../base/id.ts'
import { type Acknowledgement, type OffsetRange } from '../../../core/api/share-groups.ts'
import { retryPauseMs } from '../../../core/client/retry-policy.ts'
import { type Job, type JobSource } from './job.ts'

type OpenAcknowledgement = { -readonly [Field in keyof Acknowledgement]: Acknowledgement[Field] }

export class SharedPartition<K, V> {
  readonly source: JobSource<K, V>
  readonly from: 'earliest' | 'latest'
  readonly held = new Map<Offset, Job<K, V>>()
  /** A request with its words is on its way. One at a time, so that they arrive in order. */
  isTelling = false
  /** The worker has handed a record of it back unbegun, and not asked for it since. */
  isPassedOver = false
  /** After a failure the partition is left out of requests until then. */
  retryAtMs = 0
  /** When the failures in a row began. */
  failingSinceMs = 0
  #failureCount = 0
  #words: OpenAcknowledgement[] = []
  /** The locks of records that were taken until then are renewed with the next words. */
  #renewsUntilMs: number | undefined

  constructor(source: JobSource<K, V>, from: 'earliest' | 'latest') {
    this.source = source
    this.from = from
  }

  get hasWords(): boolean {
    return this.#words.length > 0 || this.#renewsUntilMs !== undefined
  }

  /** Notes a word for the leader. Neighbours with the same word share one. */
  say(word: Acknowledgement): void {
    append(this.#words, word)
  }

  /** Has the locks renewed of the records that were taken until `takenAtMs`. */
  renew(takenAtMs: number): void {
    for (const job of this.held.values()) {
      if (job.takenAtMs > takenAtMs) continue
      this.#renewsUntilMs = takenAtMs
      return
    }
  }

  /** The words for a request. `answered` or `failed` follows. */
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

  /** The leader has taken the words. Returns the records whose locks it could not renew; they are not held any more. */
  answered(words: readonly Acknowledgement[], lost: readonly OffsetRange[]): readonly Job<K, V>[] {
    this.reached()
    if (lost.length === 0) return []
    const gone = [...this.held.values()].filter(({ record: { offset }, deliveryCount }) => {
      const covers = ({ first, last }: OffsetRange): boolean => first <= offset && offset <= last
      const about = lost.some(covers) ? words.filter(covers) : []
      // A word about an earlier delivery of the same record says nothing about this one.
      return (
        about.length === 1 && about[0]?.type === 'renew' && about[0].deliveryCount === deliveryCount
      )
    })
    for (const { record } of gone) this.held.delete(record.offset)
    return gone
  }

  /** The leader has answered for the partition. */
  reached(): void {
    this.#failureCount = 0
  }

  /** A request has failed. Its words are said again, which does no harm if they were taken. */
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
