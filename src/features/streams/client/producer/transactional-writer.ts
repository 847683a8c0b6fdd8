/**
 * Writes a thread's records for exactly-once processing. The records written between two commits and the tasks' input
 * offsets form one transaction. If it fails, none of them takes effect, and the tasks restart from the last commit.
 */
import { type Admin } from '../../../../client/admin/admin.ts'
import { isAuthorizationError } from '../../../../client/cluster/permissions.ts'
import { type Producer } from '../../../../client/producer/producer.ts'
import { type ProducerRecord } from '../../../../client/records.ts'
import { type BytesTopic } from '../../../../client/topic-handle.ts'
import { type OffsetSource, type Transaction } from '../../../../client/producer/transaction.ts'
import {
  isFencedByExpiry,
  isFencedPermanently,
} from '../../../../client/producer/transactional-identity.ts'
import { type Telemetry } from '../../../../ports/telemetry.ts'

/** Thrown when a transaction did not or cannot commit. The tasks' stores then hold changes that must be discarded. */
export class TransactionUndone extends Error {
  override readonly name = 'TransactionUndone'
}

interface OpenTransaction {
  readonly transaction: Transaction
  readonly commit: () => void
  readonly abort: (cause: unknown) => void
  /** Resolves once the transaction is committed. */
  readonly ended: Promise<void>
}

/** Writes records in consecutive transactions, each begun by its first write. */
export class TransactionalWriter {
  readonly isAtomic = true
  readonly #newProducer: () => Producer
  #producer: Producer
  #open: OpenTransaction | undefined

  constructor(newProducer: () => Producer) {
    this.#newProducer = newProducer
    this.#producer = newProducer()
  }

  /** True if records were written since the last commit. */
  get isOpen(): boolean {
    return this.#open !== undefined
  }

  /** Like `Producer.sendMany`. Begins a transaction if none is open. */
  async sendMany(
    topic: BytesTopic,
    records: readonly ProducerRecord<Uint8Array, Uint8Array | undefined>[],
  ): Promise<void> {
    await this.#abortOnError(async () => {
      this.#open ??= await this.#begin()
      await this.#open.transaction.sendMany(topic, records)
    })
  }

  /** Does nothing, because the commit waits for the records. */
  async flush(): Promise<void> {
    await Promise.resolve()
  }

  /** Commits the written records together with these offsets. */
  async commit(offsets: OffsetSource): Promise<void> {
    if (this.#open === undefined && offsets.forTransaction().isEmpty()) return
    await this.#abortOnError(async () => {
      const open = (this.#open ??= await this.#begin())
      // A transaction that failed to begin throws here, and must be aborted like any other.
      open.transaction.commitOffsets(offsets)
      this.#open = undefined
      open.commit()
      await open.ended
    })
  }

  /** Aborts the open transaction, which discards everything written since the last commit. */
  async abort(): Promise<void> {
    const open = this.#open
    this.#open = undefined
    open?.abort(new TransactionUndone('its tasks ended without a commit'))
    await open?.ended.catch(() => undefined) // it rejects with the error passed above
  }

  /** Closes the producer once the open transaction has ended. */
  async close(): Promise<void> {
    await this.#producer.close()
  }

  async #abortOnError(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (cause) {
      const transaction = this.#open?.transaction
      await this.abort()
      const failure = transaction?.interruption ?? cause
      if (isFencedByExpiry(failure)) {
        // The transactional ID contains this thread's member ID, so there can be no newer instance.
        await this.#producer.close()
        this.#producer = this.#newProducer()
      } else if (isFencedPermanently(failure) || isAuthorizationError(failure)) throw failure // restoring the tasks cannot help
      throw new TransactionUndone('a transaction did not commit', { cause })
    }
  }

  async #begin(): Promise<OpenTransaction> {
    return new Promise((resolve, reject) => {
      const ended = this.#producer.transaction(async (transaction) => {
        await Promise.resolve() // ensures that `ended` has been assigned
        await new Promise<void>((commit, abort) => {
          resolve({ transaction, commit, abort, ended })
        })
      })
      ended.catch(reject)
    })
  }
}

/** Aborts the open transactions of other processes. A transaction that cannot be aborted is left to time out. */
export async function abortTransactions(
  transactionalIds: readonly string[],
  admin: Admin,
  telemetry: Telemetry,
): Promise<void> {
  for (const transactionalId of transactionalIds) {
    try {
      await admin.transactions.abort(transactionalId)
    } catch (cause) {
      telemetry.log('debug', 'streams-transaction-not-aborted', { transactionalId, cause })
    }
  }
}
