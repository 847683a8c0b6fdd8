/**
 * Implements `admin.transactions`: lists, describes and aborts transactions. Each coordinator knows only its own, so
 * `list` queries every broker.
 */
import { type Apis } from '../../protocol/core/api/apis.ts'
import {
  type DescribedTransaction,
  type ListTransactionsRequest,
} from '../../protocol/core/api/transactions.ts'
import { requestAllBrokers, type ListOptions } from '../cluster/request-all-brokers.ts'
import { CoordinatorClient } from '../cluster/coordinator-client.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { errorOfRejection } from '../errors.ts'
import { checkSelector } from '../option-checks.ts'
import { type CallOptions } from '../records.ts'
import { deadlineOf, type Deadline } from '../cluster/deadline.ts'

/** An entry in the result of `list`. */
export type ListedTransaction = Apis['list-transactions']['response']['transactions'][number]

/**
 * Manages transactions. Available as `client.admin.transactions`. Every call accepts `signal` and `timeoutMs`, and
 * rejects with `SluiceError`.
 */
export class TransactionAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /**
   * Lists the transactional IDs that match all filters, sorted by name. With `onUnresponsiveBroker`, tolerates brokers that
   * do not respond.
   */
  async list(
    filters: ListTransactionsRequest = {},
    options: ListOptions = {},
  ): Promise<readonly ListedTransaction[]> {
    const call = { deadline: this.#deadline(options), options }
    const lists = await requestAllBrokers(this.#cluster, 'list-transactions', filters, call)
    const all = lists.flatMap(({ transactions }) => transactions)
    return all.toSorted((left, right) => (left.transactionalId < right.transactionalId ? -1 : 1))
  }

  /** Describes a transactional ID and its partitions. `TRANSACTIONAL_ID_NOT_FOUND`. */
  async describe(
    transactionalId: string,
    options: CallOptions = {},
  ): Promise<DescribedTransaction> {
    const request = { transactionalIds: [transactionalId] }
    const { transactions } = await this.#request(
      transactionalId,
      'describe-transactions',
      request,
      options,
    )
    const [{ error, transaction } = {}] = transactions
    if (transaction !== undefined) return transaction
    const code = 'TRANSACTIONAL_ID_NOT_FOUND'
    throw errorOfRejection({ ok: false, ...(error ?? { code, message: transactionalId }) })
  }

  /**
   * Aborts an open transaction; false when none was open. Its producer gets an error and can start a new one. With
   * `expected`, a result of `describe`, it aborts only that transaction, and not one that has begun since.
   */
  async abort(
    transactionalId: string,
    options: CallOptions & { readonly expected?: DescribedTransaction } = {},
  ): Promise<boolean> {
    checkSelector('transactions.abort', options, ['expected'])
    const { expected } = options
    const identity = expected && {
      producerId: expected.producerId,
      producerEpoch: expected.producerEpoch,
      startedAtMs: expected.startedAtMs ?? -1,
    }
    const request = { transactionalId, ...(identity && { expected: identity }) }
    const { wasOpen } = await this.#request(transactionalId, 'abort-transaction', request, options)
    return wasOpen
  }

  async #request<A extends 'describe-transactions' | 'abort-transaction'>(
    key: string,
    api: A,
    request: Apis[A]['request'],
    options: CallOptions,
  ): Promise<Apis[A]['response']> {
    const read = api === 'describe-transactions' && ({ createsNothing: true } as const)
    const calls = new CoordinatorClient(this.#cluster, { type: 'transaction', key, ...read })
    const outcome = await calls.request(api, request, this.#deadline(options))
    if (!outcome.ok) throw errorOfRejection(outcome)
    return outcome.value
  }

  #deadline(options: CallOptions): Deadline {
    return deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
  }
}
