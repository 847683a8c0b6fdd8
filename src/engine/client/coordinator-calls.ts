/**
 * Asks the coordinator of a group or a transactional id, whoever that is now. What failed for a passing
 * reason, or got no answer, is asked again until the deadline: every request here may be made twice without
 * harm.
 */
import { type NodeId } from '../../base/id.ts'
import { type Apis } from '../../core/api/apis.ts'
import {
  isRetriable,
  outcomeOf,
  refuse,
  type Outcome,
  type Refusal,
} from '../../core/api/error-code.ts'
import { type AnsweredBy } from '../../core/api/operations.ts'
import { retryPauses } from '../../core/client/retry-policy.ts'
import { faultOutcome, TransportFault } from '../ports/fault.ts'
import { Backoff } from '../runtime/retry.ts'
import { sleep } from '../runtime/sleep.ts'
import { askAnyBroker } from './ask-any-broker.ts'
import { type ClusterView } from './cluster-view.ts'
import { SluiceError } from './errors.ts'
import { checkDeadline, leftMs, type Deadline } from './waiting.ts'

/** A coordinator that does not answer for so long may be gone without a word: another one is looked for. */
const attemptMs = 5000

/** A group or a transactional id. */
export interface Coordinated {
  readonly type: 'group' | 'transaction'
  /** Name of the group, or the transactional id. */
  readonly key: string
}

/** Operations that coordinators answer. */
type CoordinatorApi =
  | AnsweredBy<'group-coordinator' | 'transaction-coordinator'>
  | 'init-producer-id'
  | 'explain'

/** When a call ends. */
export interface Asking extends Deadline {
  /**
   * True: the call also ends, with a retriable refusal, after a try that may have happened. The caller then asks
   * anew, in other words. Default: false.
   */
  readonly endsWhenUnsure?: boolean
  /** Hears of each failed try at once, before the pause that follows it. */
  readonly tryFailed?: () => void
}

/** The line to one coordinator. */
export class CoordinatorCalls {
  readonly #of: Coordinated
  readonly #cluster: ClusterView
  #coordinator: NodeId | undefined
  #mayHaveHappened = false
  /** When the calls began to fail: those that end unsure are made anew, and would be young for ever. */
  #failingSinceMs: number | undefined

  constructor(cluster: ClusterView, of: Coordinated) {
    this.#cluster = cluster
    this.#of = of
  }

  /** Name of the group, or the transactional id. */
  get key(): string {
    return this.#of.key
  }

  /** The caller asks again after a refusal, as it has since `sinceMs`: that is said after a while. */
  asksAgain(what: string, { code, message }: Refusal, sinceMs: number): void {
    this.#cluster.waits.failed({ what, why: new SluiceError(code, message), sinceMs })
  }

  /** Whether a try of the last call was never answered: it may have happened, however the call ended. */
  mayHaveHappened(): boolean {
    return this.#mayHaveHappened
  }

