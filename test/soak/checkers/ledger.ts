/**
 * Accounts for every record of a topic while the run continues. Each partition has one writer, which numbers its
 * records. A cursor compares what one reader receives with those writes. The rules have the labels of the simulator's
 * history checker, but the ledger forgets records after `memoryMs`, so its size does not depend on the run's length.
 */
import { present } from '../../../src/base/assert.ts'

export type Violate = (rule: string, message: string) => void

export type Outcome = 'acknowledged' | 'rejected' | 'unknown'

/** How long a checker remembers a record or a job. Every reader must be faster, and every retention shorter. */
export const memoryMs = 15 * 60_000

/** One send or one transaction. A reader may see or miss its records before the writer learns the outcome. */
export class Write {
  readonly #violate: Violate
  #outcome: Outcome | undefined
  #read: { readonly entry: Entry; readonly what: string } | undefined
  #missing: { readonly entry: Entry; readonly what: string } | undefined
  #isReported = false

  constructor(violate: Violate) {
    this.#violate = violate
  }

  get outcome(): Outcome | undefined {
    return this.#outcome
  }

  settle(outcome: Outcome): void {
    this.#outcome = outcome
    this.#check()
  }

  noteRead(entry: Entry, what: string): void {
    this.#read ??= { entry, what }
    this.#check()
  }

  noteMissing(entry: Entry, what: string): void {
    this.#missing ??= { entry, what }
    this.#check()
  }

