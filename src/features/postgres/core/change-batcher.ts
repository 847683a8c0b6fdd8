/**
 * Groups the records of a replication stream into batches, each with the position that follows it. A batch ends
 * between two database transactions, unless one is too large to buffer. PostgreSQL resends such a transaction from its
 * start, so the position also counts the changes to skip.
 */
import { assert, present } from '../../../base/assert.ts'
import { type ChangeRecord } from './change-records.ts'
import { type Proof, proofOf } from './history.ts'
import { type Begin, type Lsn } from './pgoutput.ts'

export interface Position {
  /** Every transaction that committed before this LSN is written. */
  readonly lsn: Lsn
  /** The number of written changes of the transaction that commits exactly at `lsn`. */
  readonly changeCount: number
  /** Missing in a position of Sluice 0.5.0. */
  readonly proof?: Proof
}

export interface ChangeBatch {
  readonly records: readonly ChangeRecord[]
  readonly position: Position
}

/** A database transaction whose keys and values have more characters than this may be split. */
const atomicLengthMax = 1_048_576

const batchLengthMax = 4_194_304
/** The assumed length of the TOAST values that a record still lacks. */
const toastLength = 16_384

export class ChangeBatcher {
  #records: ChangeRecord[] = []
  /** The number of records that precede `#position`. */
  #readyCount = 0
  /** Characters added since the last batch. */
  #length = 0
  #position: Position
  #open:
    | { readonly begin: Begin; readonly skipCount: number; changeCount: number; length: number }
    | undefined

  constructor(position: Position) {
    this.#position = position
  }

  get transaction(): Begin {
    return present(this.#open, 'an open transaction').begin
  }

  get openTransactionId(): number | undefined {
    return this.#open?.begin.transactionId
  }

  /** The position that follows the next batch. */
  get position(): Position {
    return this.#position
  }

  /** Whether the position is between two transactions, and no later change has been read. */
  get isIdle(): boolean {
    return this.#open === undefined && this.#position.changeCount === 0
  }

  begin(begin: Begin): void {
    assert(this.#open === undefined, 'transactions do not overlap')
    const { lsn, changeCount } = this.#position
    assert(begin.commitLsn >= lsn, 'transactions arrive in commit order')
    assert(changeCount === 0 || begin.commitLsn === lsn, 'a split transaction is resent first')
    this.#position = { lsn: begin.commitLsn, changeCount, proof: proofOf(begin) }
    this.#open = { begin, skipCount: changeCount, changeCount: 0, length: 0 }
  }

  /** Skips the next change and returns true if it was written before a restart. */
  skipIfWritten(): boolean {
    const open = present(this.#open, 'an open transaction')
    if (open.changeCount >= open.skipCount) return false
    open.changeCount += 1
    return true
  }

  /** Adds the records of one change. A change without records counts too. */
  add(records: readonly ChangeRecord[]): void {
    const open = present(this.#open, 'an open transaction')
    open.changeCount += 1
    for (const record of records) {
      this.#records.push(record)
      const length =
        (record.key?.length ?? 0) +
        (record.value?.length ?? 0) +
        (record.incomplete === undefined ? 0 : toastLength)
      open.length += length
      this.#length += length
    }
    if (open.length > atomicLengthMax) this.split()
  }

  /** Lets the next batch end after the last added change. */
  split(): void {
    const { begin, changeCount, skipCount } = present(this.#open, 'an open transaction')
    assert(changeCount >= skipCount, 'the position never moves back')
    this.#position = { ...this.#position, lsn: begin.commitLsn, changeCount }
    this.#readyCount = this.#records.length
  }

  commit(endLsn: Lsn): void {
    assert(endLsn > this.transaction.commitLsn, 'a commit record ends after its start')
    this.#open = undefined
    this.#position = { ...this.#position, lsn: endLsn, changeCount: 0 }
    this.#readyCount = this.#records.length
  }

  /** Advances over WAL without captured changes, so that a quiet table does not retain it. */
  keepalive(endLsn: Lsn): void {
    if (this.#open === undefined && this.#position.changeCount === 0 && endLsn > this.#position.lsn)
      this.#position = { ...this.#position, lsn: endLsn }
  }

  get isFull(): boolean {
    return this.#length >= batchLengthMax
  }

  take(): ChangeBatch {
    const records = this.#records
    this.#records = records.splice(this.#readyCount)
    this.#readyCount = 0
    this.#length = 0
    return { records, position: this.#position }
  }
}
