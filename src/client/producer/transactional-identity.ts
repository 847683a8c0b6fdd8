/**
 * The producer ID and epoch of one transactional producer, and its requests to the transaction coordinator.
 *
 * Invariant: only a producer that never had an epoch claims its transactional ID. After that it presents its last
 * epoch, so the coordinator lets it recover from a timeout or an abort, but never from a newer instance (KIP-360, KIP-588).
 * Once the ID has expired, the coordinator cannot tell whether there was a newer instance, so the producer is fenced.
 */
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  type InitProducerIdResponse,
  type ProducerIdentity,
} from '../../protocol/core/api/producer-ids.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { CoordinatorClient } from '../cluster/coordinator-client.ts'
import { errorOfRejection, SluiceError } from '../errors.ts'
import { withMissingPermissions } from '../cluster/permissions.ts'
import { type Deadline } from '../cluster/deadline.ts'

/** Identifies the transaction to which records are written: its transactional ID, producer ID and epoch. */
export interface TransactionIdentity extends ProducerIdentity {
  readonly transactionalId: string
}

export interface IdentityOptions {
  readonly transactionalId: string
  readonly transactionTimeoutMs: number
}

const renewalIntervalMsMax = 86_400_000
const renewalIntervalMsMin = 100

export class TransactionalIdentity {
  readonly #cluster: ClusterView
  readonly #options: IdentityOptions
  readonly #coordinator: CoordinatorClient
  #incarnationId: string | undefined
  #current: ProducerIdentity | undefined
  /** The coordinator may have raised the epoch, or may still have a transaction open in it. */
  #isStale = false
  /** Kept here as well, because the coordinator forgets a transactional ID when it expires. */
  #fenced: (() => SluiceError) | undefined
  #expirationMs = Infinity

  constructor(cluster: ClusterView, { transactionalId, transactionTimeoutMs }: IdentityOptions) {
    this.#cluster = cluster
    this.#options = { transactionalId, transactionTimeoutMs }
    this.#coordinator = new CoordinatorClient(cluster, {
      type: 'transaction',
      key: transactionalId,
    })
  }

  /** The identity for the next transaction. Rejects with `PRODUCER_FENCED` if a newer instance has the transactional ID. */
  async acquire(deadline: Deadline): Promise<TransactionIdentity> {
    const { transactionalId } = this.#options
    if (this.#fenced !== undefined) throw this.#fenced()
    if (this.#current !== undefined && !this.#isStale) return { transactionalId, ...this.#current }
    try {
      const outcome = await this.#init(deadline)
      if (!outcome.ok && outcome.code === 'PRODUCER_FENCED')
        this.#fenced = () => errorOfRejection(outcome)
      if (outcome.ok && outcome.value.hadExpired === true) {
        this.#fenced = () => expiredError(transactionalId)
        throw this.#fenced()
      }
      if (outcome.ok) this.#expirationMs = outcome.value.expirationMs ?? Infinity
      return { transactionalId, ...this.#adopt(outcome) }
    } catch (cause) {
      throw await withMissingPermissions(this.#cluster, cause, { transactionalId }, deadline.signal)
    }
  }

  /** How often to renew the transactional ID so that it outlasts two failed renewals. Undefined while there is none to keep. */
  renewalIntervalMs(): number | undefined {
    if (this.#current === undefined || this.#fenced !== undefined) return undefined
    return Math.max(renewalIntervalMsMin, Math.min(renewalIntervalMsMax, this.#expirationMs / 4))
  }

  /** Makes the next `acquire` take a new epoch, which renews the transactional ID, unless a transaction ends first. */
  requireRenewal(): void {
    this.#isStale = true
  }

  /** Commits or aborts the transaction, and takes the epoch of the next one. */
  async end(writing: TransactionIdentity, isCommit: boolean, deadline: Deadline): Promise<void> {
    this.#isStale = true
    const request = { ...writing, isCommit, raisesEpoch: true }
    this.#adopt(await this.#coordinator.request('end-transaction', request, deadline))
  }

  /** Whether an attempt of the last request got no response, and so may have been applied. */
  mayHaveHappened(): boolean {
    return this.#coordinator.mayHaveHappened()
  }

  /**
   * Called after the coordinator rejected the producer's epoch with `rejection`. Tries to get a new epoch, and returns
   * the error for the application, which is retriable unless a newer instance has the transactional ID.
   */
  async recoverFrom(rejection: SluiceError, deadline: Deadline): Promise<SluiceError> {
    await this.acquire(deadline).catch(() => undefined) // the next transaction tries again
    if (this.#fenced !== undefined) return this.#fenced()
    return new SluiceError(rejection.code, rejection.message, { isRetriable: true })
  }

  async #init(deadline: Deadline): Promise<Outcome<InitProducerIdResponse>> {
    this.#incarnationId ??= this.#cluster.ports.entropy.uuid()
    const current = this.#current && { current: this.#current }
    const request = { ...this.#options, incarnationId: this.#incarnationId, ...current }
    return this.#coordinator.request('init-producer-id', request, deadline)
  }

  #adopt(outcome: Outcome<ProducerIdentity>): ProducerIdentity {
    if (!outcome.ok) throw errorOfRejection(outcome)
    const { producerId, producerEpoch } = outcome.value
    this.#current = { producerId, producerEpoch }
    this.#isStale = false
    return this.#current
  }
}

function expiredError(transactionalId: string): SluiceError {
  const cause = new SluiceError(
    'INVALID_PRODUCER_ID_MAPPING',
    'the coordinator no longer knows this producer',
  )
  const message = `the transactional ID “${transactionalId}” has expired (transactional.id.expiration.ms), and a newer instance may have had it: close this producer, and create a new one if this instance should take over`
  return new SluiceError('PRODUCER_FENCED', message, { cause })
}

/** Whether a producer is fenced only because its transactional ID has expired. */
export function isFencedByExpiry(error: unknown): boolean {
  return (
    isFencedPermanently(error) &&
    isEpochRejected(error.cause) &&
    error.cause.code === 'INVALID_PRODUCER_ID_MAPPING'
  )
}

/** Whether the coordinator does not accept the producer's ID or epoch. */
export function isEpochRejected(error: unknown): error is SluiceError {
  if (!(error instanceof SluiceError)) return false
  return error.code === 'PRODUCER_FENCED' || error.code === 'INVALID_PRODUCER_ID_MAPPING'
}

/** Whether this error of a transaction says that a newer instance has the transactional ID, or may have had it. */
export function isFencedPermanently(error: unknown): error is SluiceError {
  return error instanceof SluiceError && error.code === 'PRODUCER_FENCED' && !error.isRetriable
}
