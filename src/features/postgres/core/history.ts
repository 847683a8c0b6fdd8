/**
 * Proves that a source's position is in the server's history. An LSN alone cannot, because a restored or promoted server
 * writes other changes at the same LSNs. The position therefore names the last transaction that the slot delivered, and
 * the slot is never confirmed past it, so the server must be able to deliver it again.
 */
import { type Begin, formatLsn, type Lsn, parseLsn, type ReplicationMessage } from './pgoutput.ts'

/** It is stored as JSON. */
export interface Proof {
  /** Where the transaction commits, or where a slot that has delivered none starts. */
  readonly lsn: string
  /** The transaction's ID and commit time. */
  readonly transaction?: string
}

/** A `Position`, which the batcher defines. */
interface Position {
  readonly lsn: Lsn
  readonly changeCount: number
  readonly proof?: Proof
}

export function proofOf({ commitLsn, transactionId, timestampMs }: Begin): Proof {
  return { lsn: formatLsn(commitLsn), transaction: `${transactionId}@${timestampMs}` }
}

export function positionOfNewSlot(lsn: Lsn): Position {
  return { lsn, changeCount: 0, proof: { lsn: formatLsn(lsn) } }
}

/** The highest LSN that may be confirmed. A position of Sluice 0.5.0 has no proof until the next transaction. */
export function confirmableLsnOf({ lsn, proof }: Position): Lsn {
  return proof === undefined ? lsn : parseLsn(proof.lsn)
}

/** The part of a position that its proof covers. The WAL after it had no captured change, but may have one in another history. */
export function provenPartOf(position: Position): Position {
  const { lsn, proof } = position
  if (proof === undefined) return position
  const end = parseLsn(proof.lsn) + (proof.transaction === undefined ? 0n : 1n)
  return lsn > end ? { ...position, lsn: end } : position
}

/** Validates a stream that starts at the proof. Returns undefined if this message does not decide. */
export function isProvenBy(proof: Proof, message: ReplicationMessage): boolean | undefined {
  if (message.type === 'keepalive') return message.endLsn > parseLsn(proof.lsn) ? false : undefined
  if (message.type !== 'begin') return undefined
  const { lsn, transaction } = proofOf(message)
  return lsn === proof.lsn && transaction === proof.transaction
}

/** More than the records that an idle server writes after a heartbeat. */
const idleBytesMax = 1024n
/** A slot releases WAL only up to a snapshot record, which the server writes some seconds after the activity. */
const heartbeatsPerActivity = 3

/**
 * Decides when a source writes an empty transaction, so that its proof and its slot advance while its tables are quiet.
 * Heartbeats end soon after all other activity, so an idle server stays idle.
 */
export class HeartbeatSchedule {
  #phase: 'changed' | 'receiving' | 'awaited' | 'quiet' = 'changed'
  #commitEndLsn = 0n
  #sentLsn = 0n
  #remainingCount = heartbeatsPerActivity

  observe(message: ReplicationMessage): void {
    if (message.type === 'keepalive') this.#sentLsn = message.endLsn
    else if (message.type === 'commit') {
      this.#commitEndLsn = message.endLsn
      this.#phase = this.#phase === 'receiving' ? 'changed' : 'quiet'
    } else if (message.type !== 'begin' && message.type !== 'ignored') this.#phase = 'receiving'
  }

  /** Returns whether to write a heartbeat now. */
  tick(): boolean {
    if (this.#phase === 'receiving' || this.#phase === 'awaited') return false
    const gap = this.#sentLsn - this.#commitEndLsn
    const hasChanged = this.#phase === 'changed'
    if (hasChanged || gap > idleBytesMax) this.#remainingCount = heartbeatsPerActivity
    if (this.#remainingCount === 0 || (!hasChanged && gap <= 0n)) return false
    this.#remainingCount -= 1
    this.#phase = 'awaited'
    return true
  }
}