  /** The answer, or a refusal that will not pass by itself. Rejects with `SluiceError` at the deadline. */
  async ask<A extends CoordinatorApi>(
    api: A,
    request: Apis[A]['request'],
    deadline: Asking,
  ): Promise<Outcome<Apis[A]['response']>> {
    const { clock, entropy } = this.#cluster.ports
    const backoff = new Backoff(retryPauses, entropy)
    const what = `contacting the coordinator of ${this.#of.type} ${this.key}`
    let last: Refusal | undefined
    this.#mayHaveHappened = false
    for (;;) {
      if (last !== undefined && clock.nowMs() >= deadline.atMs) return last
      checkDeadline(clock, deadline, { what })
      const coordinator = this.#coordinator ?? (await this.#find(deadline))
      if (typeof coordinator === 'object') return coordinator
      const { outcome, isUnsure } = await this.#try(coordinator, api, request, deadline)
      if (isUnsure) this.#mayHaveHappened = true
      if (outcome.ok || !isRetriable(outcome.code)) {
        this.#failingSinceMs = undefined
        return outcome
      }
      const isGivenUp = deadline.signal?.aborted === true // which says nothing about the coordinator
      if (outcome.code !== 'COORDINATOR_LOAD_IN_PROGRESS' && !isGivenUp)
        this.#coordinator = undefined
      last = outcome
      const why = new SluiceError(outcome.code, outcome.message)
      const sinceMs = (this.#failingSinceMs ??= clock.nowMs())
      if (!isGivenUp) {
        this.#cluster.waits.failed({ what, why, sinceMs })
        deadline.tryFailed?.()
      }
      await sleep(clock, Math.min(backoff.nextMs(), leftMs(clock, deadline)), deadline.signal)
      if (isUnsure && deadline.endsWhenUnsure === true) return outcome
    }
  }

  /** The coordinator, or a refusal that will not pass by itself, such as for a missing right. */
  async #find(deadline: Deadline): Promise<NodeId | Refusal> {
    const { clock, entropy } = this.#cluster.ports
    const backoff = new Backoff(retryPauses, entropy)
    const sinceMs = clock.nowMs()
    for (;;) {
      const request = { type: this.#of.type, keys: [this.key] }
      const found = await askAnyBroker(this.#cluster, 'find-coordinator', request, { deadline })
      const { nodeId, error } = found.coordinators[0] ?? {}
      const isKnown = this.#cluster.cache.brokers.some(({ id }) => id === nodeId)
      if (nodeId !== undefined && isKnown) {
        this.#coordinator = nodeId
        return nodeId
      }
      if (error !== undefined && !isRetriable(error.code)) return refuse(error.code, error.message)
      const what = `looking for the coordinator of ${this.#of.type} ${this.key}`
      const message =
        error?.message ??
        `broker ${nodeId} is the coordinator but is not in the client's metadata yet`
      const why = new SluiceError('COORDINATOR_NOT_AVAILABLE', message)
      this.#cluster.waits.failed({ what, why, sinceMs })
      await sleep(clock, Math.min(backoff.nextMs(), leftMs(clock, deadline)), deadline.signal)
      await this.#cluster.refreshUntilReached(deadline)
    }
  }

  /** One try; `isUnsure` when it was not answered, or not clearly, and may have happened. */
  async #try<A extends CoordinatorApi>(
    coordinator: NodeId,
    api: A,
    request: Apis[A]['request'],
    deadline: Deadline,
  ): Promise<{ readonly outcome: Outcome<Apis[A]['response']>; readonly isUnsure: boolean }> {
    const timeoutMs = Math.min(attemptMs, leftMs(this.#cluster.ports.clock, deadline, 1))
    const signal = deadline.signal === undefined ? {} : { signal: deadline.signal }
    try {
      const outcome = await this.#cluster.request(coordinator, api, request, {
        timeoutMs,
        ...signal,
      })
      const refusal = outcome.ok ? passingRefusalIn(outcome.value) : outcome
      const isUnsure = refusal !== undefined && outcomeOf(refusal.code) === 'unknown'
      return { outcome: refusal ?? outcome, isUnsure }
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      const outcome = refuse('COORDINATOR_NOT_AVAILABLE', cause.message)
      return { outcome, isUnsure: faultOutcome(cause) === 'unknown' }
    }
  }
}

/**
 * Some requests may name several groups or transactional ids, and are answered for each by itself. Here they
 * name one: if it was refused for a passing reason, so was the request.
 */
function passingRefusalIn(answer: Apis[CoordinatorApi]['response']): Refusal | undefined {
  const items =
    'groups' in answer ? answer.groups : 'transactions' in answer ? answer.transactions : []
  const [item] = items
  const error = item !== undefined && 'error' in item ? item.error : undefined
  if (error === undefined || !isRetriable(error.code)) return undefined
  return refuse(error.code, error.message)
}
