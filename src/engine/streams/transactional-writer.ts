/**
 * Exactly once: the records that a process writes between two commits, and the offsets up to which its tasks
 * have read, are one transaction. If it fails, none of them counts, and the tasks begin anew from the last
 * commit.
 */
import { type Admin } from '../client/admin.ts'
import { type Producer } from '../client/producer.ts'
import { type ProducerRecord } from '../client/records.ts'
import { type BytesTopic } from '../client/topic-handle.ts'
import { type OffsetSource, type Transaction } from '../client/transaction.ts'
import { isFencedPermanently } from '../client/transactional-identity.ts'
import { type Telemetry } from '../ports/telemetry.ts'

/** Thrown when a transaction did not commit, or cannot: the stores of the tasks have changes that do not count. */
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

/** Writes the records of one process, in one transaction after the other. */
export class TransactionalWriter {
  readonly isAtomic = true
  readonly #producer: Producer
  #open: OpenTransaction | undefined

  constructor(producer: Producer) {
    this.#producer = producer
  }

  /** True when records were written since the last commit. */
  get isOpen(): boolean {
    return this.#open !== undefined
  }

  /** As `Producer.sendMany`, in the open transaction or, if there is none, in a new one. */
  async sendMany(
    topic: BytesTopic,
    records: readonly ProducerRecord<Uint8Array, Uint8Array | undefined>[],
  ): Promise<void> {
    await this.#orUndone(async () => {
      this.#open ??= await this.#begin()
      await this.#open.transaction.sendMany(topic, records)
    })
  }

  /** Does nothing, since the commit waits for the records. */
  async flush(): Promise<void> {
    await Promise.resolve()
  }

  /** Commits the written records together with these offsets. */
  async commit(offsets: OffsetSource): Promise<void> {
    if (this.#open === undefined && offsets.forTransaction().isEmpty()) return
    await this.#orUndone(async () => {
      const open = (this.#open ??= await this.#begin())
      // One that could not begin throws here, and has to be aborted like any other.
      open.transaction.commitOffsets(offsets)
      this.#open = undefined
      open.commit()
      await open.ended
    })
  }

  /** Aborts the open transaction: nothing that was written since the last commit counts. */
  async abort(): Promise<void> {
    const open = this.#open
    this.#open = undefined
    open?.abort(new TransactionUndone('its tasks ended without a commit'))
    await open?.ended.catch(() => undefined) // the error is the one given above
  }

  /** Closes the producer, after the open transaction has ended. */
  async close(): Promise<void> {
    await this.#producer.close()
  }

  async #orUndone(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (cause) {
      const transaction = this.#open?.transaction
      await this.abort()
      // Restoring the tasks cannot help: this producer never commits again.
      const failure = transaction?.interruption ?? cause
      if (isFencedPermanently(failure)) throw failure
      throw new TransactionUndone('a transaction did not commit', { cause })
    }
  }

  async #begin(): Promise<OpenTransaction> {
    return new Promise((resolve, reject) => {
      const ended = this.#producer.transaction(async (transaction) => {
        await Promise.resolve() // makes sure that `ended` is set
        await new Promise<void>((commit, abort) => {
          resolve({ transaction, commit, abort, ended })
        })
      })
      ended.catch(reject)
    })
  }
}

/** Aborts the open transactions of other processes. One that cannot be aborted ends by its timeout. */
export async function abortOthers(
  transactionalIds: readonly string[],
  admin: Admin,
  telemetry: Telemetry,
): Promise<void> {
  for (const transactionalId of transactionalIds) {
    try {
      await admin.transactions.abort(transactionalId)
    } catch (cause) {
      telemetry.log('debug', 'streams-transaction-left', { transactionalId, cause })
    }
  }
}
