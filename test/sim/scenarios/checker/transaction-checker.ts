/**
 * Checks transactions by what read_committed consumers received, both during the run and in a final read. G1a to G1c
 * are Adya's isolation anomalies.
 *
 * - G1a AbortedRead: no consumer reads a record of an aborted transaction.
 * - G1b IntermediateRead: no consumer reads a record of a transaction before its commit was requested.
 * - G1c Cycle: no two transactions read from each other, directly or transitively.
 * - T1 Atomic: the final read has either all records of a transaction or none.
 * - T2 Fenced: once a producer has initialized a transactional ID, no request of an earlier producer takes effect.
 * - T6 StaysFenced: an instance gets no epoch after a newer instance with its transactional ID has got one.
 * - T4 ExactlyOnce: each input record has exactly one copy in the output.
 * - L1 NoLoss: the final read has the records of every transaction whose commit was acknowledged.
 * - L10 StableRead: a record that was read at an offset is at that offset in the final read.
 */
import {
  type PartitionName,
  type SeenRecord,
  type Violation,
} from '../../../../src/testkit/sim/history.ts'

/** One event of the history. Events are observed in order, and record values are unique. */
export type TransactionEvent =
  /** A record is sent in a transaction. */
  | { readonly type: 'wrote'; readonly transaction: string; readonly value: string }
  /** From now on, the transaction's commit may have been requested. */
  | { readonly type: 'ending'; readonly transaction: string }
  /** Recorded only when the outcome is certain: a transaction without this event may have ended in either way. */
  | {
      readonly type: 'ended'
      readonly transaction: string
      readonly outcome: 'committed' | 'aborted'
    }
  /** A read_committed consumer received records. `transaction` is set if it read them inside that transaction. */
  | {
      readonly type: 'got'
      readonly partition: PartitionName
      readonly records: readonly SeenRecord[]
      readonly transaction?: string
    }
  /** A record is being copied. The copy only counts if its transaction commits. */
  | { readonly type: 'copied'; readonly value: string; readonly copy: string }
  /** A producer initialized a transactional ID while the partitions had these high watermarks. */
  | ({
      readonly type: 'began'
      /** Identifies the producer instance. */
      readonly incarnationId: string
      readonly atMs: number
      readonly highWatermarks: ReadonlyMap<string, number>
    } & ProducerIncarnation)
  /** A broker accepted a producer's request: a write, an offset commit, or the end of a transaction. */
  | ({
      readonly type: 'acted'
      readonly sentAtMs: number
      readonly api: string
      /** For a write: the end offset according to the response. `partition` is a key of `highWatermarks`. */
      readonly written?: { readonly partition: string; readonly endOffset: number }
    } & ProducerIncarnation)
  /** The final read_committed read of a partition. */
  | {
      readonly type: 'read-at-last'
      readonly partition: PartitionName
      readonly records: readonly SeenRecord[]
    }

/** A transactional producer in one epoch. */
export interface ProducerIncarnation {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}

interface Transaction {
  readonly values: string[]
  /** The transactions whose records this one read. */
  readonly readFrom: Set<string>
  isEnding: boolean
  outcome: 'committed' | 'aborted' | undefined
}

type EventOf<T extends TransactionEvent['type']> = Extract<TransactionEvent, { readonly type: T }>

const violationCountMax = 20

export class TransactionChecker {
  readonly #transactions = new Map<string, Transaction>()
  readonly #writers = new Map<string, string>()
  readonly #copies = new Map<string, string[]>()
  readonly #reads = new Map<PartitionName, Map<number, string>>()
  readonly #finalReads = new Map<PartitionName, Map<number, string>>()
  readonly #initializations = new Map<string, EventOf<'began'>[]>()
  readonly #violations: Violation[] = []

