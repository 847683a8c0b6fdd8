/**
 * Checks a history of sends and reads against these invariants, event by event and in linear time:
 *
 * - L1 NoLoss: an acknowledged value is in the final read at exactly its offset.
 * - L2 OneValuePerOffset: no two observations give different values for one offset.
 * - L3 UniqueDense: the offsets of a final read increase by one.
 * - L4 NoInvention: every value that is read was sent, and its send did not definitely fail.
 * - L5 ProducerOrder: the first occurrences of one producer's acknowledged values are in send order. (Without
 *   idempotence a retry may duplicate a value, and a send with an unknown outcome may be appended late.)
 * - L6 NoDuplicate: a value from an idempotent producer is in the final read at most once.
 * - L7 RealTime: a send that started after another completed has the higher offset.
 * - L8 ConsumerMonotone: a consumer neither skips nor repeats records.
 * - L9 NoDirtyRead: a consumer receives nothing at or above the high watermark.
 * - L10 StableRead: every consumed record is in the final read.
 *
 * Records may be missing from the start of a partition only up to the offset of a `deletion-due` event, whatever a
 * replica reports as its log start offset. A consumer may then skip ahead to that offset.
 *
 * In a compacted partition, L1, L3, L8 and L10 allow for the records that compaction may remove (`CompactionModel`). In
 * return, a consumer must have received every record below its position that compaction could not remove.
 */
import { CompactionModel } from './compaction-model.ts'
import {
  type HistoryEvent,
  type KeyedSend,
  type PartitionName,
  type SeenRecord,
  type Violation,
} from '../../../../src/testkit/sim/history.ts'

interface Send {
  readonly value: string
  readonly producer: string
  readonly partition: PartitionName
  readonly order: number
  readonly isIdempotent: boolean
  readonly keyed: KeyedSend | undefined
  /** The highest offset that was acknowledged in the partition when this send started, or -1. */
  readonly floorOffset: number
  outcome: 'open' | 'ok' | 'fail' | 'info'
  offset: number
}

interface PartitionState {
  readonly sends: Send[]
  readonly values: Map<number, string>
  readonly consumed: Set<number>
  acknowledgedOffset: number
  /** Records below this offset may have been deleted. */
  deletedTo: number
  isRead: boolean
  isCompacted: boolean
}

type EventOf<T extends HistoryEvent['type']> = Extract<HistoryEvent, { readonly type: T }>

/** Limit on the violations that are kept. Later ones usually repeat the first. */
const violationCountMax = 20

export class HistoryChecker {
  readonly #sends = new Map<string, Send>()
  readonly #partitions = new Map<PartitionName, PartitionState>()
  readonly #positions = new Map<string, number>()
  readonly #violations: Violation[] = []
  #okCount = 0
  #infoCount = 0
  #failCount = 0
  #readCount = 0
  readonly #keepsTombstones: boolean

  /** `keepsTombstones` means that compaction removes no tombstone before the history ends. */
  constructor(options: { readonly keepsTombstones: boolean } = { keepsTombstones: true }) {
    this.#keepsTombstones = options.keepsTombstones
  }

  /** Returns the violations found so far. */
  violations(): readonly Violation[] {
    return this.#violations
  }

  /** Returns the number of sends by outcome, and the number of records read. */
  counts(): {
    readonly ok: number
    readonly info: number
    readonly fail: number
    readonly read: number
  } {
    return {
      ok: this.#okCount,
      info: this.#infoCount,
      fail: this.#failCount,
      read: this.#readCount,
    }
  }

  /** Returns the offset below which the partition's records may have been deleted. */
  deletedTo(partition: PartitionName): number {
    return this.#partitions.get(partition)?.deletedTo ?? 0
  }

  observe(event: HistoryEvent): void {
    switch (event.type) {
      case 'send-invoked':
        this.#onSend(event)
        return
      case 'send-ok':
        this.#onAcknowledged(event)
        return
      case 'send-fail':
        this.#failCount += 1
        this.#setOutcome(event.value, 'fail')
        return
      case 'send-info':
        this.#infoCount += 1
        this.#setOutcome(event.value, 'info')
        return
      case 'deletion-due': {
        const state = this.#stateOf(event.partition)
        state.deletedTo = Math.max(state.deletedTo, event.before)
        return
      }
      case 'assigned':
        this.#positions.set(`${event.consumer} ${event.partition}`, event.offset)
        return
      case 'polled':
        this.#onPoll(event)
        return
      case 'final-read':
        this.#onFinalRead(event)
        return
    }
  }

