/** The transaction of `sluice produce`: its ID, its timeout, its ACLs and its outcome. */
import { setTimeout as pause } from 'node:timers/promises'
import { missingPermissions, requirePermissions } from '../../../client/cluster/permissions.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type Producer } from '../../../client/producer/producer.ts'
import { type Transaction } from '../../../client/producer/transaction.ts'
import { type Client } from '../../sdk/client.ts'
import { type SpoolContent } from './record-spool.ts'

/** A producer or a transaction. */
export type RecordWriter = Pick<Producer, 'send' | 'sendMany'> &
  Partial<Pick<Transaction, 'settled'> & Pick<Producer, 'sendTo'>>

type TransactionOutcome =
  | { readonly isCommitted: true }
  | { readonly failure: Error; readonly consequence: string }

/** The default of the brokers' `transaction.max.timeout.ms`. */
export const transactionMsMax = 900_000
const transactionMsMin = 60_000
/** 100 kB/s, the slowest connection that the default timeout allows for. */
const bytesPerMsMin = 100
const markerWait = { timeoutMs: 10_000, intervalMs: 10 }

/**
 * The transaction of a killed import blocks the topic's `read_committed` consumers, so its timeout is no longer than
 * its size needs. The ID depends on the content, so that a repeated import aborts that transaction at once, while
 * imports of other files run concurrently.
 */
export function importTransactionOf(
  topic: string,
  { digest, bytes, recordCount }: SpoolContent,
  perSecond = Infinity,
): { readonly id: string; readonly timeoutMs: number } {
  const sizeMs = Math.min(transactionMsMax - transactionMsMin, bytes / bytesPerMsMin)
  const rateMs = (1000 * recordCount) / perSecond
  return {
    id: `${importPrefixOf(topic)}${digest}`,
    timeoutMs: transactionMsMin + Math.ceil(Math.max(sizeMs, rateMs)),
  }
}

function importPrefixOf(topic: string): string {
  return `sluice-import-${topic}-`
}

/** Rejects with all missing ACLs. The producer would fail on its transactional ID without reporting the topic's. */
export async function checkTransactionAcls(
  client: Client,
  {
    topic,
    transactionalId,
  }: { readonly topic: string; readonly transactionalId: string | undefined },
  signal: AbortSignal,
): Promise<void> {
  const cluster = client.connection()
  const used = { sinks: [topic], transactionalId: transactionalId ?? importPrefixOf(topic) }
  if (transactionalId !== undefined) return requirePermissions(cluster, used, signal)
  const missing = await missingPermissions(cluster, used, signal)
  if (missing === undefined) return
  if (!missing.message.endsWith(used.transactionalId)) throw missing
  const advice = 'An atomic import needs that permission. To import without it, add --no-atomic.'
  throw new SluiceError(missing.code, `${missing.message} --prefixed\n${advice}`)
}

/** Commits what `work` sends, unless it throws. */
export async function inTransaction(
  client: Client,
  producer: Producer,
  work: (transaction: Transaction) => Promise<void>,
): Promise<TransactionOutcome> {
  const { transactionalId = '', transactionTimeoutMs } = producer
  const startedAtMs = performance.now()
  const progress = { isCommitting: false }
  try {
    await producer.transaction(async (transaction) => {
      await work(transaction)
      progress.isCommitting = true
    })
  } catch (cause) {
    const failure = cause instanceof Error ? cause : new Error(String(cause))
    if (progress.isCommitting && cause instanceof SluiceError && cause.outcome === 'unknown')
      return {
        failure,
        consequence: `Either all records are committed or none. Before you repeat the command, run: sluice transaction describe ${transactionalId}`,
      }
    const advice =
      performance.now() - startedAtMs < transactionTimeoutMs
        ? ''
        : ' Raise --transaction-timeout, or split the input.'
    return {
      failure,
      consequence: `The transaction was aborted, so none of its records are committed.${advice}`,
    }
  }
  await awaitMarkers(client, transactionalId)
  return { isCommitted: true }
}

/** A commit is acknowledged before its markers are written, so the next command could miss the records. */
async function awaitMarkers({ admin }: Client, transactionalId: string): Promise<void> {
  const signal = AbortSignal.timeout(markerWait.timeoutMs)
  while (!signal.aborted) {
    const found = await admin.transactions
      .describe(transactionalId, { signal })
      .catch(() => undefined) // the commit is final in any case
    if (found?.state !== 'prepare-commit') return
    await pause(markerWait.intervalMs)
  }
}