  #check(): void {
    const [read, missing] = [this.#read, this.#missing]
    if (this.#outcome === 'rejected' && read !== undefined)
      this.#report('L4', `${read.what}, which was rejected or aborted`)
    else if (this.#outcome === 'acknowledged' && missing !== undefined)
      this.#report('L1', `${missing.what}, which was acknowledged`)
    else if (read !== undefined && missing !== undefined && read.entry !== missing.entry)
      this.#report('T1', `a transaction is only partly visible: ${read.what}, but ${missing.what}`)
  }

  #report(rule: string, message: string): void {
    if (!this.#isReported) this.#violate(rule, message)
    this.#isReported = true
  }
}

/** One record. Its offset is known from its acknowledgement or from the first read. */
interface Entry {
  readonly write: Write
  readonly sentAtMs: number
  offset?: number
}

interface PartitionLedger {
  /** The number of the first entry that is still remembered. */
  first: number
  readonly entries: Entry[]
}

export interface LedgerOptions {
  readonly topic: string
  readonly partitionCount: number
  /** The age at which a record may disappear. */
  readonly retentionMs: number
  readonly paddingBytes?: number
  /** The writer is not idempotent, so a retry may append a record again. */
  readonly mayDuplicate?: boolean
}

export interface CursorOptions {
  /** A consumer group may receive an offset again after a rebalance. */
  readonly mayRedeliver?: boolean
  /** The reader receives copies of the records from another topic, which has other offsets. */
  readonly isCopy?: boolean
  /** The reader starts at the oldest retained record, instead of following the writer. */
  readonly isScan?: boolean
  /** Overrides the topic's retention. */
  readonly retentionMs?: number
}

export interface ReadRecord {
  readonly offset: number
  readonly value: string
  /** Absent for a copy. */
  readonly partition?: number
}

export class Ledger {
  readonly options: LedgerOptions
  readonly partitions: readonly PartitionLedger[]
  readonly violate: Violate
  readonly nowMs: () => number

  constructor(options: LedgerOptions, violate: Violate, nowMs: () => number = Date.now) {
    this.options = options
    this.partitions = Array.from({ length: options.partitionCount }, () => ({
      first: 0,
      entries: [],
    }))
    this.violate = violate
    this.nowMs = nowMs
  }

  /** Registers the next record of a partition, before it is sent. */
  add(partition: number, write: Write): { readonly value: string; readonly entry: Entry } {
    const log = present(this.partitions[partition], 'a partition of the topic')
    const sentAtMs = this.nowMs()
    const expiredCount = log.entries.findIndex((entry) => sentAtMs - entry.sentAtMs < memoryMs)
    log.first += log.entries.splice(0, expiredCount < 0 ? Infinity : expiredCount).length
    const entry = { write, sentAtMs }
    const value = this.valueOf(partition, log.first + log.entries.length)
    log.entries.push(entry)
    return { value, entry }
  }

  /** Notes a record's offset. Returns false, and reports it, if the record is already known at another offset. */
  locate(entry: Entry, offset: number, what: string): boolean {
    if ((entry.offset ??= offset) === offset) return true
    this.violate('L6', `${what}, but the record is also at offset ${entry.offset}`)
    return false
  }

  /** Every byte of a value follows from its partition and number, so a reader detects any change. */
  valueOf(partition: number, number: number): string {
    const padding = ''.padEnd(this.options.paddingBytes ?? 0, `${number.toString(36)}-`)
    return `${partition} ${number} ${padding}`
  }
}

/** The position of one reader in every partition of a ledger. */
export class Cursor {
  readonly name: string
  readonly #ledger: Ledger
  readonly #options: CursorOptions
  /** Per partition, the number of the next record and the highest offset so far. */
  readonly #positions: readonly { next: number; offset: number }[]

  constructor(name: string, ledger: Ledger, options: CursorOptions = {}) {
    this.name = name
    this.#ledger = ledger
    this.#options = options
    this.#positions = ledger.partitions.map(() => ({ next: 0, offset: -1 }))
  }

  /** The number of the next record of each partition. */
  positions(): readonly number[] {
    return this.#positions.map(({ next }) => next)
  }

  see({ value, offset, partition: readFrom }: ReadRecord): void {
    const ledger = this.#ledger
    const { violate, options } = ledger
    const [partition = -1, number = -1] = value.split(' ', 2).map(Number)
    const [log, position] = [ledger.partitions[partition], this.#positions[partition]]
    const what = `${this.name} read ${this.#nameOf(partition, number)} at offset ${offset}`
    const isSent = log !== undefined && number >= 0 && number < log.first + log.entries.length
    const isIntact = value === ledger.valueOf(partition, number)
    if (!isSent || !isIntact || position === undefined || (readFrom ?? partition) !== partition) {
      violate('L4', `${this.name} read a value that was not sent: ${value.slice(0, 60)}`)
      return
    }
    const isRedelivered = offset <= position.offset
    position.offset = Math.max(offset, position.offset)
    if (isRedelivered && this.#options.mayRedeliver !== true)
      violate('L8', `${what}, after it had reached offset ${position.offset}`)
    const entry = log.entries[number - log.first]
    if (entry === undefined) {
      if (this.#options.isScan !== true) violate('L5', `${what}, long after it was sent`)
      return
    }
    if (this.#hasOffsets() && !ledger.locate(entry, offset, what)) return
    // A send with an unknown outcome may be appended late.
    const mayBeLate = options.mayDuplicate === true || entry.write.outcome === 'unknown'
    if (number < position.next && !isRedelivered && !mayBeLate)
      violate('L5', `${what}, after record ${position.next - 1}: it is duplicated or reordered`)
    this.#skipTo(partition, number, offset)
    position.next = Math.max(position.next, number + 1)
    entry.write.noteRead(entry, what)
  }

  /** Ends a scan, which must have reached the given positions. */
  expect(positions: readonly number[]): void {
    for (const [partition, next] of positions.entries()) this.#skipTo(partition, next, Infinity)
  }

  /** When the oldest acknowledged record that this reader still has to receive was sent. */
  pendingSinceMs(): number | undefined {
    const times = this.#ledger.partitions.flatMap(({ first, entries }, partition) => {
      const unread = entries.slice(Math.max(0, (this.#positions[partition]?.next ?? 0) - first))
      const isDue = (entry: Entry): boolean =>
        entry.write.outcome === 'acknowledged' && !this.#isExpired(entry)
      return unread.find(isDue)?.sentAtMs ?? []
    })
    return times.length === 0 ? undefined : Math.min(...times)
  }

  /** Accounts for the records from the reader's position up to `end`, which the reader has passed at `offset`. */
  #skipTo(partition: number, end: number, offset: number): void {
    const { first, entries } = present(this.#ledger.partitions[partition], 'a partition')
    const { next } = present(this.#positions[partition], 'a position')
    for (let number = Math.max(first, next); number < end; number += 1) {
      const entry = entries[number - first]
      if (entry === undefined || this.#isExpired(entry)) continue
      const what = `${this.name} missed ${this.#nameOf(partition, number)}`
      const wasRead = this.#hasOffsets() && (entry.offset ?? Infinity) < offset
      if (wasRead && entry.write.outcome === 'unknown')
        this.#ledger.violate('L10', `${what}, which another reader has received`)
      entry.write.noteMissing(entry, what)
    }
  }

  #hasOffsets(): boolean {
    return this.#options.isCopy !== true && this.#ledger.options.mayDuplicate !== true
  }

  #isExpired({ sentAtMs }: Entry): boolean {
    const retentionMs = this.#options.retentionMs ?? this.#ledger.options.retentionMs
    return this.#ledger.nowMs() - sentAtMs >= retentionMs
  }

  #nameOf(partition: number, number: number): string {
    return `record ${number} of ${this.#ledger.options.topic}-${partition}`
  }
}