  observe(event: TransactionEvent): void {
    switch (event.type) {
      case 'wrote':
        this.#transactionOf(event.transaction).values.push(event.value)
        this.#writers.set(event.value, event.transaction)
        return
      case 'ending':
        this.#transactionOf(event.transaction).isEnding = true
        return
      case 'ended':
        this.#transactionOf(event.transaction).outcome = event.outcome
        return
      case 'got':
        this.#onRead(event)
        return
      case 'copied':
        this.#copies.getOrInsert(event.value, []).push(event.copy)
        return
      case 'began':
        this.#initializations.set(event.transactionalId, [
          ...(this.#initializations.get(event.transactionalId) ?? []),
          event,
        ])
        return
      case 'acted':
        this.#onAccepted(event)
        return
      case 'read-at-last':
        this.#finalReads.set(event.partition, byOffset(event.records))
        return
    }
  }

  /**
   * Returns all violations. Call it after the last event. Every record in the `mustBeCopied` partitions needs a copy.
   */
  finish(mustBeCopied: ReadonlySet<PartitionName> = new Set()): readonly Violation[] {
    const present = new Set(
      [...this.#finalReads.values()].flatMap((records) => [...records.values()]),
    )
    for (const [name, { values, outcome }] of this.#transactions) {
      const found = values.filter((value) => present.has(value))
      const missing = values.find((value) => !present.has(value))
      if (outcome === 'aborted' && found.length > 0)
        this.#report('G1a', `${name} was aborted, but ${found.join()} is visible`)
      else if (found.length > 0 && missing !== undefined)
        this.#report('T1', `${name} is partly visible: ${found.join()} without ${missing}`)
      else if (outcome === 'committed' && missing !== undefined)
        this.#report('L1', `${name} was committed, but ${missing} is missing`)
    }
    for (const [partition, records] of this.#reads)
      for (const [offset, value] of records) {
        const found = this.#finalReads.get(partition)?.get(offset)
        if (this.#outcomeOf(value) === 'aborted')
          this.#report(
            'G1a',
            `${partition}@${offset} returned ${value}, whose transaction was aborted`,
          )
        else if (found !== value)
          this.#report('L10', `${partition}@${offset} was ${value} and is ${found ?? 'gone'}`)
      }
    for (const partition of mustBeCopied)
      for (const value of this.#finalReads.get(partition)?.values() ?? []) {
        const copies = (this.#copies.get(value) ?? []).filter((copy) => present.has(copy))
        if (copies.length !== 1)
          this.#report('T4', `${value} has ${copies.length} copies: ${copies.join()}`)
      }
    this.#checkCycles(present)
    for (const began of this.#initializations.values()) this.#checkStaysFenced(began)
    return this.#violations
  }

  #onRead({ partition, records, transaction }: EventOf<'got'>): void {
    const known = this.#reads.getOrInsertComputed(partition, () => new Map())
    for (const { offset, value } of records) {
      known.set(offset, value)
      const writer = this.#writers.get(value)
      if (writer === undefined) continue
      if (transaction !== undefined) this.#transactionOf(transaction).readFrom.add(writer)
      const { outcome, isEnding } = this.#transactionOf(writer)
      if (outcome !== 'aborted' && !isEnding)
        this.#report('G1b', `${partition}@${offset} returned ${value} while ${writer} was open`)
    }
  }

  #onAccepted(acted: EventOf<'acted'>): void {
    const { transactionalId, producerId, producerEpoch, sentAtMs, api } = acted
    const next = this.#initializations
      .get(transactionalId)
      ?.find(
        (began) =>
          began.producerId === producerId &&
          began.producerEpoch > producerEpoch &&
          began.atMs < sentAtMs &&
          !wasWrittenBefore(acted, began),
      )
    if (next !== undefined)
      this.#report(
        'T2',
        `a ${api} request of ${transactionalId} was accepted in epoch ${producerEpoch}, after epoch ${next.producerEpoch} had started`,
      )
  }

  /** Compares epochs instead of times, because responses may arrive in any order. */
  #checkStaysFenced(began: readonly EventOf<'began'>[]): void {
    for (const newer of began) {
      const others = began.filter(({ producerId, incarnationId }) => {
        return producerId === newer.producerId && incarnationId !== newer.incarnationId
      })
      const older = others.filter(({ producerEpoch }) => producerEpoch <= newer.producerEpoch)
      const revived = others.find(({ producerEpoch, incarnationId }) => {
        const wasFenced = older.some((one) => one.incarnationId === incarnationId)
        return wasFenced && producerEpoch >= newer.producerEpoch
      })
      if (revived === undefined) continue
      const message = `an instance of ${revived.transactionalId} was fenced in epoch ${newer.producerEpoch}, and got epoch ${revived.producerEpoch}`
      this.#report('T6', message)
    }
  }

  /** Searches the read-from graph of the committed transactions for a cycle. */
  #checkCycles(present: ReadonlySet<string>): void {
    const isCommitted = (name: string): boolean =>
      this.#transactions.get(name)?.values.some((value) => present.has(value)) === true
    const done = new Set<string>()
    for (const start of this.#transactions.keys()) {
      const path: { readonly name: string; readonly next: Iterator<string> }[] = []
      const enter = (name: string): void => {
        if (done.has(name) || !isCommitted(name)) return
        done.add(name)
        path.push({ name, next: this.#transactionOf(name).readFrom.values() })
      }
      enter(start)
      for (let last = path.at(-1); last !== undefined; last = path.at(-1)) {
        const next = last.next.next()
        if (next.done === true) {
          path.pop()
          continue
        }
        const { value } = next
        if (path.some(({ name }) => name === value) && value !== last.name) {
          const names = path.slice(path.findIndex(({ name }) => name === value))
          this.#report('G1c', `read cycle: ${names.map(({ name }) => name).join(' read from ')}`)
        } else enter(value)
      }
    }
  }

  #outcomeOf(value: string): Transaction['outcome'] {
    return this.#transactions.get(this.#writers.get(value) ?? '')?.outcome
  }

  #transactionOf(name: string): Transaction {
    return this.#transactions.getOrInsertComputed(name, () => ({
      values: [],
      readFrom: new Set(),
      isEnding: false,
      outcome: undefined,
    }))
  }

  #report(rule: string, message: string): void {
    if (this.#violations.length < violationCountMax) this.#violations.push({ rule, message })
  }
}

/**
 * Whether a write's records were already below the high watermark when the next producer started. If so, the request
 * was a retry and appended nothing. As in Kafka, a deposed leader that has not yet learned of the leader change or of
 * the marker responds with the offset of the first attempt.
 */
function wasWrittenBefore({ written }: EventOf<'acted'>, began: EventOf<'began'>): boolean {
  if (written === undefined) return false
  return written.endOffset <= (began.highWatermarks.get(written.partition) ?? 0)
}

function byOffset(records: readonly SeenRecord[]): Map<number, string> {
  return new Map(records.map(({ offset, value }) => [offset, value]))
}
