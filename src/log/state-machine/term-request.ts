/** One request to a `LeaderTerm`, from its admission until its caller has the outcome. Only its first result counts. */
import { present } from '../../base/assert.ts'
import { type FairShare } from '../../base/fair-share.ts'
import { type Offset } from '../../base/id.ts'
import { type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type Decision } from './core/state-machine.ts'
import { type LeaderLog } from './leader-log.ts'

interface TermRequestOptions {
  readonly deadlineAtMs: number
  /** Confirms the leadership before the result of a read is returned. Undefined if that result may be stale. */
  readonly confirm: LeaderLog['confirmLeadership']
  /** The request holds one slot of its principal until its outcome is settled. */
  readonly slots: FairShare
  readonly principal: string
}

export class TermRequest<R, T> {
  readonly deadlineAtMs: number
  readonly outcome: Promise<Outcome<T>>
  readonly #decide: () => Decision<R, T>
  readonly #options: TermRequestOptions
  #decision: Decision<R, T> | undefined
  /** Undefined once the request has a result. */
  #resolve: ((outcome: Outcome<T> | Promise<Outcome<T>>) => void) | undefined

  constructor(decide: () => Decision<R, T>, options: TermRequestOptions) {
    this.#decide = decide
    this.#options = options
    this.deadlineAtMs = options.deadlineAtMs
    const { promise, resolve } = Promise.withResolvers<Outcome<T>>()
    this.outcome = promise
    this.#resolve = resolve
    options.slots.take(options.principal)
  }

  /** Returns the records to append. Call it at most once. */
  decide(): readonly R[] {
    const decision = (this.#decision = this.#decide())
    return decision.ok ? decision.records : []
  }

  /** Call it once everything that the decision depends on is committed. Its `reply` runs even after a timeout. */
  respond(baseOffset: Offset): void {
    const decision = present(this.#decision, 'the decision of a committed request')
    this.#complete(decision.ok ? { ok: true, value: decision.reply(baseOffset) } : decision)
  }

  reject(rejection: Rejection): void {
    this.#complete(rejection)
  }

  fail(cause: unknown): void {
    if (this.#resolve === undefined) return
    const failure = cause as Error
    this.#resolve(Promise.reject(failure))
    this.#resolve = undefined
    this.#release()
  }

  #complete(outcome: Outcome<T>): void {
    const resolve = this.#resolve
    if (resolve === undefined) return
    this.#resolve = undefined
    const isRead = this.#decision !== undefined && revealsState(this.#decision)
    if (isRead && this.#options.confirm !== undefined) resolve(this.#confirmed(outcome))
    else {
      this.#release()
      resolve(outcome)
    }
  }

  async #confirmed(outcome: Outcome<T>): Promise<Outcome<T>> {
    try {
      // A confirmation sends to the followers, so it must not start while the term is deciding or completing a batch.
      await Promise.resolve()
      return (await this.#options.confirm?.(this.deadlineAtMs)) ?? outcome
    } finally {
      this.#release()
    }
  }

  #release(): void {
    this.#options.slots.release(this.#options.principal)
  }
}

/**
 * Whether a decision is a read, whose result a deposed leader must not return. CONCURRENT_TRANSACTIONS only makes the
 * caller retry. Nearly every transaction gets it while the previous one's markers are written, so confirming it
 * would add a replication round trip to each.
 */
function revealsState<R, T>(decision: Decision<R, T>): boolean {
  return decision.ok ? decision.records.length === 0 : decision.code !== 'CONCURRENT_TRANSACTIONS'
}