  /**
   * Returns all violations. Call it after the last event: every partition with acknowledged or consumed records must
   * have had a final read.
   */
  finish(): readonly Violation[] {
    for (const [partition, state] of this.#partitions)
      if (!state.isRead && (state.acknowledgedOffset >= 0 || state.consumed.size > 0))
        this.#report('L1', `${partition} had no final read`)
    return this.#violations
  }

  #onSend(event: EventOf<'send-invoked'>): void {
    const { producer, partition, order, isIdempotent, keyed } = event
    const state = this.#stateOf(partition)
    if (keyed !== undefined) state.isCompacted = true
    const send: Send = {
      value: event.value,
      producer,
      partition,
      order,
      isIdempotent,
      keyed,
      floorOffset: state.acknowledgedOffset,
      outcome: 'open',
      offset: -1,
    }
    this.#sends.set(event.value, send)
    state.sends.push(send)
  }

  #onAcknowledged(event: EventOf<'send-ok'>): void {
    const send = this.#setOutcome(event.value, 'ok')
    this.#okCount += 1
    if (send === undefined) return
    send.offset = event.offset
    const state = this.#stateOf(send.partition)
    if (event.offset <= send.floorOffset)
      this.#report(
        'L7',
        `${event.value} at ${send.partition}@${event.offset} was sent after @${send.floorOffset} was acknowledged`,
      )
    state.acknowledgedOffset = Math.max(state.acknowledgedOffset, event.offset)
    this.#recordValue(send.partition, { offset: event.offset, value: event.value })
  }

  #setOutcome(value: string, outcome: Send['outcome']): Send | undefined {
    const send = this.#sends.get(value)
    if (send !== undefined) send.outcome = outcome
    return send
  }

  #onPoll(event: EventOf<'polled'>): void {
    const key = `${event.consumer} ${event.partition}`
    const state = this.#stateOf(event.partition)
    for (const record of event.records) {
      const expected = this.#positions.get(key)
      const maySkip = state.isCompacted || record.offset <= state.deletedTo
      const isNext = maySkip
        ? record.offset >= (expected ?? 0)
        : record.offset === (expected ?? record.offset)
      if (!isNext)
        this.#report('L8', `${key} received @${record.offset}, expected @${expected ?? 0}`)
      this.#positions.set(key, record.offset + 1)
      if (event.highWatermark !== undefined && record.offset >= event.highWatermark)
        this.#report(
          'L9',
          `${key} received @${record.offset}, but the high watermark is ${event.highWatermark}`,
        )
      this.#read(event.partition, record)
      state.consumed.add(record.offset)
    }
  }

  #onFinalRead(event: EventOf<'final-read'>): void {
    const { partition, records, logStartOffset } = event
    const state = this.#stateOf(partition)
    state.isRead = true
    if (logStartOffset > state.deletedTo)
      this.#report(
        'L1',
        `${partition} starts at @${logStartOffset}, but deletion was only due up to @${state.deletedTo}`,
      )
    let expected = logStartOffset
    for (const record of records) {
      if (state.isCompacted ? record.offset < expected : record.offset !== expected)
        this.#report('L3', `${partition} has @${record.offset}, expected @${expected}`)
      expected = record.offset + 1
      this.#read(partition, record)
    }
    const present = new Map(records.map((record) => [record.offset, record.value]))
    const compaction = this.#compactionModel(event)
    this.#checkLoss(event, present, compaction)
    this.#checkOrder(event)
    this.#checkDuplicates(event)
    for (const offset of state.consumed) {
      if (offset < state.deletedTo || present.has(offset)) continue
      if (compaction.mayBeRemoved(this.#sends.get(state.values.get(offset) ?? ''), offset)) continue
      this.#report('L10', `${partition}@${offset} was consumed, but is missing from the final read`)
    }
    if (!state.isCompacted) return
    let consumedTo = -1
    for (const offset of state.consumed) consumedTo = Math.max(consumedTo, offset)
    for (const { offset, value } of records) {
      if (offset >= consumedTo || state.consumed.has(offset)) continue
      // Replicas compact independently, so the replica that served the consumer may already have removed the record.
      if (compaction.mayBeRemoved(this.#sends.get(value), offset)) continue
      this.#report(
        'L8',
        `${partition}@${offset} was skipped by a consumer that read to @${consumedTo}`,
      )
    }
  }

  #compactionModel({ partition, records }: EventOf<'final-read'>): CompactionModel {
    const { sends, isCompacted } = this.#stateOf(partition)
    const keyed = isCompacted ? sends.map((send) => [send.value, send] as const) : []
    return new CompactionModel(isCompacted ? records : [], new Map(keyed), this.#keepsTombstones)
  }

  #checkLoss(
    event: EventOf<'final-read'>,
    present: ReadonlyMap<number, string>,
    compaction: CompactionModel,
  ): void {
    const { deletedTo, sends } = this.#stateOf(event.partition)
    for (const send of sends) {
      const { value } = send
      if (send.outcome !== 'ok' || present.get(send.offset) === value) continue
      if (send.offset < deletedTo && !present.has(send.offset)) continue
      if (!present.has(send.offset) && compaction.mayBeRemoved(send, send.offset)) continue
      const found = present.get(send.offset) ?? 'nothing'
      this.#report(
        'L1',
        `${value} was acknowledged at ${event.partition}@${send.offset}, which holds ${found}`,
      )
    }
  }

  #checkDuplicates({ partition, records }: EventOf<'final-read'>): void {
    const offsets = new Map<string, number>()
    for (const { offset, value } of records) {
      const before = offsets.get(value)
      if (before === undefined) offsets.set(value, offset)
      else if (this.#sends.get(value)?.isIdempotent === true)
        this.#report('L6', `${partition} has ${value} at @${before} and at @${offset}`)
    }
  }

  #checkOrder(event: EventOf<'final-read'>): void {
    // If a value was written twice, compaction or deletion may have removed the first occurrence.
    const { isCompacted, deletedTo } = this.#stateOf(event.partition)
    const seen = new Set<string>()
    const latest = new Map<string, number>()
    for (const { value } of event.records) {
      const send = this.#sends.get(value)
      if (send?.outcome !== 'ok' || seen.has(value)) continue
      if ((isCompacted || deletedTo > 0) && !send.isIdempotent) continue
      seen.add(value)
      const before = latest.get(send.producer) ?? -1
      if (send.order < before)
        this.#report(
          'L5',
          `${event.partition}: ${value}, send ${send.order} of ${send.producer}, follows its send ${before}`,
        )
      latest.set(send.producer, Math.max(before, send.order))
    }
  }

  #read(partition: PartitionName, record: SeenRecord): void {
    this.#readCount += 1
    const send = this.#sends.get(record.value)
    const where = `${partition}@${record.offset}`
    if (send === undefined)
      this.#report('L4', `${where} holds ${record.value}, which was never sent`)
    else if (send.outcome === 'fail')
      this.#report('L4', `${where} holds ${record.value}, whose send definitely failed`)
    else if (send.partition !== partition)
      this.#report('L4', `${where} holds ${record.value}, sent to ${send.partition}`)
    this.#recordValue(partition, record)
  }

  #recordValue(partition: PartitionName, record: SeenRecord): void {
    const { values } = this.#stateOf(partition)
    const before = values.get(record.offset)
    if (before === undefined) values.set(record.offset, record.value)
    else if (before !== record.value)
      this.#report('L2', `${partition}@${record.offset} was ${before} and is ${record.value}`)
  }

  #stateOf(partition: PartitionName): PartitionState {
    return this.#partitions.getOrInsertComputed(partition, () => ({
      sends: [],
      values: new Map(),
      consumed: new Set(),
      acknowledgedOffset: -1,
      deletedTo: 0,
      isRead: false,
      isCompacted: false,
    }))
  }

  #report(rule: string, message: string): void {
    if (this.#violations.length < violationCountMax) this.#violations.push({ rule, message })
  }
}
