/**
 * Finds the coordinator of a group or transactional ID, and sends requests to it. Retriable errors and lost responses
 * are retried until the deadline, which is safe because all these requests are idempotent.
 */
import { type NodeId } from '../../base/id.ts'
import { type Apis, type HandledBy } from '../../protocol/core/api/apis.ts'
import {
  isRetriable,
  outcomeOf,
  reject,
  type Outcome,
  type Rejection,
} from '../../protocol/core/api/error-code.ts'
import { retryBackoff } from '../core/retry-policy.ts'
import { faultOutcome, TransportFault } from '../../ports/fault.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { sleep } from '../../runtime/sleep.ts'
import { requestAnyBroker } from './request-any-broker.ts'
import { type ClusterView } from './cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { checkDeadline, remainingMs, type Deadline } from './deadline.ts'

/** Timeout of one attempt. A coordinator that takes longer may have failed silently, so it is looked up again. */
const attemptMs = 5000
/**
 * Timeout of a lookup after a failed attempt. A dead host is a likely cause of that failure, and the lookup may pick it
 * before it is fenced. The first lookup waits longer, because it may create the coordinators' topic.
 */
const repeatedLookupMs = 2000

/** A group or a transactional id. */
export interface CoordinatorKey {
  readonly type: 'group' | 'transaction'
  /** The group ID or transactional ID. */
  readonly key: string
  /** For a call that only reads: in a cluster without coordinators, it fails with a not-found error and creates none. */
  readonly createsNothing?: true
}

/** APIs that coordinators serve. */
type CoordinatorApi =
  | HandledBy<'group-coordinator' | 'transaction-coordinator'>
  | 'init-producer-id'
  | 'explain'

/** The deadline and retry options of one call. */
export interface CoordinatorCallOptions extends Deadline {
  /**
   * If true, the call returns the retriable error of an attempt with an unknown outcome instead of retrying, so that
   * the caller can send a different request. Default false.
   */
  readonly stopsOnUnknownOutcome?: boolean
  /** Called after each failed attempt, before the backoff. */
  readonly onAttemptFailed?: () => void
}

/** A client for the coordinator of one group or transactional ID. */
export class CoordinatorClient {
  readonly #target: CoordinatorKey
  readonly #cluster: ClusterView
  #coordinator: NodeId | undefined
  #mayHaveHappened = false
  /**
   * When attempts began to fail. It spans calls, or a caller that uses `stopsOnUnknownOutcome` would never log a long
   * wait.
   */
  #failingSinceMs: number | undefined

  constructor(cluster: ClusterView, target: CoordinatorKey) {
    this.#cluster = cluster
    this.#target = target
  }

  /** The group ID or transactional ID. */
  get key(): string {
    return this.#target.key
  }

  /** Reports that the caller has been retrying after this error since `sinceMs`, so that a long wait is logged. */
  reportRetry(what: string, { code, message }: Rejection, sinceMs: number): void {
    this.#cluster.waits.failed({ what, why: new SluiceError(code, message), sinceMs })
  }

  /**
   * Whether any attempt of the last call had an unknown outcome. If so, the request may have been applied, whatever the
   * call returned.
   */
  mayHaveHappened(): boolean {
    return this.#mayHaveHappened
  }

  /**
   * Resolves with the response or a non-retriable error. At the deadline, resolves with the last retriable error, or
   * rejects with `SluiceError`.
   */
  async request<A extends CoordinatorApi>(
    api: A,
    request: Apis[A]['request'],
    deadline: CoordinatorCallOptions,
  ): Promise<Outcome<Apis[A]['response']>> {
    const { clock, entropy } = this.#cluster.ports
    const backoff = new Backoff(retryBackoff, entropy)
    const what = `contacting the coordinator of ${this.#target.type} ${this.key}`
    let last: Rejection | undefined
    this.#mayHaveHappened = false
    for (;;) {
      if (last !== undefined && clock.nowMs() >= deadline.atMs) return last
      checkDeadline(clock, deadline, { what })
      const coordinator = this.#coordinator ?? (await this.#findCoordinator(deadline))
      if (typeof coordinator === 'object') return coordinator
      const { outcome, isOutcomeUnknown } = await this.#attempt(coordinator, api, request, deadline)
      if (isOutcomeUnknown) this.#mayHaveHappened = true
      if (outcome.ok || !isRetriable(outcome.code)) {
        this.#failingSinceMs = undefined
        return outcome
      }
      const isCancelled = deadline.signal?.aborted === true // a cancellation says nothing about the coordinator
      if (outcome.code !== 'COORDINATOR_LOAD_IN_PROGRESS' && !isCancelled)
        this.#coordinator = undefined
      last = outcome
      const why = new SluiceError(outcome.code, outcome.message)
      const sinceMs = (this.#failingSinceMs ??= clock.nowMs())
      if (!isCancelled) {
        this.#cluster.waits.failed({ what, why, sinceMs })
        deadline.onAttemptFailed?.()
      }
      await sleep(clock, Math.min(backoff.nextMs(), remainingMs(clock, deadline)), deadline.signal)
      if (isOutcomeUnknown && deadline.stopsOnUnknownOutcome === true) return outcome
    }
  }

  /** Returns the coordinator's node ID, or a non-retriable error such as an authorization failure. */
  async #findCoordinator(deadline: Deadline): Promise<NodeId | Rejection> {
    const { clock, entropy } = this.#cluster.ports
    const backoff = new Backoff(retryBackoff, entropy)
    const sinceMs = clock.nowMs()
    for (;;) {
      const { type, createsNothing } = this.#target
      const request = { type, keys: [this.key], ...(createsNothing && { createsNothing }) }
      const found = await requestAnyBroker(this.#cluster, 'find-coordinator', request, {
        deadline,
        ...(this.#failingSinceMs !== undefined && { firstAttemptMs: repeatedLookupMs }),
      })
      const { nodeId, error } = found.coordinators[0] ?? {}
      const isKnown = this.#cluster.cache.brokers.some(({ id }) => id === nodeId)
      if (nodeId !== undefined && isKnown) {
        this.#coordinator = nodeId
        return nodeId
      }
      if (error !== undefined && !isRetriable(error.code)) return reject(error.code, error.message)
      const what = `looking for the coordinator of ${this.#target.type} ${this.key}`
      const message =
        error?.message ??
        `broker ${nodeId} is the coordinator but is not in the client's metadata yet`
      const why = new SluiceError('COORDINATOR_NOT_AVAILABLE', message)
      this.#cluster.waits.failed({ what, why, sinceMs })
      await sleep(clock, Math.min(backoff.nextMs(), remainingMs(clock, deadline)), deadline.signal)
      await this.#cluster.refreshUntilReached(deadline)
    }
  }

  /** Makes one attempt, and reports whether its outcome is unknown. */
  async #attempt<A extends CoordinatorApi>(
    coordinator: NodeId,
    api: A,
    request: Apis[A]['request'],
    deadline: Deadline,
  ): Promise<{
    readonly outcome: Outcome<Apis[A]['response']>
    readonly isOutcomeUnknown: boolean
  }> {
    const timeoutMs = Math.min(attemptMs, remainingMs(this.#cluster.ports.clock, deadline, 1))
    const signal = deadline.signal === undefined ? {} : { signal: deadline.signal }
    try {
      const outcome = await this.#cluster.request(coordinator, api, request, {
        timeoutMs,
        ...signal,
      })
      const rejection = outcome.ok ? retriableErrorIn(outcome.value) : outcome
      const isOutcomeUnknown = rejection !== undefined && outcomeOf(rejection.code) === 'unknown'
      return { outcome: rejection ?? outcome, isOutcomeUnknown }
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      const outcome = reject('COORDINATOR_NOT_AVAILABLE', cause.message)
      return { outcome, isOutcomeUnknown: faultOutcome(cause) === 'unknown' }
    }
  }
}

/**
 * Some APIs take several groups or transactional IDs and return an error for each. This client sends only one, so a
 * retriable error of that item counts as an error of the request.
 */
function retriableErrorIn(response: Apis[CoordinatorApi]['response']): Rejection | undefined {
  const items =
    'groups' in response ? response.groups : 'transactions' in response ? response.transactions : []
  const [item] = items
  const error = item !== undefined && 'error' in item ? item.error : undefined
  if (error === undefined || !isRetriable(error.code)) return undefined
  return reject(error.code, error.message)
}
